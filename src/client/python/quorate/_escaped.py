"""The escaped form of a key, in which text can stand for any bytes."""

from __future__ import annotations

import re


def escape_key(key: bytes) -> str:
    r"""Returns a key for a client with `escaped_keys`. It has `\xHH` for control characters and bytes that are not UTF-8, and `\\`."""
    text = key.replace(b"\\", b"\\\\").decode(errors="backslashreplace")
    return re.sub(r"[\x00-\x1f\x7f]", lambda found: f"\\x{ord(found[0]):02x}", text)


def unescape_key(text: str) -> bytes:
    """Returns the bytes that a key of a client with `escaped_keys` stands for."""
    def byte(found: re.Match[bytes]) -> bytes:
        if not (found[1] or found[2]):
            raise ValueError(rf"a backslash must begin \\ or a byte such as \xff, not as in {text!r}")
        return found[1] or bytes([int(found[2], 16)])

    return re.sub(rb"\\(?:(\\)|x([0-9a-fA-F]{2}))?", byte, text.encode())
