"""Rule 29: a light observer detects false responses and asks another validator."""

from collections.abc import Callable
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from consensus.effects import Milestone, Send
from consensus.encoding import encode
from consensus.events import Receive, TimerFired
from consensus.messages import (
    BalanceProof,
    FetchBalance,
    Headers,
    Message,
    ReceiptProof,
    StateProof,
    signed,
)
from nodes.block import Header
from nodes.byzantine import Attacker, Options
from nodes.byzantine.behaviours.false_proofs import FalseProofs
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Balance
from nodes.light_proofs import evidence_of
from nodes.observer import Phase
from scenarios.support.rng import Stream
from tests.unit.nodes.observer_bench import ACCOUNT, NAMES, OTHER, World, changed, only


def first_header(answer: Headers) -> Message:
    """Alter only the first header."""
    forged = changed(answer.headers[0], Header, receipts_root=b"x" * 32)
    return replace(answer, headers=(forged, *answer.headers[1:]))


def last_header(answer: Headers) -> Message:
    forged = changed(answer.headers[-1], Header, state_root=b"x" * 32)
    return replace(answer, headers=(*answer.headers[:-1], forged))


def forked_chain(answer: Headers) -> Message:
    """A consistent hash chain that does not end at the certified header."""
    headers: list[bytes] = []
    parent = None
    for data in answer.headers:
        header = msgspec.msgpack.decode(data, type=Header)
        header = replace(header, parent=parent or header.parent, transactions_root=b"x" * 32)
        parent = header.hash
        headers.append(encode(header))
    return replace(answer, headers=tuple(headers))


def no_newest(answer: Headers) -> Message:
    return replace(answer, headers=answer.headers[:-1])


def too_many(answer: Headers) -> Message:
    return replace(answer, headers=(answer.headers[0],) * 2 + answer.headers[1:])


def rubbish_header(answer: Headers) -> Message:
    return replace(answer, headers=(*answer.headers[:-1], b"\xc1"))


def other_code(answer: ReceiptProof) -> Message:
    first = answer.receipts[0]
    forged = replace(first, receipt=changed(first.receipt, Receipt, code="E_FROZEN"))
    return replace(answer, receipts=(forged, *answer.receipts[1:]))


def other_request(answer: ReceiptProof) -> Message:
    """A genuine receipt paired with the request of another block."""
    first, second = answer.receipts[:2]
    forged = replace(first, request=second.request)
    return replace(answer, receipts=(forged, *answer.receipts[1:]))


def no_request(answer: ReceiptProof) -> Message:
    forged = replace(answer.receipts[0], request=None)
    return replace(answer, receipts=(forged, *answer.receipts[1:]))


def other_block(answer: ReceiptProof) -> Message:
    forged = replace(answer.receipts[0], height=2)
    return replace(answer, receipts=(forged, *answer.receipts[1:]))


def duplicate_receipt(answer: ReceiptProof) -> Message:
    return replace(answer, receipts=(answer.receipts[0], *answer.receipts))


def beyond_the_range(answer: ReceiptProof) -> Message:
    return replace(answer, through=answer.through - 1)


def richer(answer: BalanceProof) -> Message:
    return replace(answer, value=changed(answer.value, Balance, free=10**15))


def not_there(answer: BalanceProof) -> Message:
    return replace(answer, value=b"", neighbour=("0" * 64, b"n" * 32))


def broken_path(answer: BalanceProof) -> Message:
    return replace(answer, levels=answer.levels[1:])


FORGERIES = [
    first_header,
    last_header,
    forked_chain,
    no_newest,
    too_many,
    rubbish_header,
    other_code,
    other_request,
    no_request,
    other_block,
    duplicate_receipt,
    beyond_the_range,
    richer,
    not_there,
    broken_path,
]


@pytest.mark.parametrize("forge", FORGERIES, ids=lambda forge: forge.__name__)
def test_rule_29_observer_blames_the_sender_of_a_false_proof_and_asks_another(
    forge: Callable[[Any], Message],
) -> None:
    world = World()
    world.grow()
    kind = forge.__annotations__["answer"]
    world.forgeries["v1"] = only(kind, forge)  # the first that is asked
    world.poll()
    assert len(world.caught()) == 1
    assert world.caught()[0].startswith("v1 sent ")
    assert world.observer.roster.byzantine == {"v1"}
    assert world.steps == [(5, 5, 0)]
    assert world.receipts == world.expected(ACCOUNT)
    world.grow()
    before = len(world.asked)
    world.poll(3)
    assert "v1" not in {name for name, _ in world.asked[before:]}


def test_rule_29_observer_rejects_the_balance_proof_of_another_account() -> None:
    world = World()
    world.grow()

    def of_another(answer: BalanceProof) -> Message | None:
        head = (world.chain, 0, "auditor")
        question = FetchBalance(*head, answer.sequence, OTHER, answer.asset)
        forged = world.answer("v1", question)
        assert isinstance(forged, BalanceProof)
        return replace(forged, account=ACCOUNT)

    world.forgeries["v1"] = only(BalanceProof, of_another)  # type: ignore[arg-type]
    world.poll()
    assert world.caught() == [f"v1 sent a balance of {ACCOUNT} that the state root doesn't hold"]
    assert world.balances[5, ACCOUNT, "PKR"] == world.desk.ledger.balance(ACCOUNT, "PKR")


def test_rule_29_observer_rejects_receipts_of_another_account() -> None:
    world = World(("dealer-2/main",))
    world.grow()

    def of_another(answer: ReceiptProof) -> Message:
        return replace(answer, receipts=evidence_of(world.blocks[0], ACCOUNT))

    world.forgeries["v1"] = only(ReceiptProof, of_another)
    world.poll()
    assert world.caught() == ["v1 sent a receipt that doesn't concern dealer-2/main"]
    assert world.receipts == []


def test_rule_29_observer_detects_omitted_receipts_from_the_balances() -> None:
    world = World()
    world.grow()
    world.poll()
    world.grow()

    def half(answer: ReceiptProof) -> Message:
        return replace(answer, receipts=answer.receipts[::2])

    world.forgeries = {name: only(ReceiptProof, half) for name in ("v2", "v3")}
    world.poll()
    what = f"not all receipts of {ACCOUNT}: what they moved isn't what it has now"
    assert world.caught() == [f"v2 sent {what}", f"v3 sent {what}"]
    assert world.receipts == world.expected(ACCOUNT)


def test_rule_29_observer_accepts_no_false_proof_and_recovers_when_responses_are_honest() -> None:
    world = World()
    world.grow()
    world.forgeries = {name: only(BalanceProof, richer) for name in NAMES}
    world.poll(3)
    assert world.balances == {}
    world.forgeries = {name: only(Headers, last_header) for name in NAMES}
    world.grow()
    world.poll(3)
    assert world.observer.height == 5
    world.forgeries.clear()
    world.poll()
    assert world.observer.height == 10
    assert world.receipts == world.expected(ACCOUNT)


def test_rule_29_observer_ignores_a_false_response_without_a_valid_signature() -> None:
    world = World()
    world.grow()
    observer = world.observer
    ask = observer.handle(TimerFired(0, ("poll",)))
    question = next(e.message for e in ask if isinstance(e, Send))
    true = world.answer("v1", question)
    assert isinstance(true, StateProof)
    last = true.states[-1]
    false = replace(true, states=(replace(last, state=replace(last.state, header_hash=b"f" * 32)),))
    for forged in (false, signed(false, world.keys["v2"])):
        effects = observer.handle(Receive(1, forged))
        assert not [e for e in effects if isinstance(e, Send | Milestone)]
        assert observer.phase is Phase.COMMITTEES
    # A validator that was not asked is ignored too.
    stranger = signed(replace(false, sender="v2"), world.keys["v2"])
    assert not observer.handle(Receive(1, stranger))
    # A valid proof needs no signature.
    observer.handle(Receive(2, true))
    assert observer.phase is Phase.HEADERS
    assert observer.roster.byzantine == set()


def test_rule_29_observer_ignores_an_unsigned_partial_list_of_receipts() -> None:
    """Else a forger could have it blame an honest validator for what wasn't in its answer."""
    world = World()
    world.grow()
    world.poll()
    world.grow()
    observer = world.observer
    effects = observer.handle(TimerFired(world.now_us, ("poll",)))
    while True:
        (send,) = [e for e in effects if isinstance(e, Send)]
        world.now_us += 10
        answer = world.answer(send.to, send.message)
        assert answer is not None
        if isinstance(answer, ReceiptProof):
            break
        effects = observer.handle(Receive(world.now_us, signed(answer, world.keys[send.to])))
    # The forgery claims that the first block has no receipts.
    forged = replace(answer, receipts=(), through=answer.first)
    for effect in observer.handle(Receive(world.now_us, forged)):
        if isinstance(effect, Send):
            more = world.answer(effect.to, effect.message)
            assert more is not None
            observer.handle(Receive(world.now_us, signed(more, world.keys[effect.to])))
    observer.handle(Receive(world.now_us, signed(answer, world.keys[send.to])))
    assert (observer.height, observer.roster.byzantine) == (10, set())


def test_rule_29_observer_rejects_more_headers_than_it_requested() -> None:
    world = World()
    world.grow()
    world.poll()
    world.grow()
    world.forgeries["v2"] = lambda answer: (
        replace(answer, headers=tuple(encode(block.header) for block in world.blocks))
        if isinstance(answer, Headers)
        else answer
    )
    world.poll()
    assert world.caught() == ["v2 sent more headers than were asked for"]
    assert world.steps == [(5, 5, 0), (10, 5, 0)]


def test_rule_32_observer_blames_the_sender_of_a_proof_with_more_votes_than_members() -> None:
    world = World()
    true = world.grow()
    padded = replace(true, proof=true.proof * 2)
    world.forgeries["v1"] = only(StateProof, lambda answer: replace(answer, states=(padded,)))
    world.poll()
    assert (world.observer.height, world.observer.roster.byzantine) == (5, {"v1"})


def test_rule_29_validator_that_completes_anothers_false_list_of_receipts_is_not_blamed() -> None:
    world = World()
    world.grow()
    world.poll()
    world.grow()

    def omit_a_block_and_fall_silent(answer: ReceiptProof) -> Message:
        world.down.add("v2")
        return replace(answer, receipts=(), through=answer.first)

    world.forgeries["v2"] = only(ReceiptProof, omit_a_block_and_fall_silent)
    world.poll()
    assert (world.down, world.caught()) == ({"v2"}, [])
    assert world.receipts == world.expected(ACCOUNT)


def test_rule_29_observer_asks_the_next_non_member_if_one_shows_no_later_state() -> None:
    world = World(directory=("v4", "v5"))
    world.grow(names=("v2", "v3", "v4", "v5"))
    world.down.update(NAMES)
    world.forgeries["v4"] = only(StateProof, lambda answer: replace(answer, states=()))
    world.poll()
    assert world.observer.committee.epoch == 1


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("kind", [Headers, ReceiptProof])
def test_rule_29_observer_catches_the_false_proofs_behaviour(
    kind: type[Message], seed: int
) -> None:
    world = World()
    world.grow()
    world.poll()
    world.grow()
    attacker = Attacker(
        id="v2",
        chain=world.chain,
        committee=world.committee,
        signer=world.keys["v2"],
        draws=Stream(seed, "draws"),
        options=Options(chance_ppm=1_000_000),
    )
    world.forgeries["v2"] = only(
        kind, lambda true: FalseProofs(attacker).rewrite("auditor", true)[0]
    )
    world.poll()
    assert world.observer.roster.byzantine == {"v2"}
    assert world.receipts == world.expected(ACCOUNT)
