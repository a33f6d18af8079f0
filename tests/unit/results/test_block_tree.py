"""Branches in trees of blocks that runs seldom produce. Each letter of a word is a block."""

from types import SimpleNamespace

import pytest

from chainsim.results.history.fork.tree import BlockTree, fitting
from chainsim.trace.records import Executed, Installed
from nodes.block import Block, Header


def header(word: str) -> Header:
    parent = header(word[:-1]).hash if word[1:] else b""
    return Header(len(word), parent, 0, 0, word.encode(), b"", b"", b"")


def execute(tree: BlockTree, node: str, word: str, first: int = 1) -> None:
    empty = SimpleNamespace(requests=(), votes=())
    for height in range(first, len(word) + 1):
        block = Block(header(word[:height]), empty, (), b"", empty)
        tree.on_executed(
            Executed(0, node, height, block.header.hash, b"", b"", b"", 0, False, block)
        )


def install(tree: BlockTree, node: str, word: str) -> None:
    tree.on_installed(
        Installed(0, node, len(word), header(word).hash, b"", b"", False, header(word))
    )


def tree_of(**words: str) -> BlockTree:
    tree = BlockTree(frozenset("pqrs"))
    for node, word in words.items():
        execute(tree, node, word)
    return tree


def places(tree: BlockTree) -> dict[str, list[int]]:
    """The branches that each node's chain fits."""
    split = tree.split_height()
    branches = tree.branches(split)
    return {node: fitting(tree.chain_to(tip, split), branches) for node, tip in tree.tips.items()}


def test_chains_that_extend_each_other_are_no_fork_whatever_a_dishonest_node_executes() -> None:
    tree = tree_of(p="ab", q="abcd", cheat="axy")
    install(tree, "r", "abcdef")
    assert tree.split_height() is None


def test_a_node_that_stopped_between_two_splits_fits_both_later_branches() -> None:
    tree = tree_of(p="ax", q="abc", r="abd", s="ab")
    assert tree.split_height() == 2
    assert places(tree) == {"p": [0], "q": [1], "r": [2], "s": [1, 2]}


def test_a_snapshot_beyond_all_executed_blocks_makes_no_further_branch() -> None:
    tree = tree_of(p="ab", q="ax")
    install(tree, "r", "abcde")
    assert places(tree) == {"p": [0], "q": [1], "r": [0, 1]}


def test_a_snapshot_that_conflicts_with_an_executed_block_is_a_branch() -> None:
    tree = tree_of(p="abc")
    install(tree, "q", "axy")
    execute(tree, "q", "axyz", first=4)
    assert tree.split_height() == 3
    assert places(tree) == {"p": [0], "q": [1]}


def test_a_block_that_came_as_a_snapshot_joins_the_chain_when_it_is_executed() -> None:
    tree = tree_of(p="a")
    install(tree, "q", "ab")
    execute(tree, "p", "ab", first=2)
    assert (len(tree.chain), tree.split_height()) == (2, None)


def test_a_fork_after_the_measured_run_is_found_without_extending_its_chain() -> None:
    tree = tree_of(p="a", q="a")
    tree.is_sealed = True
    execute(tree, "p", "ab", first=2)
    execute(tree, "q", "ax", first=2)
    assert (len(tree.chain), places(tree)) == (1, {"p": [0], "q": [1]})


def followed(tree: BlockTree) -> str:
    """The last letter of each block of the chain."""
    return "".join(block.header.batch_digest.decode()[-1] for block in tree.chain)


@pytest.mark.parametrize(
    ("words", "first", "longest"),
    [
        ({"p": "ab", "q": "axyz"}, "ab", "axyz"),
        ({"p": "ab", "q": "ax"}, "ab", "ab"),
        ({"p": "ab", "q": "ax", "r": "ax"}, "ab", "ax"),
        ({"p": "abc", "q": "x", "r": "abyz"}, "abc", "abyz"),
    ],
)
def test_the_chain_becomes_the_longest_branch_or_else_the_one_that_most_nodes_hold(
    words: dict[str, str], first: str, longest: str
) -> None:
    tree = tree_of(**words)
    before = places(tree)
    assert followed(tree) == first
    assert tree.follow_longest() == (first != longest)
    assert (followed(tree), places(tree)) == (longest, before)


def test_the_chain_returns_to_a_branch_that_regains_the_lead() -> None:
    tree = tree_of(p="ab", q="axy")
    tree.follow_longest()
    execute(tree, "p", "abcd", first=3)
    assert followed(tree) == "axy"
    tree.follow_longest()
    assert followed(tree) == "abcd"


def test_the_chain_drops_blocks_above_a_snapshot_that_turns_out_to_be_of_another_branch() -> None:
    tree = tree_of(p="a")
    install(tree, "q", "axy")
    execute(tree, "q", "axyz", first=4)
    execute(tree, "p", "abc", first=2)
    tree.follow_longest()
    assert followed(tree) == "abc"
