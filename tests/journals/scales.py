"""Chooses the scales of the new ledgers of a journal, as a user does who follows the advice of the import."""

import re
import subprocess

from testbed import BINARY


def advised_scales(table, options, environment):
    """Returns the options `--scale` that an import of `table` with these `options` asks for."""
    command = [BINARY, "journal", "import", "-", "--dry-run", *options]
    said = subprocess.run(command, input=table, env=environment, capture_output=True, text=True, check=False).stderr
    return [f"--scale={scale}" for scale in re.findall(r"--scale (\S+) is enough", said)]
