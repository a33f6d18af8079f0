"""Rule 9: the size and consistency of a proposal's justification."""

from itertools import permutations

import pytest

from consensus.messages import signed
from consensus.qbft.messages import Prepare, RoundChange
from tests.unit.pbft.bench import CHAIN
from tests.unit.qbft.bench import Bench, said

ALL = ("r0", "r1", "r2", "r3")


def is_accepted(bench: Bench, block, changes, prepares=()) -> bool:
    proposal = bench.proposal(block, 1, changes=tuple(changes), prepares=prepares)
    return bool(said(bench["r3"], proposal, Prepare))


@pytest.mark.parametrize(("senders", "valid"), [(ALL, True), (("r0", *ALL[:3]), False)])
def test_rule_09_surplus_round_changes_justify_a_proposal_if_their_signers_are_distinct(
    senders, valid
) -> None:
    bench = Bench(4)
    block = bench.block(1)
    changes = [bench.change(sender, 1, block).header for sender in senders]
    assert is_accepted(bench, block, changes, bench.prepares(block, ALL)) == valid


def test_rule_09_a_prepared_digest_without_a_round_is_rejected() -> None:
    bench = Bench(4)
    block = bench.block(1, by="r1")
    odd = signed(RoundChange(CHAIN, 0, "r2", 1, 1, None, block.digest), bench.signers["r2"])
    changes = [bench.change("r0", 1), bench.change("r1", 1)]
    assert not is_accepted(bench, block, [*changes, odd])
    assert is_accepted(bench, block, [*changes, bench.change("r2", 1)])


@pytest.mark.parametrize("order", list(permutations(range(3))))
def test_rule_09_two_digests_for_one_prepared_round_are_rejected_in_any_order(order) -> None:
    bench = Bench(4)
    block, other = bench.block(1), bench.block(2)
    changes = [bench.change("r0", 1, block), bench.change("r1", 1, other), bench.change("r2", 1)]
    headers = [changes[index].header for index in order]
    assert not is_accepted(bench, block, headers, bench.prepares(block, ALL[:3]))


def test_rule_09_round_change_that_still_carries_its_block_justifies_nothing() -> None:
    bench = Bench(4)
    block = bench.block(1)
    changes, prepares = [bench.change(name, 1, block) for name in ALL], bench.prepares(block, ALL)
    assert not is_accepted(bench, block, changes, prepares)
    assert is_accepted(bench, block, [change.header for change in changes], prepares)


@pytest.mark.parametrize(("prepared", "valid"), [(-1, False), (0, True), (1, False)])
def test_rule_09_prepared_round_must_precede_the_proposals_round(prepared, valid) -> None:
    bench = Bench(4)
    block = bench.block(1)
    changes = [bench.change(name, 1, block, prepared).header for name in ALL]
    assert is_accepted(bench, block, changes, bench.prepares(block, ALL, prepared)) == valid
