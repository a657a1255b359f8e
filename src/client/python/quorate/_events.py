"""Reads server-sent events, in every form that the HTML standard permits. A proxy can add comments or change the line ends."""

from __future__ import annotations

from collections.abc import Iterator


class EventParser:
    """The state of one stream."""

    def __init__(self) -> None:
        self._line = bytearray()
        self._follows_return = False
        self._fields: dict[str, str] = {}

    def read(self, chunk: bytes) -> Iterator[tuple[str, str, str]]:
        """Yields the id, the name and the data of each event that `chunk` completes. Every event of a node has all three."""
        for line in self._lines(chunk):
            if line:
                name, _, value = line.partition(":")
                value = value.removeprefix(" ")
                if name == "data" and name in self._fields:
                    value = f"{self._fields[name]}\n{value}"
                self._fields[name] = value
            else:
                fields, self._fields = self._fields, {}
                if fields.keys() >= {"id", "event", "data"}:
                    yield fields["id"], fields["event"], fields["data"]

    def _lines(self, chunk: bytes) -> Iterator[str]:
        for piece in chunk.splitlines(keepends=True):
            # A chunk can end between the two bytes of a line end.
            is_second_half = self._follows_return and piece == b"\n"
            self._follows_return = piece.endswith(b"\r")
            self._line += piece.rstrip(b"\r\n")
            if piece.endswith((b"\r", b"\n")) and not is_second_half:
                yield self._line.decode(errors="replace").removeprefix("\ufeff")
                self._line.clear()
