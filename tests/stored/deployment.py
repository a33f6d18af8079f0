"""Records the sample deployments of a release: ``python -m tests.stored.deployment FOLDER``.

Keys derive from a fixed seed, so the archives contain no key files; ``restore_keys`` writes them.
"""

from __future__ import annotations

import json
import sys
import tarfile
import tempfile
from hashlib import sha256
from pathlib import Path

import pytest
import trio
import trio.testing
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from chainsim.processes.deployed import deploy, keys, monitoring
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


def seeded_key(use: str, owner: str) -> Ed25519PrivateKey:
    return Ed25519PrivateKey.from_private_bytes(sha256(f"stored/{use}/{owner}".encode()).digest())


def restore_keys(root: Path) -> None:
    for folder in root.iterdir():
        keys.save(folder / "party.key", seeded_key("party", folder.name))
        if folder.name in VALIDATORS:
            keys.save(folder / "node.key", seeded_key("validator", folder.name))


def block_hashes(records) -> list[list]:
    """[height, block hash, state root] of each executed block."""
    executed = (record for record in records if isinstance(record, Executed))
    return [[each.sequence, each.header_hash.hex(), each.state_root.hex()] for each in executed]


def metric_types(service) -> list[str]:
    return [line for line in monitoring.metrics(service).splitlines() if line.startswith("# TYPE")]


class _SeededKeys(deploy._NewKeys):
    def _signer(self, use: str, id_: str):
        self._private[use, id_] = seeded_key(use, id_)
        return super()._signer(use, id_)


async def _record(root: Path, overrides: tuple[str, ...], monkeypatch) -> None:
    """Submits the workload one transaction at a time. v3 is killed early and stays behind."""
    scenario = load(str(Path(__file__).with_suffix(".toml")), overrides)
    monkeypatch.setattr(deploy, "_NewKeys", _SeededKeys)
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
        await trio.sleep(2)
        expected = {
            "blocks": block_hashes(network.records("v0")),
            "metrics": metric_types(network.services["v0"]),
        }
        await network.stop("v0", "v1")
        await network.kill("v2")
    (root / "expected.json").write_text(json.dumps(expected), "utf-8")


def _without_keys_and_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    entry.uid = entry.gid = entry.mtime = 0
    entry.uname = entry.gname = ""
    return None if entry.name.endswith(".key") else entry


if __name__ == "__main__":
    for sample, overrides in SAMPLES.items():
        with tempfile.TemporaryDirectory() as root, pytest.MonkeyPatch.context() as patch:
            clock = trio.testing.MockClock(autojump_threshold=0)
            trio.run(_record, Path(root), overrides, patch, clock=clock)
            with tarfile.open(Path(sys.argv[1], f"deployment-{sample}.tar.xz"), "w:xz") as archive:
                archive.add(root, ".", filter=_without_keys_and_owner)
