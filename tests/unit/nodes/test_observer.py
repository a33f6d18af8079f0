"""Rule 29: a light observer accepts only proven data, and survives silent validators."""

from functools import cache

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from consensus.effects import Milestone, Send
from consensus.events import Boot, Receive, TimerFired
from consensus.messages import (
    BalanceProof,
    FetchBalance,
    FetchHeaders,
    Headers,
    Message,
    ReceiptProof,
    StateProof,
    signed,
)
from consensus.types import NodeId
from nodes import proof_server
from nodes.observer import Phase
from tests.cases import sized
from tests.unit.consensus.strategies import BY_TYPE
from tests.unit.nodes.observer_bench import ACCOUNT, NAMES, OTHER, World, only

# Verified data


def test_rule_29_observer_verifies_blocks_receipts_and_balances_up_to_a_checkpoint() -> None:
    world = World((ACCOUNT, OTHER))
    world.grow()
    world.transfer("dealer-1", "dealer-2", 7)  # not certified yet
    world.poll()
    assert world.steps == [(5, 5, 0)]
    assert world.observer.height == 5
    assert world.receipts == [*world.expected(ACCOUNT), *world.expected(OTHER)[:-1]]
    opened = 20_000 * 100_000_000
    moved = sum(
        posting.delta
        for receipt in world.expected(ACCOUNT)
        for posting in receipt.postings
        if posting.account == ACCOUNT
    )
    assert moved != 0
    assert world.balances[5, ACCOUNT, "PKR"] == opened + moved
    assert not world.caught()


@pytest.mark.slow
def test_rule_29_observer_fetches_a_long_header_range_in_several_requests() -> None:
    world = World()
    world.grow(2 * proof_server.MAX_HEADERS + 2)
    world.poll()
    height = len(world.blocks)
    assert world.steps == [(height, height, 0)]
    ranges = [(q.first, q.last) for _, q in world.asked if isinstance(q, FetchHeaders)]
    assert ranges == [(67, 130), (3, 66), (1, 2)]
    assert world.receipts == world.expected(ACCOUNT)


def test_rule_29_repeated_polls_report_each_block_and_receipt_once() -> None:
    world = World()
    for _ in range(3):
        world.grow()
        world.poll()
    world.poll(2)
    assert world.steps == [(5, 5, 0), (10, 5, 0), (15, 5, 0)]
    assert world.receipts == world.expected(ACCOUNT)


def test_rule_29_observer_starts_tracking_an_asset_seen_in_a_receipt() -> None:
    world = World()
    world.transfer("dealer-1", "exchange-a", 10_000_000, "pib-51-3y")
    world.grow(4)
    world.poll()
    world.grow()
    world.poll()
    assert (5, ACCOUNT, "pib-51-3y") not in world.balances
    assert world.balances[10, ACCOUNT, "pib-51-3y"] == 101 * 100_000_000 - 90_000_000


def test_rule_29_observer_verifies_a_zero_balance_for_an_unknown_account() -> None:
    world = World(("nobody/main",))
    world.grow()
    world.poll()
    assert world.balances == {(5, "nobody/main", "PKR"): 0}
    assert world.receipts == []


# Committees


def test_rule_29_observer_follows_a_chain_of_committee_changes() -> None:
    world = World()
    world.grow(5, (*NAMES, "v4"))
    world.grow(5, ("v1", "v2", "v3", "v4"))
    world.grow(5, ("v2", "v3", "v4", "v5"))
    world.grow(5)
    world.poll()
    followed = [e.cause for e in world.of(Milestone) if e.event == "committee-followed"]
    assert followed == [
        "epoch 1: v0, v1, v2, v3, v4",
        "epoch 2: v1, v2, v3, v4",
        "epoch 3: v2, v3, v4, v5",
    ]
    assert world.observer.committee == world.configurations.newest
    assert world.steps == [(20, 20, 0)]
    world.poll(4)
    questioned = {name for name, _ in world.asked[-4:]}
    assert questioned <= {"v2", "v3", "v4", "v5"}


def test_rule_29_observer_rejects_a_checkpoint_signed_by_a_former_committee() -> None:
    """The keys of former members may have leaked."""
    world = World()
    world.grow(5, ("v1", "v2", "v3", "v4"))
    world.poll()
    true = world.grow(5)
    stale = world.sign_state(
        replace(true.state, header_hash=b"f" * 32), world.committee_of(0, NAMES)
    )
    for name in ("v1", "v2", "v3", "v4"):
        world.forgeries[name] = lambda answer: (
            replace(answer, states=(stale,)) if isinstance(answer, StateProof) else answer
        )
    world.poll()
    assert world.observer.height == 5
    assert len(world.caught()) == 4
    world.forgeries.clear()
    world.poll()
    assert world.observer.height == 10


def test_rule_29_observer_ignores_an_unproven_committee_without_blaming_the_sender() -> None:
    world = World()
    world.grow(5, ("v1", "v2", "v3", "v4"))
    world.grow(5)
    for name in NAMES:  # the proof of the change is left out
        world.forgeries[name] = lambda answer: (
            replace(answer, states=answer.states[-1:]) if isinstance(answer, StateProof) else answer
        )
    world.poll(2)
    assert world.observer.height == 0
    assert not world.caught()


def test_rule_29_observer_rejects_a_checkpoint_with_less_than_a_quorum() -> None:
    world = World()
    world.grow()

    def few(answer: Message) -> Message:
        if isinstance(answer, StateProof):
            last = answer.states[-1]
            return replace(answer, states=(replace(last, proof=last.proof[:2]),))
        return answer

    world.forgeries = dict.fromkeys(NAMES, few)
    world.poll()
    assert world.observer.height == 0
    assert len(world.caught()) == 4


# Silence, gaps, limits


def test_rule_29_observer_progresses_with_only_one_responsive_validator() -> None:
    world = World()
    world.grow()
    world.down = {"v0", "v1", "v2"}
    world.poll()
    assert world.steps == [(5, 5, 0)]
    assert world.receipts == world.expected(ACCOUNT)


def test_rule_29_observer_retries_at_the_next_poll_if_no_validator_answers() -> None:
    world = World()
    world.grow()
    world.down = set(NAMES)
    world.poll()
    assert [name for name, _ in world.asked] == ["v1", "v2", "v3", "v0"]
    assert world.observer.phase is Phase.RESTING
    world.down.clear()
    world.poll()
    assert world.observer.height == 5


def test_rule_29_observer_fetches_the_rest_of_a_truncated_header_range() -> None:
    world = World()
    world.grow()

    def half(answer: Headers) -> Message:
        return replace(answer, headers=answer.headers[2:])

    world.forgeries["v1"] = only(Headers, half)
    world.poll()
    assert not world.caught()
    assert world.steps == [(5, 5, 0)]
    assert world.receipts == world.expected(ACCOUNT)


def test_rule_29_observer_reports_pruned_blocks_as_skipped() -> None:
    world = World()
    world.grow()
    world.poll()
    world.grow(10)
    world.blocks[:10] = []
    for name in world.servers:
        server = world.servers[name]
        server._blocks = lambda first, last: [  # type: ignore[misc]
            block for block in world.blocks if first <= block.header.height <= last
        ]
    world.poll()
    assert world.steps == [(5, 5, 0), (15, 5, 5)]
    assert [r.height for r in world.receipts] == [1, 2, 3, 4, 5, 11, 12, 13, 14, 15]
    assert world.balances[15, ACCOUNT, "PKR"] == world.desk.ledger.balance(ACCOUNT, "PKR")
    assert not world.caught()


@pytest.mark.parametrize(("declining", "steps"), [(1, []), (2, [(10, 5, 5)])])
def test_rule_29_observer_skips_pruned_receipts_once_f_plus_1_validators_lack_them(
    declining: int, steps: list[tuple[int, int, int]]
) -> None:
    world = World()
    world.grow(10)

    def pruned(answer: ReceiptProof) -> Message:
        if answer.first > 5:
            return answer
        return replace(answer, receipts=(), through=answer.first - 1)

    world.forgeries = dict.fromkeys(NAMES[:declining], only(ReceiptProof, pruned))
    world.down = set(NAMES[declining:])
    world.poll()
    assert world.steps == steps
    assert not world.caught()


def test_rule_29_observer_verifies_receipts_even_if_balances_are_pruned() -> None:
    world = World()
    world.grow()
    for server in world.servers.values():
        server._trees.clear()
    world.poll()
    assert world.balances == {}
    assert world.receipts == world.expected(ACCOUNT)
    assert not world.caught()


@pytest.mark.slow
def test_rule_32_proof_server_answers_only_observers_within_rate_and_size_limits() -> None:
    world = World()
    world.grow(proof_server.MAX_HEADERS + 6)
    server = proof_server.ProofServer(
        "v0", world.chain, ("auditor",), 1000, lambda a, b: world.blocks[a - 1 : b]
    )
    question = FetchHeaders(world.chain, 0, "auditor", 1, 70)
    answer = server.answer(question, 0, 0)
    assert isinstance(answer, Headers)
    assert len(answer.headers) == proof_server.MAX_HEADERS
    assert server.answer(question, 0, 999) is None
    assert server.answer(question, 0, 1000) is not None
    assert server.answer(replace(question, sender="stranger"), 0, 0) is None
    assert server.answer(replace(question, chain=b"c" * 32), 0, 0) is None
    long = FetchBalance(world.chain, 0, "auditor", 5, "a" * 257, "PKR")
    assert server.answer(long, 0, 5000) is None
    given = [
        server.answer(replace(question, last=last), 0, 9000)
        for last in range(1, 2 * proof_server.QUESTIONS_PER_INTERVAL)
    ]
    assert sum(one is not None for one in given) == proof_server.QUESTIONS_PER_INTERVAL


# Trusted checkpoints


@pytest.mark.parametrize(("age_us", "goes_on"), [(60_000_000, True), (60_000_001, False)])
def test_rule_29_a_trusted_checkpoint_that_is_too_old_is_refused(
    age_us: int, goes_on: bool
) -> None:
    world = World(max_age_us=60_000_000)
    world.grow()
    world.poll()
    observer, now_us = world.observer, world.blocks[-1].header.time_us + age_us
    effects = observer.handle(Boot(now_us))
    assert (observer.phase is Phase.RESTING) == goes_on
    assert bool(observer.stopped) != goes_on
    assert [e.event for e in effects if isinstance(e, Milestone)] == (
        [] if goes_on else ["observer-stopped"]
    )
    later = observer.handle(TimerFired(now_us, ("poll",)))
    assert bool(later) == goes_on


def test_rule_29_observer_stops_when_its_last_checkpoint_becomes_too_old() -> None:
    world = World(max_age_us=3_600_000_000)
    world.grow()
    world.poll()
    assert world.observer.height == 5
    world.grow()
    world.now_us += 3_700_000_000
    world.down = set(NAMES)
    world.poll()
    assert "too old" in world.observer.stopped


def test_rule_29_observer_stops_on_two_conflicting_certified_histories() -> None:
    """This takes more than f Byzantine validators."""
    world = World()
    world.grow()
    world.poll()
    twin = World()
    twin.transfer("dealer-2", "exchange-a", 77)
    twin.grow(9)
    twin.observer = world.observer
    twin.now_us = world.now_us
    twin.poll()
    assert twin.observer.phase is Phase.STOPPED
    assert "two histories" in twin.observer.stopped
    assert twin.steps == []


# Arbitrary input


@cache
def grown() -> World:
    world = World()
    world.grow()
    return world


@pytest.mark.slow
@settings(max_examples=sized(100, 300), deadline=None)
@given(st.data())
def test_rule_29_arbitrary_responses_neither_crash_nor_advance_the_observer(
    data: st.DataObject,
) -> None:
    """At each step of a round any message at all, in the name of the one that was asked."""
    world = grown()
    world.now_us += 1_000_000  # or validators would refuse the same questions
    observer = world.new_observer((ACCOUNT,))
    effects = observer.handle(TimerFired(0, ("poll",)))
    for _ in range(data.draw(st.integers(0, 3))):
        sends = [e for e in effects if isinstance(e, Send)]
        if not sends:
            break
        world.now_us += 10
        answer = world.answer(sends[0].to, sends[0].message)
        assert answer is not None
        effects = observer.handle(Receive(1, signed(answer, world.keys[sends[0].to])))
    kind = data.draw(st.sampled_from([StateProof, Headers, ReceiptProof, BalanceProof]))
    rubbish = replace(data.draw(BY_TYPE[kind]), chain=world.chain, epoch=0, sender=observer._asked)
    if data.draw(st.booleans()) and observer._asked:
        rubbish = signed(rubbish, world.keys[observer._asked])
    told = observer.handle(Receive(2, rubbish))
    assert observer.height == 0
    assert all(type(effect).__name__ != "BlocksProven" for effect in told)


def names(asked: list[tuple[NodeId, Message]]) -> list[NodeId]:
    return [name for name, _ in asked]


def test_rule_29_observer_polls_the_validators_in_rotation() -> None:
    world = World(())
    world.grow()
    world.poll()
    before = len(world.asked)
    world.poll(5)
    assert names(world.asked[before:]) == ["v2", "v3", "v0", "v1", "v2"]
