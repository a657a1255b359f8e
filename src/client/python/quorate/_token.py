"""The token of a client. A token from a file follows the changes of that file."""

from __future__ import annotations

import ipaddress
import os
import re
import stat
from collections.abc import Sequence
from contextlib import suppress
from typing import Union

from ._endpoints import Endpoint

File = Union[str, "os.PathLike[str]"]


def to_header(token: str) -> str:
    if not re.fullmatch(r"[!-~]+", token.strip()):
        raise ValueError("the token is empty, or has characters that no token has")
    return f"Bearer {token.strip()}"


def is_loopback(host: str) -> bool:
    """Only the text counts, because a name server could change its answer before the connection is made."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def plain_token_refusal(endpoints: Sequence[Endpoint], encrypts: bool, is_network_trusted: bool) -> str | None:
    """Returns why no token may be sent. A client `encrypts` if it has a certificate authority or an endpoint with https://."""
    for url, address, _ in endpoints:
        if address.is_encrypted:
            continue
        leak = f"{url} would get the token in plain text"
        if encrypts:
            return f"{leak}: a client with a certificate authority or an encrypted endpoint needs https:// in every URL"
        if not is_network_trusted and not is_loopback(address.host):
            return f"{leak}: write https://, or set insecure_plain_token if a VPN protects the network"
    return None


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
