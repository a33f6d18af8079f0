"""A deployed network in one process: real files, streams in memory, a clock that jumps."""

from functools import cache
from pathlib import Path

import trio
import trio.testing

from chainsim.processes.deployed.deploy import deploy
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.history import History
from chainsim.processes.deployed.service import Service, validator_role
from chainsim.processes.deployed.submit import OperatorClient, Result, client_role, operation_of
from chainsim.support import wall_clock
from scenarios.loader import load_text
from tests.cases import sized
from tests.unit.processes.plain_streams import without_tls

SCENARIO = """
name = "small"
duration = "5s"
validators = 4
genesis = { include = "cash" }
consensus = { checkpoint_interval = 2, window = 4 }
"""
VALIDATORS = ("v0", "v1", "v2", "v3")
parsed = cache(load_text)
"""Cached, because all folders of a deployment contain the same scenario."""


class Network:
    """Runs the deployment in ``root``, creating it if needed. Fsync takes 2 ms; links, no time.
    Connections use real TLS only with ``tls``, or at full size."""

    def __init__(
        self,
        root: Path,
        nursery: trio.Nursery,
        clock,
        monkeypatch,
        scenario: str = SCENARIO,
        *,
        tls: bool = False,
    ) -> None:
        if not sized(tls, True):
            without_tls(monkeypatch)
        self.root, self.nursery = root, nursery
        self.services: dict[str, Service] = {}
        self._lives: dict[str, trio.Nursery] = {}
        self._stopping: set[str] = set()

        async def on_disk(work) -> None:
            await trio.sleep(0.002)
            work()

        def now_ns() -> int:
            return round(clock.current_time() * 1e9)

        monkeypatch.setattr(trio.to_thread, "run_sync", on_disk)
        monkeypatch.setattr(trio, "open_tcp_stream", self._connect)
        monkeypatch.setattr("os.fsync", lambda _: None)
        monkeypatch.setattr(wall_clock, "common_ns", now_ns)
        monkeypatch.setattr(wall_clock, "calendar_us", lambda: 18 * 10**14 + now_ns() // 1000)
        monkeypatch.setattr(
            "scenarios.loader.load",
            lambda path, settings=(), **options: parsed(
                Path(path).read_text(), overrides=tuple(settings), **options
            ),
        )
        if not root.exists():
            deploy(parsed(scenario), root, (), 7000)
        self.folders = {path.name: Folder(path) for path in root.iterdir()}
        clock.jump(10)

    async def _connect(self, _host: str, port: int) -> trio.abc.Stream:
        return await self.connect(f"v{port - 7000}")

    async def connect(self, name: str, pair=trio.testing.memory_stream_pair) -> trio.abc.Stream:
        if name not in self.services:
            raise ConnectionRefusedError("nobody listens")
        here, there = pair()
        self._lives[name].start_soon(self.services[name].endpoint.answer, there)
        return here

    async def start(self, *names: str) -> None:
        for name in names or VALIDATORS:
            self.nursery.start_soon(self._live, name)
        await trio.sleep(1.5)

    async def _live(self, name: str) -> None:
        folder = self.folders[name]
        with Service.opened(folder, validator_role(folder)) as service:
            async with trio.open_nursery() as life:
                self.services[name], self._lives[name] = service, life
                service.start(life)
            if name in self._stopping:
                self._stopping.remove(name)
                service.stop()

    async def stop(self, *names: str) -> None:
        """Shuts validators down cleanly, as SIGTERM does."""
        self._stopping.update(names)
        await self.kill(*names)

    async def kill(self, *names: str) -> None:
        for name in names:
            del self.services[name]
            self._lives.pop(name).cancel_scope.cancel()
        await trio.sleep(0.1)

    def set_clock(self, name: str, by_s: float) -> None:
        self.folders[name].began_us -= round(by_s * 1e6)

    async def submit(self, party: str, operation: bytes | None, *cosigners: str, wait_s=30):
        folder = self.folders[party]
        role = client_role(folder, [self.folders[name] for name in cosigners])
        with OperatorClient.opened(folder, role) as client:
            await client.serve(operation, cosigners, round(wait_s * 1e6))
        return client.result

    async def pay(self, party: str = "dealer-a", wait_s: float = 30) -> Result:
        body = f'source = "{party}/cash", target = "dealer-d/cash", amount = "1.00 PKR"'
        return await self.submit(party, operation_of("TRANSFER", body), wait_s=wait_s)

    async def heights(self, wait_s: float = 3) -> list[int]:
        await trio.sleep(wait_s)
        return [self.services[name].validator.ledger.height for name in sorted(self.services)]

    def records(self, name: str) -> list:
        return list(History(self.folders[name], name).records())
