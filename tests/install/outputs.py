"""Compares the outputs that a page of the manual shows with those of its commands. tests/install/manual.sh runs the commands.

    outputs.py PAGE FOLDER [renew]

FOLDER has a file for each block of commands, named after the line that opens the block. A block marked `text`, `json` or `http` that directly
follows the commands is their whole output. Times, random names and log indexes may differ. After the comment `<!-- varies -->`, which suits
a table of nodes, each word without a digit must be printed, in any order. `renew` writes the outputs that differ into the page.
"""

import difflib
import re
import sys
from pathlib import Path

BLOCK = re.compile(r"^(?:<!-- (?P<note>[^\n]*) -->\n)?(?P<fence>```)(?P<language>\w*)\n(?P<body>.*?)^```$", re.MULTILINE | re.DOTALL)
# What differs from run to run. The first group of each pattern stays.
CHANGING = [
    r"()\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?Z?)?",
    r"()\b[0-9a-f]{12,}(-\d+)?\b",
    r'(?i)((?:index|term|staleness|etag|session|revision)"?:? +"?)v?\d[\w.]*',
]


def steady(text):
    """Returns the lines of an output without the parts that change."""
    for pattern in CHANGING:
        text = re.sub(pattern, r"\1*", text)
    return [" ".join(line.split()) for line in text.strip().splitlines()]


def words(text):
    return {word for word in text.split() if not re.search(r"\d", word) and re.search(r"\w", word)}


def differences(shown, printed, varies):
    if varies and words(shown):
        return [f"not printed: {word}" for word in sorted(words(shown) - words(printed))]
    return list(difflib.unified_diff(steady(shown), steady(printed), "shown", "printed", lineterm=""))


def line_of(block):
    return block.string.count("\n", 0, block.start("fence")) + 1


def outputs(text):
    """Yields each block with an output, and the block of its commands or None."""
    before = None
    for block in BLOCK.finditer(text):
        follows = before and before["language"] in ("sh", "python") and not text[before.end() : block.start()].strip()
        if block["language"] == "text" or (follows and block["language"] in ("json", "http")):
            yield block, before if follows else None
        before = block


def compare(page, folder, renew):
    """Returns the complaints about a page."""
    text = page.read_text()
    complaints = []
    for output, commands in reversed(list(outputs(text))):
        file = commands and folder / str(line_of(commands))
        if not file or not file.exists():
            complaints.append(f"{page}:{line_of(output)}: this output follows no commands that have run")
            continue
        printed = "".join(line.rstrip() + "\n" for line in file.read_text().strip("\n").splitlines())
        found = differences(output["body"], printed, output["note"] == "varies")
        if found and renew:
            text = text[: output.start("body")] + printed + text[output.end("body") :]
            page.write_text(text)
        elif found:
            complaints.append("\n".join([f"{page}:{line_of(output)}: the commands print something else", *found]))
    return complaints[::-1]


def find_known_mistakes():
    """A pattern that hides too much would let every page pass."""
    assert not differences('"index": "7", "at": "2026-01-31T09:08:07.1Z"', '"index": "12", "at": "2027-02-01T10:00:00Z"', False)
    assert differences('"index": "7", "amount": "1250"', '"index": "7", "amount": "1251"', False)
    assert differences("alice 55.00", "alice 55.00\nwarning", False)
    assert differences("n1 leader healthy", "n2 leader replicating", True)
    assert [commands for _, commands in outputs("```sh\nls\n```\nIt prints:\n```text\na\n```")] == [None]


if __name__ == "__main__":
    find_known_mistakes()
    sys.exit("\n".join(compare(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3:] == ["renew"])) or None)
