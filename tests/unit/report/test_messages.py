"""Sampling messages for the diagram, and formatting their content."""

from collections import Counter

import pytest

from chainsim.report.replay.messages import BEFORE_US, NEAR_US, MessageLog, to_display_json
from chainsim.trace.records import MessageMoved
from consensus.messages import Batch, Commit, CommitCertificate, Prepare, PrePrepare, Request

VOTE = Prepare(b"chain", 0, "a", 0, 1, b"d" * 32)


def sent(
    flight: int, sequence: int, at_us: int = 0, kind: str = "prepare", to: str = "b"
) -> MessageMoved:
    message = Prepare(b"chain", 0, "a", 0, sequence, b"d" * 32)
    return MessageMoved(at_us, "a", "sent", kind, to, 0, sequence, 100, "", flight, message)


def slots(log: MessageLog, count: int, each: int, step_us: int = 1000) -> None:
    """``count`` slots of ``each`` messages."""
    for number in range(count * each):
        slot = number // each + 1
        log.on_message(sent(number + 1, slot, slot * step_us, to=f"n{number % each}"))


def drawn(log: MessageLog) -> Counter[str]:
    return Counter(flight.type for flight in log.flights.values())


def test_all_messages_of_a_small_run_are_drawn() -> None:
    log = MessageLog()
    slots(log, 10, 6)
    assert len(log.flights) == 60
    assert log.thinning == "All 60 messages are drawn."
    assert len(log.contents) == 10, "what was said is kept once for all receivers"


@pytest.mark.slow
def test_a_large_run_keeps_complete_slots_and_messages_near_notable_events() -> None:
    log = MessageLog([5_000_000], budget=600)
    slots(log, 10_000, 6)
    kept: dict[int, list[int]] = {}
    for number, flight in log.flights.items():
        kept.setdefault((number - 1) // 6 + 1, []).append(flight.sent_us)
    assert len(log.flights) <= 600
    near = [slot for slot, times in kept.items() if -BEFORE_US <= times[0] - 5_000_000 < NEAR_US]
    far = [slot for slot in kept if slot not in near and slot < 4_980]
    assert len(near) > 20, "a tenth of that if they were sampled like the others"
    assert len(far) >= 20
    assert all(len(kept[slot]) == 6 for slot in kept)
    assert all(log.contents[log.flights[slot * 6].content]["sequence"] == slot for slot in kept)
    assert len(log.contents) == len(kept)
    assert "Sampled: " in log.thinning
    assert f"{len(log.flights):,} of 60,000 messages" in log.thinning


def test_messages_just_after_an_unplanned_event_are_kept() -> None:
    log = MessageLog(budget=60)
    slots(log, 100, 6)
    log.moment(3_000_000)
    log.on_message(sent(1001, 102, 3_000_000))
    log.on_message(sent(1002, 104, 3_000_000 + NEAR_US))
    assert log.flights.keys() & {1001, 1002} == {1001}


@pytest.mark.parametrize(
    ("kind", "sequence", "blocks"),
    [("status", None, 95), ("status", 1, 95), ("packet", 0, 30), ("packet", 1, 30)],
    ids=["advancing status", "idle status", "heartbeat without a slot", "heartbeat of one slot"],
)
def test_background_messages_are_dropped_before_those_of_blocks(
    kind: str, sequence: int | None, blocks: int
) -> None:
    log = MessageLog(budget=100)
    for number in range(1, 2001):
        log.on_message(sent(number, number if sequence is None else sequence, number, kind))
        if number % 20 == 0 and number // 20 <= blocks:
            log.on_message(sent(-number, number // 20, number))
    assert drawn(log)["prepare"] == blocks
    assert 0 < drawn(log)[kind] <= 100 - blocks
    assert max(log.flights) > 1000, "the sample covers the whole run"
    assert f"Only these types are incomplete: {kind}." in log.thinning


@pytest.mark.parametrize(("count", "each"), [(30, 40), (1, 400)])
def test_drawn_messages_never_exceed_the_budget(count: int, each: int) -> None:
    log = MessageLog([0], budget=90)
    slots(log, count, each, step_us=1)
    assert 40 <= len(log.flights) <= 90


def test_message_record_keeps_its_first_arrival_its_duplicates_and_its_loss() -> None:
    log = MessageLog()
    log.on_message(sent(7, 1, 10))
    for at_us in (30, 45):
        log.on_message(MessageMoved(at_us, "b", "delivered", "prepare", "a", 0, 1, 100, "", 7))
    flight = log.flights[7]
    assert (flight.ended_us, flight.copies, flight.lost) == (30, (45,), "")
    log.on_message(sent(8, 1, 50))
    log.on_message(MessageMoved(50, "a", "dropped", "prepare", "b", 0, 1, 100, "loss", 8))
    assert (log.flights[8].ended_us, log.flights[8].lost) == (50, "loss")


def test_displayed_content_truncates_digests_and_omits_the_chain_id() -> None:
    content = to_display_json(VOTE)
    assert content["sender"] == "a"
    assert content["digest"] == "64" * 8 + "…"
    assert "chain" not in content


def test_displayed_requests_have_their_operation_decoded() -> None:
    operation = b"\x81\xa4type\xa3PAY"
    request = Request(b"chain", 0, "pd-1", 4, operation, b"k" * 32)
    assert to_display_json(request)["operation"] == {"type": "PAY"}
    assert to_display_json(Request(b"chain", 0, "x", 4, b"\xc1", b""))["operation"] == "c1"
    batch = Batch(1, (request,) * 30)
    content = to_display_json(PrePrepare(b"chain", 0, "a", 0, 1, b"d", b"", batch))
    assert content["batch"]["requests"][0]["operation"] == {"type": "PAY"}
    assert content["batch"]["requests"][-1] == "… and 18 more"


def test_displayed_certificates_have_one_line_per_vote() -> None:
    votes = tuple(Commit(b"chain", 0, name, 3, 9, b"d") for name in "abc")
    content = to_display_json({"certificate": CommitCertificate(0, 3, 9, b"d", votes)})
    assert content["certificate"]["commits"][0] == "commit by a, view 3, sequence 9"
