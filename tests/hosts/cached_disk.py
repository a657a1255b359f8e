"""A disk with a volatile cache, which qemu reaches by the protocol NBD."""

import os
import random
import socket
import struct
import threading
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

# Like that of most real disks, a block is written whole or not at all.
BLOCK_BYTES = 4096
FIXED_NEWSTYLE, OPTION_EXPORT_NAME = 1, 1
OPTION_REPLY, UNSUPPORTED = 0x3E889045565A9, 2**31 + 1
HAS_FLAGS, SEND_FLUSH = 1, 4
READ, WRITE, FLUSH = 0, 1, 3
SIMPLE_REPLY = 0x67446698


class CachedDisk:
    """Serves a file to one client at the socket `address`. The file gets each write at once, and `lose_cache` takes some of them back."""

    def __init__(self, image: Path, address: Path) -> None:
        self.image, self.address = image, address
        self.ignores_flushes = False
        # The durable content of each block that was written since the last flush.
        self._durable: dict[int, bytes] = {}
        self._blocks_of_cut: int | None = None
        self.is_off = threading.Event()
        address.unlink(missing_ok=True)
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(address))
        self._listener.listen()
        self._server = threading.Thread(target=self._serve, daemon=True)
        self._server.start()

    def cut_at_flush(self, blocks: int) -> None:
        """The disk falls silent instead of obeying the next flush of at least so many blocks."""
        self._blocks_of_cut = blocks

    def lose_cache(self, share: float) -> int:
        """Loses about this share of the cached blocks, and returns their number. The client must have ended."""
        self._server.join()
        lost = [block for block in self._durable if random.random() < share]
        with self.image.open("r+b") as file:
            for block in lost:
                os.pwrite(file.fileno(), self._durable[block], block * BLOCK_BYTES)
        return len(lost)

    def _serve(self) -> None:
        with self._listener, self._listener.accept()[0] as link, link.makefile("rb") as source, self.image.open("r+b") as file:
            # A killed client ends in the middle of a message.
            with suppress(ConnectionError, struct.error):
                self._greet(link, source)
                while self._obey(link, source, file.fileno()):
                    pass
                # A closed connection would be an error of the disk, which a machine without power does not see.
                while source.read(BLOCK_BYTES):
                    pass

    def _greet(self, link: socket.socket, source: BinaryIO) -> None:
        link.sendall(b"NBDMAGICIHAVEOPT" + struct.pack(">H", FIXED_NEWSTYLE))
        source.read(4)
        while True:
            _, option, length = struct.unpack(">QII", source.read(16))
            source.read(length)
            if option == OPTION_EXPORT_NAME:
                break
            link.sendall(struct.pack(">QIII", OPTION_REPLY, option, UNSUPPORTED, 0))
        link.sendall(struct.pack(">QH124x", self.image.stat().st_size, HAS_FLAGS | SEND_FLUSH))

    def _obey(self, link: socket.socket, source: BinaryIO, file: int) -> bool:
        """Answers one request, and returns whether the disk still runs."""
        _, _, kind, handle, offset, length = struct.unpack(">IHHQQI", source.read(28))
        answer = b""
        if kind == READ:
            answer = os.pread(file, length, offset)
        elif kind == WRITE:
            (data,) = struct.unpack(f"{length}s", source.read(length))
            for block in range(offset // BLOCK_BYTES, (offset + length - 1) // BLOCK_BYTES + 1):
                self._durable.setdefault(block, os.pread(file, BLOCK_BYTES, block * BLOCK_BYTES))
            os.pwrite(file, data, offset)
        elif kind == FLUSH:
            if self._blocks_of_cut is not None and len(self._durable) >= self._blocks_of_cut:
                self.is_off.set()
                return False
            if not self.ignores_flushes:
                self._durable.clear()
        else:
            return False
        link.sendall(struct.pack(">IIQ", SIMPLE_REPLY, 0, handle) + answer)
        return True
