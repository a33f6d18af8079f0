"""The ``waits_for`` diagnosis of a PBFT replica in each kind of stall."""

from collections.abc import Callable

import pytest

from consensus.common.requests import Requests
from consensus.common.waits import Halted
from consensus.crypto import FastScheme
from consensus.messages import (
    Batch,
    BatchReply,
    CertifiedBatch,
    Checkpoint,
    Commit,
    Message,
    NewView,
    Prepare,
    PrePrepare,
    State,
    ViewChange,
    signed,
)
from consensus.pbft.timeouts import Timeouts
from consensus.pbft.view_change import ViewChanger
from consensus.types import Member
from tests.mutants.log import stable_at_weak
from tests.unit.pbft.bench import CHAIN, Bench
from tests.unit.pbft.transfer_bench import SECOND, TransferBench
from tests.unit.pbft.view_messages import certificate, view_change

IDLE = "nothing: no open request is known here"


@pytest.fixture
def bench() -> Bench:
    return Bench(4, checkpoint_interval=2, window=4, block_interval_us=1)


def losing(*kinds: type[Message], of: str = "", to: str = "") -> Callable[..., bool]:
    """Messages of these types are lost (of one sender, to one receiver)."""
    return lambda source, receiver, message: (
        not (isinstance(message, kinds) and of in ("", source) and to in ("", receiver))
    )


def waits(bench: Bench, *names: str) -> set[str]:
    """The distinct diagnoses of the named replicas (default: all running ones)."""
    running = [name for name, host in bench.hosts.items() if host.up]
    return {bench[name].replica.waits_for() for name in names or running}


def test_idle_replica_waits_for_nothing(bench: Bench) -> None:
    assert waits(bench) == {IDLE}
    bench.submit(1, to="all")
    bench.run_for(10)
    assert waits(bench) == {IDLE}


# -- blocks --------------------------------------------------------------------------------


def test_diagnosis_names_the_members_whose_votes_are_missing(bench: Bench) -> None:
    bench.crash("r3")
    bench.rule = losing(Prepare, of="r2")
    bench.submit(1)
    bench.run_for(10)
    assert waits(bench, "r0", "r1") == {
        "slot 1 in view 0: 1 more PREPARE, with none yet from r2, r3 (rule 4)"
    }
    assert waits(bench, "r2") == {
        "slot 1 in view 0: 2 more COMMITs, with none yet from any peer (rule 5)"
    }


def test_diagnosis_names_members_that_voted_for_another_batch(bench: Bench) -> None:
    bench.rule = losing(Prepare)
    bench.submit(1)
    bench.run_for(10)
    other = signed(Prepare(CHAIN, 0, "r2", 0, 1, b"x" * 32), bench.signers["r2"])
    bench["r1"].receive(other)
    (text,) = waits(bench, "r1")
    assert text == (
        "slot 1 in view 0: 1 more PREPARE, with none yet from r3; "
        "r2 voted for another batch (rule 4)"
    )
    bench["r1"].receive(signed(Prepare(CHAIN, 0, "r3", 0, 1, b"x" * 32), bench.signers["r3"]))
    (text,) = waits(bench, "r1")
    assert "1 more PREPARE, but every member has voted; r2, r3 voted for another batch" in text


def test_diagnosis_names_a_missing_proposal_that_peers_voted_for(bench: Bench) -> None:
    bench.crash("r2")
    bench.rule = losing(PrePrepare, to="r3")
    bench.submit(1)
    bench.run_for(10)
    assert waits(bench, "r3") == {
        "slot 1 in view 0: the proposal from r0, for which r1 voted (rule 3)"
    }


def test_diagnosis_names_a_missing_proposal_below_later_ones(bench: Bench) -> None:
    bench.rule = lambda _from, to, m: to != "r3" or (isinstance(m, PrePrepare) and m.sequence == 2)
    for number in (1, 2):
        bench.submit(number)
        bench.run_for(10)
    assert waits(bench, "r3") == {
        "slot 1 in view 0: the proposal from r0, who proposed slot 2 (rule 6)"
    }


def test_diagnosis_names_a_proposal_ahead_of_the_clock(bench: Bench) -> None:
    batch = Batch(5 * SECOND, (bench.request(1),))
    proposal = PrePrepare(CHAIN, 0, "r0", 0, 1, batch.digest, batch=batch)
    bench["r1"].receive(signed(proposal, bench.signers["r0"]))
    assert waits(bench, "r1") == {
        "slot 1 in view 0: the clock to reach the time of the proposal (rule 8)"
    }


def test_diagnosis_of_a_full_window_names_the_missing_checkpoint_votes(bench: Bench) -> None:
    bench.crash("r3")
    bench.rule = losing(Checkpoint, of="r1")
    for number in range(1, 6):
        bench.submit(number)
        bench.run_for(10)
    assert waits(bench, "r0") == {
        (
            "the stable checkpoint 2, as its window is full: "
            "1 more CHECKPOINT, with none yet from r1, r3 (rule 10)"
        )
    }


def test_diagnosis_of_a_full_window_says_when_a_quorum_of_checkpoints_differs(bench: Bench) -> None:
    bench.crash("r3")
    bench.rule = losing(Checkpoint, of="r1")
    for number in range(1, 6):
        bench.submit(number)
        bench.run_for(10)
    bench["r0"].receive(signed(Checkpoint(CHAIN, 0, "r1", 2, b"x" * 32), bench.signers["r1"]))
    assert waits(bench, "r0") == {
        (
            "the stable checkpoint 2, as its window is full: "
            "the CHECKPOINTs that it has differ (rule 10)"
        )
    }


def test_diagnosis_names_a_missing_batch_that_peers_executed(bench: Bench) -> None:
    bench.rule = lambda _from, to, _m: to != "r3"
    bench.submit(1)
    bench.run_for(3 * SECOND)
    bench.rule = losing(CertifiedBatch, PrePrepare, Prepare, Commit)
    bench.run_for(4 * SECOND)
    assert waits(bench, "r3") == {
        "the certified batch 1, which r0, r1, r2 executed: not sent, or refused (rule 17)"
    }


# -- requests ------------------------------------------------------------------------------


def test_diagnosis_names_an_unproposed_request_and_the_primary(bench: Bench) -> None:
    bench.crash("r0")
    bench.submit(7, to="r1")
    bench.run_for(10)
    assert waits(bench, "r1") == {"r0 to propose request 7 of c0 in view 0 (rule 7)"}
    assert waits(bench, "r2") == {IDLE}


def test_diagnosis_flags_a_pending_request_without_a_timer(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Timeouts, "request_waiting", lambda self, request: None)
    bench.crash("r0")
    bench.submit(7, to="r1")
    bench.run_for(10 * SECOND)
    assert waits(bench, "r1") == {
        (
            "r0 to propose request 7 of c0 in view 0 (rule 7); "
            "no timer watches over open requests (rule 18)"
        )
    }


def test_diagnosis_flags_a_selected_request_that_is_in_no_slot(bench: Bench) -> None:
    bench.crash("r0")
    request = bench.submit(7, to="r1")
    bench["r1"].pool.mark_selected((request,))
    assert waits(bench, "r1") == {
        "request 7 of c0, which counts as proposed and is in no slot (rule 18)"
    }


# -- views ---------------------------------------------------------------------------------


def test_diagnosis_names_the_members_whose_view_changes_are_missing(bench: Bench) -> None:
    bench.crash("r0")
    bench.crash("r1")
    bench.submit(1, to="all")
    bench.run_for(2_100_000)
    assert waits(bench) == {"view 1: 1 more VIEW-CHANGE, with none yet from r0, r1 (rule 20)"}


def test_diagnosis_names_the_primary_whose_new_view_is_missing() -> None:
    bench = Bench(7)
    bench.crash("r0")
    bench.crash("r1")
    bench.submit(1, to="all")
    bench.run_for(2_100_000)
    assert waits(bench) == {"the NEW-VIEW of view 1 from its primary r1 (rule 14)"}


def test_diagnosis_names_a_missing_new_view_that_peers_entered(bench: Bench) -> None:
    bench.crash("r0")
    bench.submit(1, to="all")
    bench.rule = losing(NewView, to="r3")
    bench.run_for(2_100_000)
    assert waits(bench, "r3") == {"the NEW-VIEW of view 1, in which r1, r2 are (rule 16)"}


def test_diagnosis_names_missing_view_changes_that_a_new_view_references(bench: Bench) -> None:
    bench.crash("r0")
    bench.submit(1, to="all")
    bench.rule = losing(ViewChange, to="r3")
    bench.run_for(2_100_000)
    assert waits(bench, "r3") == {
        "the VIEW-CHANGE of r1, r2 that the NEW-VIEW of view 1 by r1 counts (rule 15)"
    }


def test_diagnosis_names_a_missing_batch_that_a_new_view_reproposes(bench: Bench) -> None:
    def rule(_from: str, to: str, message: Message) -> bool:
        lost = isinstance(message, Commit | BatchReply | CertifiedBatch)
        return not (lost or (to == "r3" and isinstance(message, PrePrepare)))

    bench.rule = rule
    bench.submit(1, to="all")
    bench.run_for(1)
    bench.crash("r0")
    bench.run_for(2_500_000)
    assert waits(bench, "r3") == {
        "the batch of slot 1, which the NEW-VIEW of view 1 by r1 proposes again (rule 15)"
    }


def test_diagnosis_flags_a_view_change_that_should_have_been_joined(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ViewChanger, "_join", lambda self: None)
    monkeypatch.setattr(Requests, "forward", lambda self, request: None)
    bench.crash("r0")
    for name in ("r1", "r2"):
        bench.submit(1, to=name)
    bench.run_for(3 * SECOND)
    text = "view 1: 1 more VIEW-CHANGE, with none yet from r0, r3"
    assert waits(bench, "r1", "r2") == {f"{text} (1 of them still in a lower view) (rule 20)"}
    assert waits(bench, "r3") == {"a VIEW-CHANGE to follow r1, r2 to view 1 (rule 19)"}


def test_diagnosis_notes_peers_that_left_the_view_when_their_messages_are_lost(
    bench: Bench,
) -> None:
    bench.crash("r0")
    bench.submit(1, to="all")
    bench.rule = losing(ViewChange)
    bench.run_for(10 * SECOND)
    text = "view 1: 2 more VIEW-CHANGEs, with none yet from any peer "
    why = "(2 of them left for it too: not sent again, or refused) (rule 20)"
    assert waits(bench) == {text + why}


def test_diagnosis_explains_why_view_changes_are_invalid(bench: Bench) -> None:
    """f+1 CHECKPOINTs count as a proof here, and are refused when others show them."""
    with stable_at_weak():
        for number in (1, 2, 3):
            bench.submit(number)
            bench.run_for(10)
        bench.crash("r0")
        bench.submit(4, to="all")
        bench.run_for(10 * SECOND)
        text = waits(bench)
    why = "refused, as even its own has a C that doesn't prove its checkpoint"
    assert text == {
        (
            "view 1: 2 more VIEW-CHANGEs, with none yet from any peer "
            f"(2 of them left for it too: {why}) (rule 20)"
        )
    }


def test_diagnosis_reports_a_missing_view_and_a_missing_block_together(bench: Bench) -> None:
    bench.rule = lambda source, to, _m: "r3" not in (source, to)
    bench.submit(1)
    bench.submit(2, to="r3")
    bench.run_for(3 * SECOND)
    bench.rule = losing(CertifiedBatch, ViewChange)
    bench.run_for(4 * SECOND)
    view, block = waits(bench, "r3").pop().split(", and for ")
    assert view.startswith("view 1: 2 more VIEW-CHANGEs, with none yet from any peer")
    assert block.startswith("the certified batch 1, which r0, r1, r2 executed")


# -- epochs, state transfer and halts --------------------------------------------------


@pytest.fixture
def rekeyed(bench: Bench) -> Bench:
    """Request 1 gives r3 a new key after block 4, which r3 doesn't have."""
    stranger = FastScheme().signer(b"x" * 32).public_key
    bench.changes = {1: (*bench.committee.members[:3], Member("r3", stranger))}
    return bench


def test_diagnosis_names_a_missing_null_batch_at_the_end_of_an_epoch(rekeyed: Bench) -> None:
    rekeyed.rule = lambda _from, _to, m: not (isinstance(m, PrePrepare) and m.sequence > 1)
    rekeyed.submit(1)
    rekeyed.run_for(10)
    assert waits(rekeyed, "r1", "r2") == {
        "slot 2 in view 0: a null batch from r0; the epoch ends at 4 (rule 27)"
    }


def test_diagnosis_names_the_missing_last_checkpoint_of_an_epoch(rekeyed: Bench) -> None:
    rekeyed.crash("r3")
    rekeyed.rule = losing(Checkpoint, of="r1")
    rekeyed.submit(1)
    rekeyed.run_for(10)
    assert waits(rekeyed, "r0") == {
        (
            "the stable checkpoint 4, the end of epoch 0: "
            "1 more CHECKPOINT, with none yet from r1, r3 (rule 10)"
        )
    }


def test_replica_outside_the_validator_set_waits_for_nothing(rekeyed: Bench) -> None:
    rekeyed.submit(1)
    rekeyed.run_for(SECOND)
    assert waits(rekeyed, "r3") == {"nothing: not in the validator set of epoch 1"}


def test_diagnosis_names_a_missing_state_piece_and_the_time_waited() -> None:
    bench = TransferBench()
    bench.without("r3")
    bench.blocks(1, 20)
    bench.rule = losing(State)
    bench.run_for(4_500_000)
    assert waits(bench, "r3") == {
        'piece "header" of the state at 20 and 1 more, which r1, r0 didn\'t send in 1.0 s (rule 22)'
    }


def test_diagnosis_flags_a_state_transfer_without_a_target(bench: Bench) -> None:
    bench["r3"].replica.core.transferring = True
    assert waits(bench, "r3") == {"the end of a transfer that fetches nothing (rule 22)"}


def test_diagnosis_of_a_halted_replica_gives_the_reason(bench: Bench) -> None:
    core = bench["r1"].replica.core
    core.begin(0)
    core.diverged(2)
    assert waits(bench, "r1") == {
        "nothing: halted, because own state at 2 differs from a quorum's (rule 33)"
    }
    assert isinstance(bench["r1"].replica.waits_for(), Halted)


def test_asking_a_replica_what_it_waits_for_does_not_change_the_run(bench: Bench) -> None:
    other = Bench(4, checkpoint_interval=2, window=4, block_interval_us=1)
    bench.rule = lambda _from, _to, _m: bool(waits(bench))
    for each in (bench, other):
        each.submit(1, to="all")
        each.run_for(SECOND)
        each.crash("r0")
        each.submit(2, to="all")
        each.run_for(5 * SECOND)
    assert bench.sent == other.sent
    assert [host.log for host in bench.hosts.values()] == [
        host.log for host in other.hosts.values()
    ]


def attested_by_two() -> TransferBench:
    """r3 has begun to fetch the state at 20, for which it has f+1 CHECKPOINTs."""
    bench = TransferBench()
    bench.without("r3")
    bench.blocks(1, 20)
    bench.heal()
    for vote in bench["r0"].replica.core.checkpoints.proof[:2]:
        bench["r3"].receive(vote)
    return bench


def test_diagnosis_names_the_missing_proof_of_a_fetched_state() -> None:
    bench = attested_by_two()
    bench.settle()
    assert waits(bench, "r3") == {
        "a quorum of CHECKPOINTs for the state at 20, which it has (rule 22)"
    }


def test_diagnosis_names_the_source_of_a_wrong_state_piece() -> None:
    bench = attested_by_two()
    _, source, question = bench.queue.pop()
    answer = State(question.chain, 0, source, 20, question.path, b"junk")
    bench["r3"].receive(signed(answer, bench.signers[source]))
    assert waits(bench, "r3").pop().endswith(f"; {source} sent wrong ones (rule 22)")


@pytest.mark.parametrize(
    ("flaw", "text"),
    [
        ({"voters": ("r2",)}, "has no valid certificate for slot 1 in P"),
        ({"view": 1}, "has a P beyond its window or its view"),
    ],
)
def test_diagnosis_names_the_flaw_in_its_own_prepared_certificates(
    bench: Bench, flaw: dict, text: str
) -> None:
    bench.crash("r0")
    for host in bench.hosts.values():
        host.replica.core.slot(1).certificate = certificate(bench, Batch(0, ()), **flaw)
    bench.submit(1, to="all")
    bench.run_for(10 * SECOND)
    assert f"refused, as even its own {text}" in waits(bench, "r3").pop()


def test_inside_view_shows_a_halt_the_view_changes_and_an_empty_log(bench: Bench) -> None:
    bench["r1"].receive(view_change(bench, "r2"))
    bench["r1"].replica.core.halt("a fork")
    rows = dict(bench["r1"].replica.inside(10))
    assert (rows["halted"], rows["view chg."]) == ("a fork", "holds VIEW-CHANGEs of r2 for 1")
    assert "   the log is empty" in rows
