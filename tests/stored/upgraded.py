"""Runs a stored deployment with the current code, as an operator does after an upgrade."""

import json
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing

from tests.stored.archives import unpack
from tests.stored.deployment import restore_keys
from tests.stored.releases import STORED
from tests.unit.cli.conftest import Chainsim
from tests.unit.processes.network import VALIDATORS, Network


def restored(commit: str, sample: str, folder: Path) -> dict[str, Any]:
    """Unpacks a deployment into ``folder/net``, with keys; returns what its release observed."""
    unpack(STORED / commit / f"deployment-{sample}.tar.xz", folder)
    assert not list(folder.rglob("*.key"))
    expected = json.loads((folder / "expected.json").read_bytes())
    restore_keys(folder / "net", expected.get("replaced", ()))
    return expected


def operate(
    folder: Path,
    work: Callable[..., Awaitable[None]],
    *arguments: object,
    validators: Sequence[str] = VALIDATORS,
) -> None:
    """Starts the validators an hour later, awaits ``work(network, *arguments)`` and stops them."""
    clock = trio.testing.MockClock(autojump_threshold=0)

    async def main() -> None:
        clock.jump(3600)
        async with trio.open_nursery() as nursery:
            network = Network(folder / "net", nursery, clock, patch)
            await network.start(*validators)
            await work(network, *arguments)
            await network.stop(*network.services)

    with pytest.MonkeyPatch.context() as patch:
        trio.run(main, clock=clock)


def collected(chainsim: Chainsim) -> dict[str, Any]:
    """The summary of ``chainsim collect``, which must pass every check."""
    done = chainsim("collect", "net", "--json")
    assert done.stdout, done.stderr
    summary = json.loads(done.stdout)
    assert [check for check in summary["checks"] if not check["ok"]] == []
    assert done.returncode == 0
    verified = chainsim("verify", summary["run_dir"], "--genesis", "net/v0/genesis.json")
    assert verified.stdout.startswith("✓"), verified
    return summary
