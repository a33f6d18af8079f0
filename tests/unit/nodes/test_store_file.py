"""Booting from a block file that contains blocks of two chains."""

from __future__ import annotations

import pytest

from chainsim.runs.build import build
from nodes.block import Block
from nodes.store_file import _leading
from scenarios.loader import load


def _chain(seed: int) -> list[Block]:
    return list(build(load("quick", ["consensus.signatures=fast"], seed)).run().chain)[:6]


@pytest.mark.slow
def test_rule_11_only_ancestors_of_the_stable_checkpoint_block_are_kept() -> None:
    """A validator that diverged and then installed the quorum's state has blocks of both chains."""
    own, others = _chain(1), _chain(2)
    assert own[3].header.height == others[3].header.height
    assert own[3].header != others[3].header
    assert _leading(own, own[3].header) == own[:4]
    assert _leading(own, others[3].header) == []
    assert _leading([*own[:3], others[3]], others[3].header) == [others[3]]
    assert _leading([*own, *others], others[3].header) == others[:4]
    assert _leading([*others, *own], others[3].header) == others[:4]
