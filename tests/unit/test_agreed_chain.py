"""``AgreedChain`` returns the same blocks from memory and from its spill file."""

import pytest

from chainsim.results.storage.agreed_chain import AgreedChain
from chainsim.runs.build import build
from nodes.block import Block
from scenarios.loader import load

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def blocks() -> tuple[Block, ...]:
    return tuple(build(load("quick", ["consensus.signatures=fast"])).run().chain)


@pytest.mark.parametrize("kept", [0, 7, 10**6])
def test_the_agreed_chain_returns_blocks_unchanged_from_memory_or_disk(
    blocks: tuple[Block, ...], kept: int
) -> None:
    chain = AgreedChain(kept)
    assert all(chain.add(block.header.height, block) for block in blocks)
    assert not chain.add(3, blocks[0]), "the first one stands"
    assert (chain._file is None) == (kept > 7)
    assert tuple(chain) == tuple(chain) == blocks, "as often as it is read"
    assert (len(chain), chain[0], chain[-1]) == (len(blocks), blocks[0], blocks[-1])
    assert chain[1:4] == blocks[1:4]
    assert [block.header.hash for block in chain] == [block.header.hash for block in blocks]


def test_the_agreed_chain_sorts_blocks_added_out_of_order(blocks: tuple[Block, ...]) -> None:
    chain = AgreedChain(7)
    for block in reversed(blocks[2:]):
        chain.add(block.header.height, block)
    assert tuple(chain) == blocks[2:]
    with pytest.raises(IndexError):
        chain[len(blocks)]


def test_a_truncated_chain_returns_its_spilled_blocks_and_grows_again(
    blocks: tuple[Block, ...],
) -> None:
    chain = AgreedChain(7)
    for block in blocks:
        chain.add(block.header.height, block)
    assert (tuple(chain.truncate(3)), tuple(chain)) == (blocks[2:], blocks[:2])
    for block in blocks[2:]:
        chain.add(block.header.height, block)
    assert tuple(chain) == blocks
