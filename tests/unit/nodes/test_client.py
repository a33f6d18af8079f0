"""The client: numbers, window, retransmission with back-off, and f+1 equal verified replies."""

from typing import Any

import msgspec
import pytest

from consensus.checkpoint_state import CheckpointState
from consensus.effects import Broadcast, CancelTimer, Compute, Effect, Persist, Send, SetTimer
from consensus.events import Boot, TimerFired
from consensus.messages import (
    CertifiedState,
    Checkpoint,
    Commit,
    CoSignature,
    FetchProof,
    Request,
    StateProof,
    signed,
)
from consensus.protocol import Parameters
from consensus.settings import EpochSettings
from consensus.types import Member
from nodes.client import LATER_REPLIES, Client
from nodes.client_log import Opened
from nodes.client_retries import MAX_DOUBLINGS, RETRANSMIT
from nodes.effects import RequestFinal, RequestSigned
from tests.unit.nodes.client_bench import RETRY_US, Bench, next_committee, only


def test_a_submission_is_signed_announced_and_sent_to_the_primary() -> None:
    bench = Bench()
    compute, stored, announced, send, timer = bench.submit()
    assert compute == Compute(signatures=1)
    assert isinstance(send, Send)
    assert send.to == "v0"
    request = send.message
    assert isinstance(request, Request)
    assert stored == Persist("log", Opened(request, 0))  # before it is sent
    assert announced == RequestSigned(request)
    assert timer == SetTimer(RETRANSMIT, RETRY_US)
    assert (request.sender, request.number, request.epoch) == ("sbp", 1, 0)
    assert bench.spec.verifier.verify(
        bench.own.public_key, request.signing_bytes, request.signature
    )


def test_cosigners_sign_the_same_payload_and_unknown_ones_are_left_out() -> None:
    effects = (bench := Bench()).submit(0, "mof", "stranger")
    (announced,) = only(effects, RequestSigned)
    request = announced.request
    signature = bench.other.sign(request.signing_bytes)
    assert request.cosignatures == (CoSignature("mof", bench.other.public_key, signature),)
    assert only(effects, Compute) == [Compute(signatures=2)]


@pytest.mark.parametrize(("n", "weak"), [(1, 1), (4, 2), (6, 2), (7, 3), (10, 4)])
def test_rule_31_f_plus_one_equal_replies_make_a_request_final_once(n: int, weak: int) -> None:
    bench = Bench(n)
    (announced,) = only(bench.submit(), RequestSigned)
    effects = bench.receive(*(bench.reply(name) for name in bench.names))
    digest = announced.request.digest
    assert only(effects, RequestFinal) == [RequestFinal("sbp.desk", 1, b"ok", digest)]
    assert only(effects, Compute) == [Compute(verifications=1)] * weak  # late ones cost nothing
    assert only(effects, CancelTimer) == [CancelTimer(RETRANSMIT)]
    assert bench.client.outstanding == 0


def _junk(bench: Bench) -> list[Any]:
    return [
        bench.reply("v0"),  # the one that counts
        bench.reply("v0"),  # the same again
        bench.reply("v0", result=b"other"),  # a second word from the same validator
        bench.reply("v1", by="v0"),  # forged
        bench.reply("v1", result=b"different"),  # conflicting
        bench.reply("v2", number=2),  # to nothing that was asked
        bench.reply("v2", client="mof"),
        bench.reply("v2", chain=b"\x02" * 32),
        bench.reply("v2", epoch=1),
        msgspec.structs.replace(bench.reply("v2"), signature=b""),
        msgspec.structs.replace(bench.reply("v2"), sender="stranger"),
        Commit(bench.chain, 0, "v2", 0, 1, b"d" * 32),
    ]


def test_rule_31_junk_replies_are_not_counted() -> None:
    bench = Bench()
    bench.submit()
    assert only(bench.receive(*_junk(bench)), RequestFinal) == []
    assert bench.client.outstanding == 1
    assert "holds 2" in bench.client.waits_for()
    # v1's first reply counts (rule 32), so only v2 can complete the pair with v0.
    assert only(bench.receive(bench.reply("v1")), RequestFinal) == []
    assert len(only(bench.receive(bench.reply("v2")), RequestFinal)) == 1


def test_rule_32_client_counts_only_each_validators_first_reply() -> None:
    bench = Bench()
    bench.submit()
    first, second = bench.reply("v0"), bench.reply("v0", result=b"other")
    assert only(bench.receive(first, second), RequestFinal) == []
    assert only(bench.receive(bench.reply("v1", result=b"other")), RequestFinal) == []
    assert len(only(bench.receive(bench.reply("v2")), RequestFinal)) == 1


def test_rule_31_f_false_replies_neither_become_final_nor_block_the_true_result() -> None:
    bench = Bench(7)
    bench.submit()
    forgeries = [bench.reply(name, result=b"lie") for name in ("v0", "v1")]
    truth = [bench.reply(name) for name in ("v2", "v3", "v4")]
    finals = only(bench.receive(*forgeries, *truth), RequestFinal)
    assert [final.result for final in finals] == [b"ok"]


def test_rule_21_retransmission_goes_to_all_and_backs_off() -> None:
    bench = Bench()
    (send,) = only(bench.submit(), Send)
    now_us, waits = 0, [RETRY_US]
    for _ in range(MAX_DOUBLINGS + 2):
        now_us += waits[-1]
        broadcast, timer = bench.client.handle(TimerFired(now_us, RETRANSMIT))
        assert broadcast == Broadcast(bench.names, send.message)  # byte for byte the same
        assert isinstance(timer, SetTimer)
        waits.append(timer.delay_us)
    longest = RETRY_US << MAX_DOUBLINGS
    assert waits == [*(RETRY_US << step for step in range(MAX_DOUBLINGS + 1)), longest, longest]


def test_rule_21_client_retransmits_only_overdue_requests() -> None:
    bench = Bench()
    bench.submit(0)
    bench.submit(400_000)
    effects = bench.client.handle(TimerFired(RETRY_US, RETRANSMIT))
    assert [effect.message.number for effect in only(effects, Broadcast)] == [1]
    assert only(effects, SetTimer) == [SetTimer(RETRANSMIT, 400_000)]


def test_a_new_request_does_not_wait_for_an_old_ones_back_off() -> None:
    bench = Bench()
    bench.submit(0)
    bench.client.handle(TimerFired(RETRY_US, RETRANSMIT))  # the next one in 2 intervals
    assert only(bench.submit(RETRY_US + 1), SetTimer) == [SetTimer(RETRANSMIT, RETRY_US)]


def test_rule_30_window_limits_the_range_of_open_request_numbers_and_not_their_count() -> None:
    bench = Bench(window=3)
    sent = [only(bench.submit(), RequestSigned) for _ in range(5)]
    assert [len(announced) for announced in sent] == [1, 1, 1, 0, 0]
    assert bench.client.outstanding == 5
    effects = bench.receive(bench.reply("v0", number=2), bench.reply("v1", number=2))
    assert only(effects, RequestSigned) == []  # number 4 would push 1 out of the window
    effects = bench.receive(bench.reply("v0"), bench.reply("v1"))
    assert [done.request.number for done in only(effects, RequestSigned)] == [4, 5]
    assert bench.client.outstanding == 3


def test_the_next_request_goes_to_the_primary_of_a_view_that_an_honest_validator_reported() -> None:
    bench = Bench()
    bench.submit()
    bench.receive(bench.reply("v2", view=1_000_003), bench.reply("v1", view=5))
    assert only(bench.submit(), Send)[0].to == "v1"  # 5 mod 4
    second = [bench.reply(name, number=2, view=0) for name in ("v2", "v3")]
    bench.receive(*second)
    assert only(bench.submit(), Send)[0].to == "v1"  # an old view lowers nothing


def test_idle_client_ignores_boot_and_timer_events() -> None:
    bench = Bench()
    assert bench.client.handle(Boot(0)) == []
    assert bench.client.handle(TimerFired(5, ("request",))) == []
    assert bench.client.handle(TimerFired(5, RETRANSMIT)) == []
    assert bench.client.id == "sbp.desk"
    assert bench.client.waits_for() == "nothing"


def test_rule_29_a_client_follows_the_committee_and_loses_no_reply() -> None:
    bench = Bench()
    bench.submit()
    proof = next_committee(bench)
    asked = only(bench.receive(bench.reply("v1", epoch=1), bench.reply("v4", epoch=1)), Send)
    assert [send.to for send in asked] == ["v1", "v4"]
    assert all(isinstance(send.message, FetchProof) for send in asked)
    assert asked[0].message.reply_to == "sbp.desk"
    assert bench.client.outstanding == 1
    effects = bench.receive(proof)
    assert len(only(effects, RequestFinal)) == 1
    assert bench.client.outstanding == 0


@pytest.mark.parametrize("by", [("v0", "v1"), ("v0", "v1", "v1"), ("v0", "v1", "v4")])
def test_rule_29_client_rejects_a_committee_without_a_quorum_proof(by: tuple[str, ...]) -> None:
    bench = Bench()
    bench.submit()
    next_committee(bench)
    bench.receive(next_committee(bench, by))
    assert not only(bench.receive(*(bench.reply(n, epoch=1) for n in ("v1", "v4"))), RequestFinal)
    assert bench.client.outstanding == 1


def test_rule_29_client_ignores_replies_of_the_previous_epoch() -> None:
    bench = Bench()
    bench.submit()
    bench.receive(next_committee(bench))
    assert not only(bench.receive(bench.reply("v1"), bench.reply("v2")), RequestFinal)
    done = bench.receive(bench.reply("v1", epoch=1), bench.reply("v2", epoch=1))
    assert len(only(done, RequestFinal)) == 1


def test_rule_29_an_announcement_of_settings_that_overtakes_replies_loses_none() -> None:
    bench = Bench()
    bench.submit()
    members, settings = bench.client.committee.members, EpochSettings(request_timeout_us=7)
    state = CheckpointState(6, b"h" * 32, b"r" * 32, 1, members, settings=settings)
    votes = tuple(
        signed(Checkpoint(bench.chain, 0, name, 6, state.digest), bench.signers[name])
        for name in ("v0", "v1", "v2")
    )
    proof = StateProof(bench.chain, 1, "v1", (CertifiedState(state, votes),))
    effects = bench.receive(bench.reply("v1", view=2), proof, bench.reply("v2", view=2))
    assert len(only(effects, RequestFinal)) == 1
    # The views of the old epoch say nothing about the new one's leader.
    effects = bench.submit(20)
    assert [send.to for send in only(effects, Send)] == ["v0"]
    assert only(effects, SetTimer) == [SetTimer(RETRANSMIT, 7)]


def test_rule_32_replies_from_an_unknown_epoch_trigger_one_proof_request_per_sender() -> None:
    bench = Bench()
    bench.submit()
    first = bench.receive(bench.reply("v1", epoch=1))
    assert len(only(first, Send)) == 1
    assert not bench.receive(*[bench.reply("v1", epoch=n) for n in range(1, 50)])


def questions(effects: list[Effect]) -> list[FetchProof]:
    sent = [e.message for e in effects if isinstance(e, Send | Broadcast)]
    return [message for message in sent if isinstance(message, FetchProof)]


def test_rule_29_client_repeats_a_lost_request_for_the_committee_proof() -> None:
    bench = Bench()
    bench.submit()
    proof = next_committee(bench)
    replies = [bench.reply(name, epoch=1) for name in ("v1", "v2", "v3", "v4")]
    assert len(questions(bench.receive(*replies))) == 4  # all of them lost
    assert len(questions(bench.client.handle(TimerFired(RETRY_US, RETRANSMIT)))) == 1
    assert len(only(bench.receive(proof), RequestFinal)) == 1


def test_rule_29_client_many_epochs_behind_fetches_proofs_until_caught_up() -> None:
    bench = Bench()
    bench.submit()
    members = tuple(Member(name, bench.signers[name].public_key) for name in bench.names)
    states = []
    for epoch in range(70):
        state = CheckpointState(6 * (epoch + 1), b"h" * 32, b"r" * 32, epoch + 1, members)
        votes = tuple(
            signed(
                Checkpoint(bench.chain, epoch, n, state.sequence, state.digest), bench.signers[n]
            )
            for n in bench.names[:3]
        )
        states.append(CertifiedState(state, votes))

    def answered(epoch: int) -> list[Effect]:
        part = tuple(states[epoch : epoch + 64])
        return bench.receive(signed(StateProof(bench.chain, 70, "v1", part), bench.signers["v1"]))

    (first, *_) = questions(bench.receive(*(bench.reply(n, epoch=70) for n in bench.names)))
    assert not only(answered(first.epoch), RequestFinal)
    (again,) = questions(bench.client.handle(TimerFired(RETRY_US, RETRANSMIT)))
    assert again.epoch == 64
    assert len(only(answered(again.epoch), RequestFinal)) == 1


def test_rule_32_replies_from_invented_senders_do_not_suppress_proof_requests() -> None:
    bench = Bench()
    bench.submit()
    next_committee(bench)
    adversary = bench.reply("v0", epoch=9)
    names = (msgspec.structs.replace(adversary, sender=f"x{n}") for n in range(LATER_REPLIES))
    bench.receive(*names)
    assert questions(bench.client.handle(TimerFired(RETRY_US, RETRANSMIT)))


def retransmitted(bench: Bench, now_us: int) -> list[int]:
    effects = bench.client.handle(TimerFired(now_us, RETRANSMIT))
    return [effect.message.number for effect in only(effects, Broadcast)]


def finish(bench: Bench, number: int, now_us: int, view: int = 0) -> list[tuple[str, int]]:
    """Give a request its result; return the (receiver, number) of the requests sent then."""
    replies = (bench.reply(name, number=number, view=view) for name in ("v1", "v2"))
    return [(it.to, it.message.number) for it in only(bench.receive(*replies, now_us=now_us), Send)]


def test_rule_21_while_results_arrive_only_overtaken_requests_are_retransmitted() -> None:
    bench = Bench()
    for _ in range(4):
        bench.submit()
    finish(bench, 2, RETRY_US - 1)
    assert retransmitted(bench, RETRY_US) == [1]
    assert retransmitted(bench, RETRY_US * 3 // 2) == [3, 4]


def test_rule_21_retransmissions_are_limited_and_the_rest_follow_the_first_result() -> None:
    bench = Bench()
    for _ in range(5):
        bench.submit()
    assert retransmitted(bench, RETRY_US) == [1, 2, 3, 4, 5]
    assert retransmitted(bench, 3 * RETRY_US) == [1, 2]
    assert finish(bench, 1, 4 * RETRY_US) == [("v0", 3), ("v0", 4), ("v0", 5)]
    assert finish(bench, 2, 4 * RETRY_US) == []


def test_rule_21_requests_that_only_the_old_primary_has_go_to_the_new_one_at_once() -> None:
    bench = Bench()
    bench.submit(0)
    bench.submit(RETRY_US - 1)
    assert retransmitted(bench, RETRY_US) == [1]
    assert finish(bench, 1, RETRY_US + 1, view=1) == [("v1", 2)]


def test_rule_21_retransmission_slows_to_the_view_change_timeout_in_a_long_outage() -> None:
    bench = Bench()
    parameters = Parameters(request_timeout_us=RETRY_US, view_change_timeout_us=10 * RETRY_US)
    spec = msgspec.structs.replace(bench.spec, parameters=parameters)
    bench.client = Client("sbp.desk", "sbp", spec, bench.own, {})
    bench.submit()
    timers = (TimerFired(at * RETRY_US, RETRANSMIT) for at in (33, 129, 1000))
    waits = [only(bench.client.handle(timer), SetTimer)[0].delay_us for timer in timers]
    assert waits == [2 * RETRY_US, 4 * RETRY_US, 10 * RETRY_US]


def test_rule_21_the_first_result_after_a_long_outage_restores_the_usual_interval() -> None:
    bench = Bench()
    parameters = Parameters(request_timeout_us=RETRY_US, view_change_timeout_us=10 * RETRY_US)
    spec = msgspec.structs.replace(bench.spec, parameters=parameters)
    bench.client = Client("sbp.desk", "sbp", spec, bench.own, {})
    bench.submit()
    bench.submit()
    assert retransmitted(bench, 1000 * RETRY_US) == [1, 2]
    effects = bench.receive(bench.reply("v1"), bench.reply("v2"), now_us=1001 * RETRY_US)
    assert [timer.delay_us for timer in only(effects, SetTimer)] == [2 * RETRY_US]
    assert retransmitted(bench, 1003 * RETRY_US) == [2]


def test_rule_32_client_checks_no_proof_with_more_votes_than_members(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    bench = Bench()
    monkeypatch.setattr(bench.client._configurations, "is_valid", lambda _state: True)
    bench.receive(next_committee(bench, (*bench.names, "v0")))
    assert bench.client.committee.epoch == 0
    bench.receive(next_committee(bench, bench.names))
    assert bench.client.committee.epoch == 1
