"""A stand-in for TLS, whose handshakes take almost half the CPU time of a deployment in memory.

Peers still show their certificates, and the node's own code verifies the claims in them.
"""

import ssl
from pathlib import Path

import pytest
import trio

_LENGTH_BYTES = 4


class PlainStream(trio.abc.Stream):
    """Replaces ``trio.SSLStream``: exchanges certificates, then passes bytes on unencrypted."""

    def __init__(self, stream: trio.abc.Stream, certificate: bytes, **_: object) -> None:
        self._stream, self._own, self._peer = stream, certificate, b""

    async def do_handshake(self) -> None:
        await self.send_all(len(self._own).to_bytes(_LENGTH_BYTES) + self._own)
        self._peer = await self._exactly(int.from_bytes(await self._exactly(_LENGTH_BYTES)))

    async def _exactly(self, count: int) -> bytes:
        data = b""
        while len(data) < count:
            if not (piece := await self.receive_some(count - len(data))):
                raise trio.BrokenResourceError
            data += piece
        return data

    def getpeercert(self, *, binary_form: bool) -> bytes:
        return self._peer

    async def send_all(self, data) -> None:
        await self._stream.send_all(data)

    async def wait_send_all_might_not_block(self) -> None:
        await self._stream.wait_send_all_might_not_block()

    async def receive_some(self, max_bytes: int | None = None) -> bytes:
        return bytes(await self._stream.receive_some(max_bytes))

    async def aclose(self) -> None:
        await self._stream.aclose()


def _certificate(_side: int, file: str) -> bytes:
    pem = Path(file).read_text("ascii")
    return ssl.PEM_cert_to_DER_cert(pem[pem.index(ssl.PEM_HEADER) :])


def without_tls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chainsim.processes.certificates._tls_context", _certificate)
    monkeypatch.setattr(trio, "SSLStream", PlainStream)
