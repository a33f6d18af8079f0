"""Booting from a block file that contains blocks of two chains, or a damaged snapshot."""

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from nodes.block import Block
from nodes.store_file import SnapshotRecord, _blocks_up_to
from scenarios.loader import load
from tests.unit.pbft.transfer_bench import TransferBench

pytestmark = pytest.mark.slow


def _chain(seed: int) -> list[Block]:
    return list(build(load("quick", ["consensus.signatures=fast"], seed)).run().chain)[:6]


def test_rule_11_only_ancestors_of_the_stable_checkpoint_block_are_kept() -> None:
    """A validator that diverged and then installed the quorum's state has blocks of both chains."""
    own, others = _chain(1), _chain(2)
    assert own[3].header.height == others[3].header.height
    assert own[3].header != others[3].header
    assert _blocks_up_to(own, own[3].header) == own[:4]
    assert _blocks_up_to(own, others[3].header) == []
    assert _blocks_up_to([*own[:3], others[3]], others[3].header) == [others[3]]
    assert _blocks_up_to([*own, *others], others[3].header) == others[:4]
    assert _blocks_up_to([*others, *own], others[3].header) == others[:4]


def test_snapshot_with_the_wrong_root_is_dropped_and_no_later_boot_loses_a_block() -> None:
    bench = TransferBench()
    bench.blocks(1, 3)
    host = bench["r3"]
    (snapshot,) = (record for record in host.file if isinstance(record, SnapshotRecord))
    damaged = host.file[host.file.index(snapshot)] = replace(snapshot, entries=())
    for _ in range(3):
        host.start()
        assert (host.height, host.roots) == (3, bench["r0"].roots)
    assert damaged not in host.file
    bench.blocks(4, 5)
    host.start()
    assert [state.header.height for state in host.installed] == [4]
    assert host.roots == bench["r0"].roots
