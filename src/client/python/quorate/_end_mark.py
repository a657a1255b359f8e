"""A proxy can end a cut body like a whole one. On request, a node therefore names a random mark in a header, and sends it after the body."""

from __future__ import annotations

from ._headers import Headers

END_MARK = "quorate-end-mark"


def without_mark(headers: Headers, body: bytes) -> bytes:
    """Fails if the body lacks the mark in the headers. Only a read with the status 200 has one."""
    mark = headers.get(END_MARK).encode()
    if not body.endswith(mark):
        raise OSError("the answer is incomplete")
    return body.removesuffix(mark)


def headers_of(content: bytes, headers: Headers) -> dict[str, str]:
    """Returns the headers that the answer would have without a mark."""
    fields = headers.to_dict()
    if fields.pop(END_MARK, None) and "content-length" in fields:
        fields["content-length"] = str(len(content))
    return fields
