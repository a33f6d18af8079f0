"""Message framing for streams: a 4-byte big-endian length, then the payload."""

import struct
from typing import Final

import trio

_LENGTH: Final = struct.Struct(">I")


class InvalidFrame(Exception):
    """A frame is oversized or undecodable, so the stream must be closed."""


def frame(payload: bytes) -> bytes:
    """Prefixes ``payload`` with its length."""
    return _LENGTH.pack(len(payload)) + payload


class Frames:
    """Incremental parser that splits a byte stream into payloads."""

    def __init__(self, max_bytes: int) -> None:
        self._max_bytes: Final = max_bytes
        self._data: Final = bytearray()

    def feed(self, data: bytes | bytearray) -> list[bytes]:
        """The payloads that ``data`` completes. Raises ``InvalidFrame`` as soon as a length
        prefix exceeds the limit."""
        buffer = self._data
        buffer += data
        payloads = []
        start = 0
        while len(buffer) - start >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(buffer, start)
            if length > self._max_bytes:
                raise InvalidFrame(f"a frame of {length:,} bytes exceeds {self._max_bytes:,}")
            end = start + _LENGTH.size + length
            if end > len(buffer):
                break
            payloads.append(bytes(buffer[start + _LENGTH.size : end]))
            start = end
        del buffer[:start]
        return payloads


async def receive_frame(stream: trio.abc.ReceiveStream, max_bytes: int) -> bytes:
    """Reads exactly one frame's payload. Raises ``InvalidFrame`` and the stream's errors."""
    (length,) = _LENGTH.unpack(await _receive_exactly(stream, _LENGTH.size))
    if length > max_bytes:
        raise InvalidFrame(f"a frame of {length:,} bytes exceeds the limit of {max_bytes:,}")
    return await _receive_exactly(stream, length)


async def _receive_exactly(stream: trio.abc.ReceiveStream, length: int) -> bytes:
    data = bytearray()
    while len(data) < length:
        more = await stream.receive_some(length - len(data))
        if not more:
            raise trio.BrokenResourceError("the peer closed the connection")
        data += more
    return bytes(data)
