"""Rules 27 to 29: a committee change takes effect at an epoch boundary on all replicas."""

import pytest
from msgspec.structs import replace

from consensus.events import Boot
from consensus.messages import (
    Checkpoint,
    Commit,
    Message,
    NewView,
    Prepare,
    PrePrepare,
    StateProof,
    Status,
    ViewChange,
    signed,
)
from consensus.replica_state.configurations import epoch_end_after
from consensus.types import Committee, Member
from tests.unit.pbft.bench import CHAIN, Bench
from tests.unit.pbft.epochs import old, order


@pytest.fixture
def bench() -> Bench:
    return Bench(4, checkpoint_interval=2, window=4, block_interval_us=1)


@pytest.mark.parametrize(
    ("at", "interval", "window", "wanted"),
    [(1, 2, 4, 4), (2, 2, 4, 6), (3, 2, 4, 6), (4, 2, 4, 8), (7, 10, 20, 30), (11, 10, 20, 30)],
)
def test_rule_27_epoch_ends_at_the_first_checkpoint_beyond_all_slots_in_flight(
    at: int, interval: int, window: int, wanted: int
) -> None:
    assert epoch_end_after(at, interval, window) == wanted
    assert wanted >= at + window - 1 > wanted - interval
    assert wanted % interval == 0


def test_rule_27_primary_pads_the_epoch_with_empty_batches_and_all_replicas_enter_the_next(
    bench: Bench,
) -> None:
    joiner = bench.observe("r4")
    order(bench, *old(bench), bench.member("r4"))
    for name in ("r0", "r1", "r2", "r3"):
        replica = bench[name].replica
        assert replica.executed == replica.stable == 6
        assert (replica.committee.epoch, replica.committee.n) == (1, 5)
        assert (replica.view, replica.active) == (0, True)
        assert [b.batch.requests for b in bench[name].blocks[3:]] == [()] * 3
        assert not replica.core.slots
    assert not joiner.blocks


def test_rule_27_nothing_is_decided_above_the_boundary_before_it_is_stable(bench: Bench) -> None:
    bench.rule = lambda _from, _to, m: not (isinstance(m, Checkpoint) and m.sequence == 6)
    order(bench, *old(bench)[::-1])
    bench.submit(4, to="all")
    bench.run_for(10)
    assert {host.replica.executed for host in bench.hosts.values()} == {6}
    assert {host.replica.committee.epoch for host in bench.hosts.values()} == {0}
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(5 * bench.parameters.status_interval_us)
    assert {host.replica.executed for host in bench.hosts.values()} == {7}
    assert {host.replica.committee.epoch for host in bench.hosts.values()} == {1}


def test_rule_27_quorum_primary_and_proposer_order_switch_together(bench: Bench) -> None:
    order(bench, *old(bench)[::-1])
    assert bench["r1"].replica.committee.primary(0) == "r3"
    assert bench["r3"].replica.core.is_primary
    assert not bench["r0"].replica.core.is_primary
    bench.submit(4, to="r3")
    bench.run_for(10)
    assert {host.replica.executed for host in bench.hosts.values()} == {7}
    assert bench["r0"].blocks[-1].certificate.epoch == 1


def test_rule_27_primary_that_does_not_fill_the_epochs_last_slots_is_replaced(bench: Bench) -> None:
    bench.rule = lambda source, _to, m: not (isinstance(m, PrePrepare) and m.sequence > 3)
    order(bench, *old(bench)[::-1])
    assert bench["r1"].replica.executed == 3
    bench.rule = lambda source, _to, m: (
        not (isinstance(m, PrePrepare) and m.sequence > 3 and source == "r0")
    )
    bench.run_for(4 * bench.parameters.request_timeout_us)
    assert {bench[name].replica.committee.epoch for name in ("r1", "r2", "r3")} == {1}
    assert any("slot 4" in m.cause for m in bench["r1"].reached("view-change-started"))


def test_rule_28_joining_validator_follows_the_chain_and_votes_from_the_next_epoch(
    bench: Bench,
) -> None:
    joiner = bench.observe("r4")
    joiner.start()
    order(bench, *old(bench), bench.member("r4"))
    bench.run_for(6 * bench.parameters.status_interval_us)
    assert joiner.replica.executed == 6
    assert joiner.replica.committee.epoch == 1
    assert joiner.replica.core.votes
    before = bench.sent["prepare"]
    bench.rule = lambda source, _to, m: not (isinstance(m, Commit) and source in ("r0",))
    bench.submit(4)
    bench.run_for(10)
    assert bench.sent["prepare"] - before == 4 * 4  # the newcomer is a backup like the others
    assert {host.replica.executed for host in bench.hosts.values()} == {7}


def test_rule_29_a_non_member_never_votes(bench: Bench) -> None:
    observer = bench.observe("r4")
    observer.start()
    said: list[Message] = []

    def listen(source: str, _to: str, message: Message) -> bool:
        if source == "r4":
            said.append(message)
        return True

    bench.rule = listen
    for number in (1, 2, 3):
        bench.submit(number)
        bench.run_for(10)
    bench.run_for(4 * bench.parameters.status_interval_us)
    assert observer.replica.executed == 3
    assert {m.TYPE for m in said} == {"status"}


def test_rule_29_a_removed_validator_follows_and_votes_no_more(bench: Bench) -> None:
    bench = Bench(5, checkpoint_interval=2, window=4, block_interval_us=1)
    order(bench, *[m for m in old(bench) if m.id != "r2"])
    said: list[Message] = []

    def listen(source: str, _to: str, message: Message) -> bool:
        if source == "r2":
            said.append(message)
        return True

    bench.rule = listen
    bench.submit(4)
    bench.run_for(6 * bench.parameters.status_interval_us)
    assert {host.replica.executed for host in bench.hosts.values()} == {7}
    assert not bench["r2"].replica.core.votes
    assert {m.TYPE for m in said} <= {"status"}


def test_rule_29_messages_of_the_old_epoch_are_rejected(bench: Bench) -> None:
    order(bench, *old(bench)[::-1])
    host = bench["r1"]
    core = host.replica.core
    digest = b"d" * 32
    for message in (
        Prepare(CHAIN, 0, "r2", 0, 7, digest),
        Commit(CHAIN, 0, "r2", 0, 7, digest),
        Checkpoint(CHAIN, 0, "r2", 8, digest),
        ViewChange(CHAIN, 0, "r2", 1, 0, (), ()),
        NewView(CHAIN, 0, "r2", 2, (), ()),
    ):
        host.receive(signed(message, bench.signers["r2"]))
    assert not core.slots
    assert not core.views.received
    assert not core.entrance.entries
    assert not core.checkpoints.voters_mask(8)
    assert core.view == 0


def test_rule_27_a_certificate_verifies_with_the_committee_of_its_own_sequence() -> None:
    bench = Bench(5, checkpoint_interval=2, window=4, block_interval_us=1)
    order(bench, *[m for m in old(bench) if m.id != "r2"])
    bench.submit(4)
    bench.run_for(10)
    core = bench["r0"].replica.core
    first, last = bench["r0"].blocks[0].certificate, bench["r0"].blocks[-1].certificate
    assert not core.commits_flaw(first)
    assert not core.commits_flaw(last)
    assert core.commits_flaw(replace(first, sequence=7))
    assert core.commits_flaw(replace(last, sequence=2))
    assert len(first.commits) == 4
    assert len(last.commits) == 3


def test_rule_27_keys_rotate_at_the_boundary() -> None:
    bench = Bench(4, checkpoint_interval=2, window=4, block_interval_us=1)
    host = bench["r1"]
    host.next_signer = bench.scheme.signer(b"n" * 32)
    bench.crash("r1")
    host.start()
    rotated = Member("r1", host.next_signer.public_key)
    order(bench, *[rotated if m.id == "r1" else m for m in old(bench)])
    bench.run_for(5 * bench.parameters.status_interval_us)
    assert host.replica.core.votes
    forged = signed(Prepare(CHAIN, 1, "r1", 0, 7, b"d" * 32), bench.signers["r1"])
    assert not bench["r2"].replica.core.authentic(forged)
    seen: list[Message] = []

    def listen(source: str, _to: str, message: Message) -> bool:
        if source == "r1" and isinstance(message, Prepare):
            seen.append(message)
        return True

    bench.rule = listen
    bench.submit(4)
    bench.run_for(10)
    assert seen
    assert all(bench["r2"].replica.core.authentic(m) for m in seen)


def test_rule_27_pending_rotation_key_survives_an_unrelated_committee_change() -> None:
    bench = Bench(4, checkpoint_interval=2, window=4, block_interval_us=1)
    host = bench["r1"]
    host.next_signer = bench.scheme.signer(b"n" * 32)
    bench.crash("r1")
    host.start()
    core = host.replica.core
    for epoch, member in ((1, old(bench)[1]), (2, Member("r1", host.next_signer.public_key))):
        members = tuple(member if m.id == "r1" else m for m in old(bench))
        before = core.committee
        core.set_committee(Committee(epoch, members))
        core.erase_keys([before])
        assert core.votes, f"no key in epoch {epoch}"
    core.set_committee(Committee(3, old(bench)))
    assert not core.votes, "the first key is erased by now"


def test_rule_29_replica_of_an_earlier_epoch_catches_up_across_the_committee_change(
    bench: Bench,
) -> None:
    bench.rule = lambda source, to, _m: "r3" not in (source, to)
    order(bench, *old(bench)[::-1])
    bench.submit(4, to="r3")
    bench.submit(4, to="all")
    bench.run_for(6 * bench.parameters.request_timeout_us)
    assert bench["r3"].replica.committee.epoch == 0
    assert bench["r2"].replica.executed >= 7
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(8 * bench.parameters.status_interval_us)
    assert bench["r3"].replica.committee.epoch == 1
    assert bench["r3"].history == bench["r2"].history


def test_rule_29_state_proof_without_a_valid_quorum_is_ignored(bench: Bench) -> None:
    joiner = bench.observe("r4")
    joiner.start()
    order(bench, *old(bench), bench.member("r4"))
    true = bench["r0"].replica.core.configurations.boundaries[0]
    fake = replace(true, state=replace(true.state, members=(bench.member("r0"),)))
    short = replace(true, proof=true.proof[:2])
    twice = replace(true, proof=(true.proof[0], *true.proof[:2]))
    for certified in (fake, short, twice):
        joiner.receive(signed(StateProof(CHAIN, 1, "r0", (certified,)), bench.signers["r0"]))
        assert joiner.replica.core.configurations.newest.epoch == 0
    joiner.receive(signed(StateProof(CHAIN, 1, "r0", (true,)), bench.signers["r0"]))
    assert joiner.replica.core.configurations.newest.epoch == 1


@pytest.mark.parametrize("name", ["r0", "r2"])
def test_rule_27_restarted_replica_recovers_its_epoch(bench: Bench, name: str) -> None:
    order(bench, *old(bench)[::-1])
    bench.crash(name)
    bench[name].start()
    assert bench[name].replica.committee.epoch == 1
    assert bench[name].replica.stable == 6
    bench.submit(4, to="r3")
    bench.run_for(6 * bench.parameters.status_interval_us)
    assert {host.replica.executed for host in bench.hosts.values()} == {7}


def test_rule_27_pending_epoch_boundary_survives_a_restart(bench: Bench) -> None:
    bench.rule = lambda _from, _to, m: not (isinstance(m, PrePrepare) and m.sequence > 4)
    order(bench, *old(bench)[::-1])
    for name in bench.hosts:
        bench.crash(name)
    for host in bench.hosts.values():
        host.start()
        assert host.replica.core.boundary == 6
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(8 * bench.parameters.request_timeout_us)
    assert {host.replica.committee.epoch for host in bench.hosts.values()} == {1}


def test_rule_29_block_of_the_next_epoch_that_arrives_early_needs_no_resend(bench: Bench) -> None:
    bench.rule = lambda _from, to, m: (
        not (to == "r1" and isinstance(m, Checkpoint) and m.sequence == 6)
    )
    order(bench, *old(bench)[::-1])
    bench.submit(4, to="r3")
    bench.run_for(10)
    late = bench["r1"]
    assert (late.replica.committee.epoch, late.replica.executed) == (0, 6)
    (ended,) = bench["r0"].replica.states_since(0)
    for vote in ended.proof:
        late.receive(vote)
    assert (late.replica.committee.epoch, late.replica.executed) == (1, 7)


def test_rule_32_early_messages_of_the_next_epoch_are_capped_per_sender(bench: Bench) -> None:
    bench.rule = lambda _from, _to, m: not (isinstance(m, Checkpoint) and m.sequence == 6)
    order(bench, *old(bench)[::-1])
    membership = bench["r1"].replica.core.membership
    for sequence in range(7, 200):
        vote = Prepare(CHAIN, 1, "r2", 0, sequence, b"d" * 32)
        bench["r1"].receive(signed(vote, bench.signers["r2"]))
    honest = signed(Prepare(CHAIN, 1, "r0", 0, 7, b"d" * 32), bench.signers["r0"])
    for _ in range(200):  # replays do not use up r0's share
        bench["r1"].receive(honest)
    assert len(membership.early["r2"]) == 3 * bench.parameters.window
    assert list(membership.early["r0"].values()) == [honest]


def test_rule_25_reexecuting_lost_blocks_does_not_repeat_a_committee_change(
    bench: Bench,
) -> None:
    order(bench, *old(bench)[::-1])
    host = bench["r1"]
    bench.crash("r1")
    del host.blocks[2:]  # the change was ordered in block 3
    host.start()
    assert (host.replica.committee.epoch, host.replica.executed, host.replica.stable) == (1, 2, 6)
    bench.submit(4, to="all")
    bench.run_for(10 * bench.parameters.status_interval_us)
    assert host.history == bench["r2"].history
    assert len(host.history) == 7
    assert host.replica.core.boundary is None


def test_rule_29_removed_validator_handles_status_messages_without_raising() -> None:
    bench = Bench(5, checkpoint_interval=2, window=4, block_interval_us=1)
    order(bench, *[m for m in old(bench) if m.id != "r2"])
    questions: list[Message] = []

    def listen(source: str, to: str, message: Message) -> bool:
        if message.TYPE == "status":
            questions.append(message)
        return to != "r3"

    bench.rule = listen
    bench.submit(4, to="all")
    bench.run_for(3 * bench.parameters.status_interval_us)
    assert questions
    for question in questions:
        bench["r2"].receive(question)


def test_rule_28_spoofed_unsigned_status_does_not_stop_a_joiner_from_catching_up(
    bench: Bench,
) -> None:
    joiner = bench.observe("r4")
    joiner.start()
    forgery = Status(
        CHAIN, 0, "r4", 0, True, 0, 1 << 40, b"", b"", ()
    )  # unsigned, as a joiner's is
    order(bench, *old(bench), bench.member("r4"))
    for _ in range(15):
        for name in ("r0", "r1", "r2", "r3"):
            bench[name].receive(forgery)
        bench.run_for(2 * bench.parameters.status_interval_us)
    assert joiner.replica.executed == 6
    assert joiner.replica.core.votes


def test_rule_32_replayed_state_proof_costs_no_signature_check(bench: Bench) -> None:
    order(bench, *old(bench)[::-1])
    states = bench["r0"].replica.states_since(0)
    assert [state.sequence for state in states] == [bench["r1"].replica.stable]
    assert (
        bench["r1"].receive(signed(StateProof(CHAIN, 1, "r0", states), bench.signers["r0"])) == []
    )


def test_rule_27_replica_boots_into_the_epoch_of_a_state_that_is_newer_than_its_log(
    bench: Bench,
) -> None:
    bench.rule = lambda source, to, _m: "r3" not in (source, to)
    order(bench, *old(bench)[::-1])
    (installed,) = bench["r0"].replica.states_since(0)
    bench["r3"].handle(Boot(bench.now_us, base=installed))
    assert bench["r3"].replica.committee == bench["r0"].replica.committee
    assert bench["r3"].replica.status() == (0, True, 6, 6)


@pytest.mark.parametrize(("sender", "is_answered"), [("watcher", True), ("stranger", False)])
def test_rule_29_unsigned_status_is_answered_only_for_a_known_node(
    bench: Bench, sender: str, is_answered: bool
) -> None:
    bench.submit(1)
    bench.run_for(10)
    for host in bench.hosts.values():
        host.receive(Status(CHAIN, 0, sender, 0, True, 0, 0, b"", b"", ()))
    assert bool(bench.sent["certified-batch"]) == is_answered


def test_rule_29_long_invalid_proof_prompts_no_query_for_later_epochs(bench: Bench) -> None:
    joiner = bench.observe("r4")
    joiner.start()
    order(bench, *old(bench)[::-1])
    unproven = replace(bench["r0"].replica.states_since(0)[0], proof=())
    states = (unproven,) * (bench.parameters.limits.epochs_per_proof + 1)
    joiner.receive(signed(StateProof(CHAIN, 1, "r0", states), bench.signers["r0"]))
    assert not bench.sent["fetch-state"]
