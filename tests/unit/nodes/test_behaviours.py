"""Individual Byzantine behaviours: the events and effects that each alters or leaves alone."""

import msgspec
import pytest

from consensus.effects import Broadcast, Effect, Send, SetTimer
from consensus.events import Boot, Event, Receive, TimerFired
from consensus.messages import Batch, Commit, Message, Prepare, PrePrepare, Reply, Request, signed
from consensus.types import Committee, Member
from nodes.byzantine import BEHAVIOURS, Attacker, Byzantine, Options
from nodes.byzantine.behaviours.bad_block_time import BadBlockTime
from nodes.byzantine.behaviours.censor import Censor
from nodes.byzantine.behaviours.delay_proposals import DelayProposals
from nodes.byzantine.behaviours.false_reply import FalseReply
from nodes.byzantine.behaviours.reorder_transactions import ReorderTransactions
from nodes.byzantine.behaviours.wrong_allotment import WrongAllotment
from nodes.byzantine.behaviours.wrong_digest import WrongDigest
from nodes.ledger.governance.validators import ValidatorUpdate
from nodes.ledger.request_execution import Result
from nodes.ledger.transactions import (
    Allotment,
    AuctionAllot,
    AuctionSettle,
    Body,
    Transaction,
    decode,
)
from nodes.ledger.values.bodies import Approval, Approvals
from scenarios.support.keys import Keys
from scenarios.support.rng import PPM, Stream

CHAIN = b"c" * 32
KEYS = Keys(1, "fast")
IDS = ("v0", "v1", "v2", "v3")
COMMITTEE = Committee(0, [Member(id_, KEYS.validator(id_).public_key) for id_ in IDS])
OTHERS = ("v1", "v2", "v3")
SETTLE = AuctionSettle(auction="pib")
ALLOT = AuctionAllot(
    auction="pib",
    allotments=tuple(Allotment(f"dealer-{i}", i, 1_000_000) for i in range(3)),
)


def attacker(**options: object) -> Attacker:
    return Attacker(
        id="v0",
        chain=CHAIN,
        committee=COMMITTEE,
        signer=KEYS.validator("v0"),
        draws=Stream(1, "behaviours"),
        options=Options(**options),  # type: ignore[arg-type]
    )


def request(client: str, number: int, body: Body = SETTLE) -> Request:
    key = KEYS.party(client)
    operation = Transaction(body).encode()  # type: ignore[arg-type]
    return signed(Request(CHAIN, 0, client, number, operation, key.public_key), key)


BATCH = Batch(7_000_000, tuple(request(c, n) for c, n in (("a", 1), ("b", 1), ("a", 2), ("c", 1))))


def proposal(batch: Batch = BATCH, sequence: int = 1) -> PrePrepare:
    plain = PrePrepare(CHAIN, 0, "v0", 0, sequence, batch.digest)
    return signed(plain, KEYS.validator("v0")).with_batch(batch)


def sent(effects: list[Effect], to: str) -> list[Message]:
    return [e.message for e in effects if isinstance(e, Send) and e.to == to]


class Honest:
    """A node that answers everything with the same effects, and remembers what it heard."""

    id = "v0"

    def __init__(self, *effects: Effect) -> None:
        self.effects = list(effects)
        self.heard: list[Event] = []

    def handle(self, event: Event) -> list[Effect]:
        self.heard.append(event)
        return list(self.effects)


# Targeting requests


@pytest.mark.parametrize(
    ("options", "dropped"),
    [
        ({"clients": ("a",)}, {"a"}),
        ({"transactions": ("AUCTION_ALLOT",)}, {"b"}),
        ({"clients": ("c",), "transactions": ("AUCTION_ALLOT",)}, {"b", "c"}),
        ({}, {"a"}),
    ],
)
def test_censor_drops_only_the_targeted_requests(
    options: dict[str, object], dropped: set[str]
) -> None:
    """Without options, the target is the first client seen."""
    node = Honest()
    adversary = Byzantine(node, Censor(attacker(**options)))
    for client, body in (("a", SETTLE), ("b", ALLOT), ("c", SETTLE), ("a", SETTLE)):
        adversary.handle(Receive(1, request(client, 1, body)))
    adversary.handle(Receive(1, proposal()))
    passed = [e.message for e in node.heard if isinstance(e, Receive)]
    assert {m.sender for m in passed if isinstance(m, Request)} == {"a", "b", "c"} - dropped
    assert passed[-1] == proposal(), "what others order it votes for"


def test_undecodable_request_is_targeted_by_client_but_not_by_type() -> None:
    key = KEYS.party("a")
    junk = signed(Request(CHAIN, 0, "a", 1, b"\xc1", key.public_key), key)
    assert not Censor(attacker(transactions=("AUCTION_ALLOT",))).is_target(junk)
    assert Censor(attacker(clients=("a",))).is_target(junk)


# Proposals of one's own


def test_reordering_puts_favoured_clients_first_and_reverses_the_rest() -> None:
    def order(**options: object) -> list[tuple[str, int]]:
        batch = ReorderTransactions(attacker(**options)).proposed(BATCH)
        assert batch.time_us == BATCH.time_us
        return [(r.sender, r.number) for r in batch.requests]

    assert order(clients=("b",)) == [("b", 1), ("c", 1), ("a", 2), ("a", 1)]
    assert order() == [("c", 1), ("a", 2), ("b", 1), ("a", 1)]


def test_reordering_primary_sends_all_peers_the_altered_batch_and_adopts_their_decision() -> None:
    honest = Commit(CHAIN, 0, "v0", 0, 1, BATCH.digest)
    node = Honest(Broadcast(OTHERS, proposal()), Broadcast(OTHERS, honest))
    adversary = Byzantine(node, ReorderTransactions(attacker()))
    done = adversary.handle(Boot(1))
    told = [sent(done, id_) for id_ in OTHERS]
    assert told[0] == told[1] == told[2]
    forgery, vote = told[0]
    assert isinstance(forgery, PrePrepare)
    assert isinstance(vote, Commit)
    assert forgery.batch is not None
    assert forgery.digest == forgery.batch.digest == vote.digest != BATCH.digest, (
        "no vote for the other"
    )
    for id_ in OTHERS[:2]:
        plain = Commit(CHAIN, 0, id_, 0, 1, forgery.digest)
        adversary.handle(Receive(2, signed(plain, KEYS.validator(id_))))
    shown = [e.message for e in node.heard if isinstance(e, Receive)]
    assert [m.TYPE for m in shown] == ["commit", "commit", "certified-batch"]
    assert shown[-1].batch == forgery.batch  # type: ignore[attr-defined]


def test_bad_block_time_dates_batches_at_zero_or_in_the_future() -> None:
    past = BadBlockTime(attacker(chance_ppm=PPM)).proposed(BATCH)
    ahead = BadBlockTime(attacker(chance_ppm=0, delay_us=5)).proposed(BATCH)
    far = BadBlockTime(attacker(chance_ppm=0)).proposed(BATCH)
    given = attacker().parameters
    assert (past.time_us, ahead.time_us) == (0, BATCH.time_us + 5)
    assert far.time_us > BATCH.time_us + given.clock_drift_us + 2 * given.request_timeout_us


def test_forged_allotment_is_off_by_one_minor_unit_and_signed_by_the_attacker() -> None:
    true = request("sbp", 1, ALLOT)
    (forged, other) = (
        WrongAllotment(attacker()).proposed(Batch(1, (true, request("a", 1)))).requests
    )
    assert other == request("a", 1)
    found = decode(forged.operation)
    assert found is not None
    assert isinstance(found.body, AuctionAllot)
    moved = [share.amount - 1_000_000 for share in found.body.allotments]
    assert moved == [1, -1, 0]
    assert (forged.sender, forged.number) == ("sbp", 1)
    assert forged.public_key == KEYS.validator("v0").public_key
    verifier = KEYS.scheme.verifier()
    assert verifier.verify(forged.public_key, forged.signing_bytes, forged.signature)


def test_wrong_digest_attack_sends_two_groups_different_batches_under_one_digest() -> None:
    adversary = WrongDigest(attacker(groups=(("v1",), ("v2", "v3"))))
    done = adversary.outbound(1, [Broadcast(OTHERS, proposal())])
    first, second = sent(done, "v1")[0], sent(done, "v2")[0]
    assert isinstance(first, PrePrepare)
    assert isinstance(second, PrePrepare)
    assert (first.digest, first.signature) == (second.digest, second.signature)
    assert first.batch == BATCH != second.batch


def test_wrong_digest_attack_alters_votes_for_proposals_of_other_leaders() -> None:
    theirs = Prepare(CHAIN, 0, "v0", 1, 1, BATCH.digest)
    done = WrongDigest(attacker()).outbound(1, [Send("v2", theirs)])
    (vote,) = sent(done, "v2")
    assert vote.digest != BATCH.digest  # type: ignore[attr-defined]


# Time, and clients


def test_delay_proposals_attack_delays_only_proposals_and_keeps_their_order() -> None:
    adversary = DelayProposals(attacker(delay_us=100))
    vote = Commit(CHAIN, 0, "v0", 0, 1, BATCH.digest)
    node = Honest()
    wrapped = Byzantine(node, adversary)
    node.effects = [Send("v1", proposal()), Send("v1", vote)]
    at_once = wrapped.handle(Receive(1_000, vote))
    assert sent(at_once, "v1") == [vote]
    assert SetTimer(adversary.alarm_key, 100) in at_once
    assert wrapped.timers() == (adversary.alarm_key,)
    node.effects = [Send("v1", proposal(sequence=2))]
    assert sent(wrapped.handle(Receive(1_050, vote)), "v1") == []
    first = wrapped.handle(TimerFired(1_100, adversary.alarm_key))
    assert sent(first, "v1") == [proposal()]
    assert SetTimer(adversary.alarm_key, 50) in first
    assert sent(wrapped.handle(TimerFired(1_150, adversary.alarm_key)), "v1") == [
        proposal(sequence=2)
    ]
    assert wrapped.timers() == ()
    assert not any(isinstance(event, TimerFired) for event in node.heard), "its own alarm"


def test_delayed_proposals_are_lost_at_a_restart() -> None:
    adversary = DelayProposals(attacker(delay_us=100))
    Byzantine(Honest(Send("v1", proposal())), adversary).handle(Receive(1_000, proposal()))
    again = Byzantine(Honest(), adversary)
    assert again.handle(Boot(2_000)) == []
    assert again.timers() == ()


def test_false_reply_is_sent_once_and_replaces_the_real_reply() -> None:
    asked = request("a", 3)
    true = Reply(CHAIN, 0, "v0", 0, "a", 3, b"what became of it")
    other = Reply(CHAIN, 0, "v0", 0, "b", 1, b"of another one")
    node = Honest(Send("a", true), Send("b", other))
    adversary = Byzantine(node, FalseReply(attacker(clients=("a",))))
    done = adversary.handle(Receive(1, asked))
    (forgery,) = sent(done, "a")
    assert isinstance(forgery, Reply)
    assert done[0] == Send("a", forgery)
    assert msgspec.msgpack.decode(forgery.result, type=Result).code == "OK"
    assert forgery.view >= COMMITTEE.n
    assert sent(done, "b") == [other]
    assert sent(adversary.handle(Receive(2, asked)), "a") == []


@pytest.mark.parametrize(
    ("leaver", "approvers", "is_opposed"),
    [("v0", ("v2", "v3"), True), ("v0", ("v2",), False), ("v3", ("v2", "v3"), False)],
)
def test_coalition_keeps_out_only_a_members_removal_that_a_quorum_approves(
    leaver, approvers, is_opposed
):
    signatures = tuple(Approval(party, bytes(32), b"") for party in approvers)
    body = ValidatorUpdate(change="remove", validator=leaver)
    removal = Transaction(body, approvals=Approvals(bytes(16), 1, signatures))
    veto = BEHAVIOURS["veto"](attacker(members=("v0",), transactions=("FREEZE",)))
    assert veto.opposes(Request(CHAIN, 0, "v1", 1, removal.encode(), b"")) == is_opposed
