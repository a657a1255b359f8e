"""The headers of an answer."""

from __future__ import annotations


class Headers:
    """Finds headers in a head that httptools has checked. A callback for each of them would cost a tenth of a call."""

    def __init__(self, head: bytes) -> None:
        self._text = head.decode("latin-1") + "\r"
        self._lowered = self._text.lower()

    def get(self, name: str) -> str:
        """Returns the first value, or an empty text. `name` is in lower case."""
        start = self._lowered.find(f"\n{name}:")
        return "" if start < 0 else self._text[start + len(name) + 2 : self._text.find("\r", start)].strip()

    def __contains__(self, name: str) -> bool:
        return f"\n{name}:" in self._lowered

    def with_first(self, headers: dict[str, str]) -> Headers:
        """Returns these headers and the further `headers`, which `get` finds first."""
        lines = "".join(f"\r\n{name}: {value}" for name, value in headers.items())
        return Headers(lines.encode() + b"\r\n" + self._text.partition("\n")[2][:-1].encode("latin-1"))

    def to_dict(self) -> dict[str, str]:
        """The names are in lower case, and several values of one name are joined by commas."""
        headers: dict[str, str] = {}
        for line in self._text.encode("latin-1").splitlines()[1:]:
            name, _, value = line.decode(errors="replace").partition(":")
            name, value = name.lower(), value.strip()
            headers[name] = f"{headers[name]}, {value}" if name in headers else value
        return headers
