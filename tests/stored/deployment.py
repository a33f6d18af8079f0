"""Records the sample deployments of a release: ``python -m tests.stored.deployment FOLDER``.

Keys derive from a fixed seed, so the archives contain no key files; ``restore_keys`` writes them.
"""

import json
import shutil
import sys
import tarfile
import tempfile
from collections.abc import Collection
from hashlib import sha256
from pathlib import Path

import pytest
import trio
import trio.testing
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from chainsim.processes.deployed import deploy, keys, monitoring
from chainsim.processes.deployed.cosigning.request_file import RequestFile
from chainsim.processes.deployed.orders import order_of
from chainsim.processes.recovery import definition, move
from chainsim.trace.records import Executed
from scenarios.loader import load, resolved_toml
from scenarios.plan.submissions import submissions
from tests.unit.processes.network import VALIDATORS, Network

SAMPLES = {
    "pbft": (),
    "qbft": ("consensus.protocol=qbft",),
    "snapshot": ("consensus.checkpoint_interval=4", "consensus.window=8", "disk.rewrite_after=1"),
}
"""Scenario overrides. Validators boot from genesis, or in the last sample from a stored state."""
RECOVERIES = ("recovery", "successor")
"""Samples of a lost quorum: with the successor only defined, and with its first block."""
REPLACED = ("v2", "v3")
"""The validators that lose their folders in those samples."""

INVOICE = 'source = "bank-a/cash", target = "exchange-b/cash", amount = "7.00 PKR"'
"""Paid under the reference ``paid``. Before a recovery, also sent in vain as ``in-doubt``."""
BURN = 'account = "bank-a/cash", amount = "5.00 PKR"'
"""The body of the request files ``unsigned.json`` and ``signed.json``."""


def seeded_key(use: str, owner: str) -> Ed25519PrivateKey:
    return Ed25519PrivateKey.from_private_bytes(sha256(f"stored/{use}/{owner}".encode()).digest())


def restore_keys(root: Path, replaced: Collection[str] = ()) -> None:
    for folder in root.iterdir():
        for file in ("party.key", "node.key") if folder.name in VALIDATORS else ("party.key",):
            _write_key(folder / file, is_replaced=folder.name in replaced)


def _write_key(path: Path, is_replaced: bool = True) -> bytes:
    use = "party" if path.name == "party.key" else "validator"
    key = seeded_key(f"replaced-{use}" if is_replaced else use, path.parent.name)
    keys.save(path, key)
    return key.public_key().public_bytes_raw()


def block_hashes(records) -> list[list]:
    """[height, block hash, state root] of each executed block."""
    executed = (record for record in records if isinstance(record, Executed))
    return [[each.sequence, each.header_hash.hex(), each.state_root.hex()] for each in executed]


def metric_types(service) -> list[str]:
    return [line for line in monitoring.metrics(service).splitlines() if line.startswith("# TYPE")]


async def http_get(service, path: str) -> str:
    """The status line and body of a validator's response, on a stream in memory."""
    here, there = trio.testing.memory_stream_pair()
    await here.send_all(f"GET {path} HTTP/1.1\r\nHost: validator\r\n\r\n".encode())
    await monitoring.Monitor(service).answer(there)
    head, _, body = (await here.receive_some()).decode().partition("\r\n\r\n")
    return f"{head.splitlines()[0]}\n{body}"


async def metric_series(service) -> list[str]:
    """The name and label of each series, except those that appear only after a failure."""
    lines = (await http_get(service, "/metrics")).splitlines()[1:]
    series = {line.split()[0].partition("=")[0] for line in lines if not line.startswith("#")}
    return sorted(name for name in series if not name.endswith("{cause"))


class _SeededKeys(deploy._NewKeys):
    def _signer(self, use: str, id_: str):
        self._private[use, id_] = seeded_key(use, id_)
        return super()._signer(use, id_)


async def _record(root: Path, sample: str, monkeypatch) -> None:
    """Submits the workload one transaction at a time. v3 is killed early and stays behind."""
    scenario = load(str(Path(__file__).with_suffix(".toml")), SAMPLES.get(sample, ()))
    monkeypatch.setattr(deploy, "_NewKeys", _SeededKeys)
    monkeypatch.setattr(move, "generate", _write_key)
    async with trio.open_nursery() as nursery:
        clock = trio.lowlevel.current_clock()
        network = Network(root / "net", nursery, clock, monkeypatch, resolved_toml(scenario))
        await network.start()
        genesis = network.folders["v0"].spec.genesis
        for step in submissions(scenario, genesis, _SeededKeys()):
            result = await network.submit(step.party, step.operation, *step.cosigners)
            assert result.code == (step.expect_code or "OK"), result
            if step.type == "DVP_ACCEPT":
                await network.kill("v3")
        # A change of settings forces checkpoints, from which the other samples would then boot.
        empty_blocks = await _change_settings(network) if sample == "snapshot" else 0
        await trio.sleep(40)  # so that the next block finds a queued payment past its deadline
        paid = await _pay(network, "paid")
        assert paid.ok, paid
        expected = {"paid": {"number": paid.number, "height": paid.height, "chain": paid.chain}}
        expected["empty_blocks"] = empty_blocks
        expected |= await _observe(network)
        if sample in RECOVERIES:
            await _lose_quorum(network)
        else:
            _write_request_files(network)
            await network.stop("v0", "v1")
            await network.kill("v2")
        if sample == "successor":
            successor = definition.read(root / definition.SUCCESSOR, definition.Definition)
            for folder in network.root.iterdir():
                move.apply(successor, folder)
            network = Network(network.root, nursery, clock, monkeypatch)
            await network.start()
            assert (await _pay(network, "in-doubt")).ok
            expected |= await _observe(network)
            await network.stop(*VALIDATORS)
    expected["replaced"] = REPLACED if sample in RECOVERIES else ()
    (root / "expected.json").write_text(json.dumps(expected), "utf-8")


async def _change_settings(network: Network) -> int:
    """Returns the number of empty blocks with which the validators then end the epoch."""
    order = order_of(network.folders["v0"], "SETTINGS_UPDATE", "settings = { block_max_txs = 400 }")
    changed = await network.submit("v0", [order], "v1", "v2")
    assert changed.ok, changed
    await trio.sleep(10)
    return network.services["v0"].validator.ledger.height - changed.height


async def _pay(network: Network, reference: str):
    order = order_of(network.folders["bank-a"], "TRANSFER", INVOICE, reference)
    return await network.submit("bank-a", [order], wait_s=3)


async def _observe(network: Network) -> dict:
    await trio.sleep(2)
    service = network.services["v0"]
    return {
        "blocks": block_hashes(network.records("v0")),
        "cash": service.validator.ledger.balance("bank-a/cash", "PKR"),
        "metrics": metric_types(service),
        "series": await metric_series(service),
        "health": await http_get(service, "/health"),
    }


def _write_request_files(network: Network) -> None:
    """Writes two copies of one request, of which bank-a signs the second."""
    sender = network.folders["sbp"]
    unsigned, signed = (network.root.with_name(name) for name in ("unsigned.json", "signed.json"))
    RequestFile.create(sender, unsigned, order_of(sender, "CASH_BURN", BURN).operation)
    shutil.copy(unsigned, signed)
    RequestFile.read(network.folders["bank-a"], [signed]).sign()


async def _lose_quorum(network: Network) -> None:
    """Leaves a payment pending, replaces two validators and writes ``successor.json``."""
    await network.kill("v2")
    assert (await _pay(network, "in-doubt")).is_open
    await network.stop("v0", "v1")
    root = network.root
    for name in REPLACED:
        shutil.rmtree(root / name)
        move.new_member(name, root, "")
    members = [root / name / definition.MEMBER for name in REPLACED]
    assert definition.recover([root / "v0", root / "v1", *members], root.parent).in_doubt


def _without_keys_and_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    entry.uid = entry.gid = entry.mtime = 0
    entry.uname = entry.gname = ""
    return None if entry.name.endswith(".key") else entry


if __name__ == "__main__":
    for sample in (*SAMPLES, *RECOVERIES):
        with tempfile.TemporaryDirectory() as root, pytest.MonkeyPatch.context() as patch:
            clock = trio.testing.MockClock(autojump_threshold=0)
            trio.run(_record, Path(root), sample, patch, clock=clock)
            with tarfile.open(Path(sys.argv[1], f"deployment-{sample}.tar.xz"), "w:xz") as archive:
                archive.add(root, ".", filter=_without_keys_and_owner)
