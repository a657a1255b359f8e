"""A PostgreSQL server for the tests of one module."""

import os
import shutil
import unittest
from pathlib import Path

from testbed import BINARY, PATIENCE, run


def environment(programs: str, work: Path) -> dict[str, str]:
    """Returns the variables with which a shell finds `quorate`, `psql` and the server in the folder `work`."""
    return {
        "PATH": f"{work}:{programs}:{os.environ['PATH']}",
        "PGHOST": str(work / "postgres"), "PGUSER": "postgres", "PGDATABASE": "postgres", "PSQLRC": "/dev/null",
    }


def start(work: Path, env: dict[str, str]) -> None:
    (work / "quorate").symlink_to(BINARY)
    data = work / "postgres"
    data.mkdir()
    # The server refuses to run as root. It listens only on a socket in its own folder.
    user = "postgres" if os.getuid() == 0 else None
    if user:
        work.chmod(0o755)
        shutil.chown(data, user)
    options = {"cwd": work, "env": env, "user": user}
    run("initdb", "--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", data, **options)
    run("pg_ctl", "start", "-t", PATIENCE, "-D", data, "-l", data / "log", "-o", f"-F -h '' -k '{data}'", **options)
    unittest.addModuleCleanup(run, "pg_ctl", "stop", "-D", data, "--mode=immediate", **options)
