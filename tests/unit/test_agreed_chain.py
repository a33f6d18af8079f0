"""The agreed chain is the same wherever its blocks lie."""

from __future__ import annotations

import pytest
from chainsim.agreed_chain import AgreedChain  # its released path

from chainsim.runs.build import build
from nodes.block import Block
from scenarios.loader import load


@pytest.fixture(scope="module")
def blocks() -> tuple[Block, ...]:
    return tuple(build(load("quick", ["consensus.signatures=fast"])).run().chain)


@pytest.mark.parametrize("kept", [0, 7, 10**6])
def test_blocks_come_back_as_they_were(blocks: tuple[Block, ...], kept: int) -> None:
    chain = AgreedChain(kept)
    assert all(chain.add(block.header.height, block) for block in blocks)
    assert not chain.add(3, blocks[0]), "the first one stands"
    assert (chain._file is None) == (kept > 7)
    assert tuple(chain) == tuple(chain) == blocks, "as often as it is read"
    assert (len(chain), chain[0], chain[-1]) == (len(blocks), blocks[0], blocks[-1])
    assert chain[1:4] == blocks[1:4]
    assert [block.header.hash for block in chain] == [block.header.hash for block in blocks]


def test_heights_may_come_in_any_order(blocks: tuple[Block, ...]) -> None:
    chain = AgreedChain(7)
    for block in reversed(blocks[2:]):
        chain.add(block.header.height, block)
    assert tuple(chain) == blocks[2:]
    with pytest.raises(IndexError):
        chain[len(blocks)]
