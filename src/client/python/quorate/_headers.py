"""The headers of an answer."""

from __future__ import annotations


class Headers:
    """Finds headers in a head that httptools has checked. A callback for each of them would cost a tenth of a call."""

    def __init__(self, head: bytes) -> None:
        self._head = head + b"\r\n"
        self._lowered = head.decode("latin-1").lower()

    def get(self, name: str) -> str:
        """`name` is in lower case. Several values are joined by commas, and a missing header is empty."""
        mark = f"\n{name}:"
        start = self._lowered.find(mark)
        values = []
        while start >= 0:
            end = self._head.index(b"\r", start)
            values.append(self._head[start + len(mark) : end].decode("utf-8", "replace").strip())
            start = self._lowered.find(mark, end)
        return ", ".join(values)

    def __contains__(self, name: str) -> bool:
        return f"\n{name}:" in self._lowered

    def to_dict(self) -> dict[str, str]:
        names = (line.partition(":")[0] for line in self._lowered.split("\r\n")[1:])
        return {name: self.get(name) for name in names}
