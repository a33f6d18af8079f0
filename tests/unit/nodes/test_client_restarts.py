"""Client restarts: no request is lost, and no request number is used twice."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consensus.effects import Broadcast, Compact, Effect, Persist, Send
from consensus.encoding import encode
from consensus.events import Boot, Submit, TimerFired
from consensus.messages import FetchProof, Request
from consensus.parameters import DEFAULT_LIMITS, Limits
from nodes.client import MAX_UNANSWERED
from nodes.client_retries import RETRANSMIT
from nodes.durable import CLIENT_FORMATS
from nodes.effects import RequestFinal, RequestSigned, SubmissionRefused
from nodes.ledger.values.replies import PASSED
from tests.unit.nodes.client_bench import Bench, next_committee, only


class Machine:
    """A restartable client with its durable log."""

    def __init__(self, window: int = 4, limits: Limits = DEFAULT_LIMITS) -> None:
        self.window = window
        self.file: list[bytes] = []
        self.bench = Bench(window=window, limits=limits)
        self.tickets = 0
        self.now_us = 0

    def keep(self, effects: list[Effect]) -> list[Effect]:
        for effect in effects:
            if isinstance(effect, Persist):
                self.file.append(encode(effect.record))
            elif isinstance(effect, Compact):
                self.file = [encode(record) for record in effect.records]
        return effects

    def submit(self) -> list[Effect]:
        self.tickets += 1
        return self.again(self.tickets)

    def again(self, ticket: int) -> list[Effect]:
        event = Submit(self.now_us, b"operation %d" % ticket, (), ticket)
        return self.keep(self.bench.client.handle(event))

    def final(self, number: int, result: bytes = b"ok") -> list[Effect]:
        replies = [self.bench.reply(n, number=number, result=result) for n in ("v1", "v2")]
        return self.keep(self.bench.receive(*replies, now_us=self.now_us))

    def reboot(self) -> list[Effect]:
        self.bench = Bench(window=self.window)
        records = tuple(map(CLIENT_FORMATS["log"].decoder.decode, self.file))
        return self.keep(self.bench.client.handle(Boot(self.now_us, records)))


def test_restarted_client_resends_pending_requests_unchanged_to_all_validators() -> None:
    machine = Machine()
    sent = [only(machine.submit(), Send)[0].message for _ in range(3)]
    machine.final(2)
    effects = machine.reboot()
    assert [e.message for e in only(effects, Broadcast)] == [sent[0], sent[2]]
    assert only(effects, RequestSigned) == [RequestSigned(sent[0], 1), RequestSigned(sent[2], 3)]
    assert only(machine.final(1), RequestFinal)
    (fourth,) = only(machine.submit(), Send)
    assert fourth.message.number == 4


@pytest.mark.slow
@given(st.lists(st.sampled_from(["submit", "final", "reboot"]), max_size=60), st.integers(1, 5))
def test_tickets_and_request_numbers_stay_one_to_one_across_restarts(
    steps: list[str], window: int
) -> None:
    machine = Machine(window)
    signed: dict[int, Request] = {}
    done: list[int] = []

    def note(effects: list[Effect]) -> None:
        for effect in effects:
            if isinstance(effect, RequestSigned):
                assert signed.setdefault(effect.ticket, effect.request) == effect.request
            elif isinstance(effect, RequestFinal):
                done.append(effect.number)

    for step in steps:
        machine.now_us += 1
        opened = sorted(set(signed) - set(done))
        if step == "submit":
            note(machine.submit())
        elif step == "final" and opened:
            note(machine.final(opened[0]))
        elif step == "reboot":
            note(machine.reboot())
            for ticket in range(1, machine.tickets + 1):  # the user's part, see ``User``
                if ticket not in signed:
                    note(machine.again(ticket))
    while opened := sorted(set(signed) - set(done)):
        note(machine.final(opened[0]))
        assert opened[0] in done, "two equal replies did not make the request final"
        assert len(done) <= machine.tickets, "more requests are final than were submitted"
    assert {ticket: request.number for ticket, request in signed.items()} == {
        ticket: ticket for ticket in range(1, machine.tickets + 1)
    }
    assert sorted(done) == sorted(signed)


def test_compacted_client_log_keeps_pending_requests_committee_and_next_number() -> None:
    machine = Machine(limits=Limits(client_rewrite_after=5))
    machine.bench.client.handle(Boot(0))
    proof = next_committee(machine.bench)
    machine.keep(machine.bench.receive(proof))
    for number in range(1, 24):
        machine.submit()
        replies = [machine.bench.reply(n, number=number, epoch=1) for n in ("v1", "v2")]
        machine.keep(machine.bench.receive(*replies))
    (opened,) = only(machine.submit(), RequestSigned)
    assert len(machine.file) < 15
    assert only(machine.reboot(), RequestSigned) == [opened]
    assert machine.bench.client.committee.epoch == 1
    assert only(machine.submit(), Send)[0].message.number == 25


def test_claimed_request_numbers_are_not_reused_after_a_restart() -> None:
    machine = Machine()
    assert [machine.bench.client.claim_number() for _ in range(3)] == [1, 2, 3]
    machine.keep(machine.bench.client.handle(TimerFired(1, RETRANSMIT)))
    machine.reboot()
    assert machine.bench.client.claim_number() == 4


@pytest.mark.parametrize("kept", [0, 1, 2])
def test_client_that_lost_its_log_takes_the_next_number_from_the_clock(kept: int) -> None:
    """A reused number would get the cached reply of another operation."""
    machine = Machine()
    for number in (1, 2, 3, 4, 5):
        machine.submit()
        machine.final(number)
    del machine.file[2 * kept :]
    machine.now_us = 7_000_000
    machine.reboot()
    assert only(machine.submit(), Send)[0].message.number == 7_000_000
    assert only(machine.submit(), Send)[0].message.number == 7_000_001


def test_reply_that_the_request_window_has_passed_fails_the_request_and_skips_numbers() -> None:
    machine = Machine(window=2)
    for _ in range(4):
        machine.submit()
    machine.now_us = 9_000_000
    first = machine.final(1, PASSED)
    assert only(first, SubmissionRefused) == [SubmissionRefused(1, 1, "window-passed")]
    assert not only(first, RequestFinal)
    second = machine.final(2, PASSED)
    assert [send.message.number for send in only(second, Send)] == [9_000_000, 9_000_001]
    assert machine.bench.client.outstanding == 2


@pytest.mark.slow
def test_full_client_queue_refuses_a_submission_and_names_its_ticket() -> None:
    machine = Machine(window=1)
    for _ in range(DEFAULT_LIMITS.client_queue + 1):
        machine.submit()
    assert machine.submit() == [SubmissionRefused(DEFAULT_LIMITS.client_queue + 2, 0, "queue-full")]
    assert machine.bench.client.outstanding == DEFAULT_LIMITS.client_queue + 1


def test_client_without_replies_asks_the_whole_directory_for_the_committee() -> None:
    bench = Bench(keepers=("v0", "v1", "v2", "v3", "v4"))
    bench.submit()
    questions: list[Any] = []
    for turn in range(1, MAX_UNANSWERED + 1):
        effects = bench.client.handle(TimerFired(turn * 10_000_000, RETRANSMIT))
        asked = [e for e in only(effects, Broadcast) if isinstance(e.message, FetchProof)]
        questions.append([e.to for e in asked])
    assert questions == [[]] * (MAX_UNANSWERED - 2) + [[("v0", "v1", "v2", "v3", "v4")]] * 2


def test_client_of_a_lone_validator_asks_at_once_and_resends_to_the_new_members() -> None:
    bench = Bench(n=1, keepers=("v0", "v1"))
    bench.submit()
    effects = bench.client.handle(TimerFired(10_000_000, RETRANSMIT))
    asked = [e.to for e in only(effects, Broadcast) if isinstance(e.message, FetchProof)]
    assert asked == [("v0", "v1")]
    bench.signers |= Bench().signers | bench.signers
    proof = next_committee(bench, by=("v0",))
    (resent,) = only(bench.receive(proof, now_us=10_000_001), Broadcast)
    assert (resent.to, resent.message.number) == (("v1", "v2", "v3", "v4"), 1)
    assert not only(bench.receive(proof, now_us=10_000_002), Broadcast)
