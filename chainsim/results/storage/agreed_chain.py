"""Collects the blocks that honest validators executed in a run, for its checks and results.

A long run has more blocks than fit in memory, so old ones are moved to a temporary file.
"""

import os
import tempfile
import weakref
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import IO, Final, overload

import msgspec

from chainsim.support.system.descriptors import read_at
from nodes.block import Block

KEPT: Final = 5_000
"""The requests and votes that stay in memory (about 15 MB). Once there are twice as many, old
blocks are moved to the file."""

_ENCODER: Final = msgspec.msgpack.Encoder()

_Span = tuple[IO[bytes], int, int]
"""A block's file, offset and length."""


class AgreedChain(Sequence[Block]):
    """The blocks of one branch that honest validators executed, by height; there may be gaps."""

    def __init__(self, kept: int = KEPT) -> None:
        self._kept: Final = kept
        self._blocks: Final[dict[int, Block | _Span]] = {}
        self._in_memory: deque[int] = deque()
        """Heights of the blocks in memory."""
        self._size = 0
        """Requests and votes in the blocks in memory."""
        self._file: IO[bytes] | None = None
        self._writer_pid = 0
        """The process that appends to the file. After ``os.fork``, the child needs its own file."""
        self._decoder: msgspec.msgpack.Decoder[Block] | None = None

    def add(self, height: int, block: Block) -> bool:
        """Stores a block if its height is new, and returns whether it was. May raise OSError."""
        if height in self._blocks:
            return False
        self._blocks[height] = block
        self._in_memory.append(height)
        self._size += _size(block)
        if self._size > 2 * self._kept:
            self._spill()
        return True

    def truncate(self, first: int) -> list[Block]:
        """Removes the blocks from the height ``first`` on, and returns them."""
        removed = [self._blocks.pop(height) for height in sorted(self._blocks) if height >= first]
        self._size -= sum(_size(block) for block in removed if isinstance(block, Block))
        self._in_memory = deque(height for height in self._in_memory if height < first)
        return [self._read(block) for block in removed]

    def _spill(self) -> None:
        """Moves the older half of the blocks in memory to the file."""
        if self._file is None or self._writer_pid != os.getpid():
            self._writer_pid = os.getpid()
            self._file = tempfile.TemporaryFile(prefix="chainsim-")  # noqa: SIM115 - closed below
            weakref.finalize(self, _close, self._file)
        while self._size > self._kept:
            height = self._in_memory.popleft()
            block = self._blocks[height]
            assert isinstance(block, Block)
            if self._decoder is None:  # a chain has one protocol, hence one type of certificate
                self._decoder = msgspec.msgpack.Decoder(Block[type(block.certificate)])  # type: ignore[misc]
            data = _ENCODER.encode(block)
            self._blocks[height] = (self._file, self._file.seek(0, os.SEEK_END), len(data))
            self._file.write(data)
            self._size -= _size(block)
        self._file.flush()

    def _read(self, block: Block | _Span) -> Block:
        if isinstance(block, Block):
            return block
        assert self._decoder is not None
        file, start, length = block
        return self._decoder.decode(read_at(file, length, start))

    def at(self, height: int) -> Block | None:
        """The block at a height; None if there is none."""
        block = self._blocks.get(height)
        return None if block is None else self._read(block)

    def __len__(self) -> int:
        return len(self._blocks)

    def __iter__(self) -> Iterator[Block]:
        for height in sorted(self._blocks):
            yield self._read(self._blocks[height])

    @overload
    def __getitem__(self, place: int) -> Block: ...
    @overload
    def __getitem__(self, place: slice) -> tuple[Block, ...]: ...
    def __getitem__(self, place: int | slice) -> Block | tuple[Block, ...]:
        heights = sorted(self._blocks)[place]
        if isinstance(heights, int):
            return self._read(self._blocks[heights])
        return tuple(self._read(self._blocks[height]) for height in heights)


def _close(file: IO[bytes]) -> None:
    with suppress(OSError):  # on a full disk: the write has already raised
        file.close()


def _size(block: Block) -> int:
    return len(block.batch.requests) + len(block.certificate.votes)
