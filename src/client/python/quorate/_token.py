"""The token of a client. A token from a file follows the changes of that file."""

from __future__ import annotations

import os
import re
import stat
from contextlib import suppress
from typing import Union

File = Union[str, "os.PathLike[str]"]


def to_header(token: str) -> str:
    if not re.fullmatch(r"[!-~]+", token.strip()):
        raise ValueError("the token is empty, or has characters that no token has")
    return f"Bearer {token.strip()}"


def version_of(status: os.stat_result) -> tuple[int, int, int]:
    return status.st_ino, status.st_size, status.st_mtime_ns


class Token:
    def __init__(self, token: str | None, file: File | None) -> None:
        if token is not None and file is not None:
            raise ValueError("give either a token or a token file, not both")
        # The version of the file and the header are one value, so that no thread can combine those of two reads.
        self._known = (0, 0, 0), None if token is None else to_header(token)
        self._file = None
        if file is not None:
            self._read(file)
            # A pipe can be read only once. The program may change its working directory.
            if stat.S_ISREG(os.stat(file).st_mode):
                self._file = os.path.abspath(file)

    def header(self, was_refused: bool = False) -> str | None:
        """Returns the value of `Authorization`. After a refusal, it also reads a file that seems unchanged."""
        if self._file is not None:
            # While the file is being replaced, it can be missing or empty. The last token is then the best one.
            with suppress(OSError, ValueError):
                if was_refused or version_of(os.stat(self._file)) != self._known[0]:
                    self._read(self._file)
        return self._known[1]

    def _read(self, path: File) -> None:
        with open(path, encoding="utf-8-sig") as file:
            self._known = version_of(os.fstat(file.fileno())), to_header(file.read())
