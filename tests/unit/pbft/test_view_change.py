"""Rules 12 to 20: leaving a view, and starting the next with what was prepared."""

import msgspec
import pytest

from consensus.certificates import prepared_certificate_flaw
from consensus.effects import Send
from consensus.messages import (
    NULL_DIGEST,
    Batch,
    Commit,
    Message,
    NewView,
    Prepare,
    PreparedCertificate,
    PrePrepare,
    SlotStatus,
    Status,
    ViewChange,
    signed,
)
from consensus.pbft.new_view import select, view_change_is_valid
from tests.unit.pbft.bench import CHAIN, Bench
from tests.unit.pbft.view_messages import certificate, new_view, view_change

SECOND = 1_000_000


@pytest.fixture
def bench() -> Bench:
    return Bench(4)


def valid(bench: Bench, message: ViewChange) -> bool:
    core = bench["r0"].replica.core
    return view_change_is_valid(
        message, bench.committee, 20, core.authentic, core.valid_stable_proof
    )


def test_rule_12_replica_ignores_proposals_of_a_view_that_it_has_left(bench: Bench) -> None:
    host = bench["r2"]
    host.replica.core.begin(0)
    host.replica.core.views.start(1, "test")
    batch = Batch(0, (bench.request(1),))
    proposal = PrePrepare(CHAIN, 0, "r0", 0, 1, batch.digest, batch=batch)
    effects = host.receive(signed(proposal, bench.signers["r0"]))
    assert not [e for e in effects if type(e).__name__ in ("Broadcast", "Persist")]
    assert not host.reached("pre-prepare-accepted")


def test_rule_12_votes_that_overtake_the_new_view_are_kept(bench: Bench) -> None:
    early: list[tuple[str, Message]] = []

    def hold(_from: str, to: str, message: Message) -> bool:
        if to == "r3" and isinstance(message, NewView):
            early.append((to, message))
            return False
        return True

    bench.crash("r0")
    bench.rule = hold
    bench.submit(1, to="all")
    bench.run_for(2_100_000)
    host = bench["r3"]
    assert early
    assert host.replica.status() == (1, False, 0, 0)
    assert len(host.replica.core.normal.future) > 0
    host.receive(early[0][1])
    bench.settle()
    assert host.replica.status() == (1, True, 1, 0)


def test_rule_12_a_certified_batch_is_executed_while_changing_views(bench: Bench) -> None:
    bench.rule = lambda _from, to, _m: to != "r3"
    bench.submit(1)
    bench.run_for(10)
    host = bench["r3"]
    host.replica.core.begin(bench.now_us)
    host.replica.core.views.start(1, "test")
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(5 * SECOND)
    assert not host.replica.active  # alone, it waits for others to follow
    assert len(host.blocks) == 1


def test_rule_13_prepared_batch_survives_two_failed_view_changes(bench: Bench) -> None:
    """Prepared in view 0, then two primaries fail: view 3 still starts with it."""
    bench = Bench(7)
    bench.rule = lambda _from, _to, m: not isinstance(m, Commit)
    request = bench.submit(1)
    bench.run_for(10)
    assert bench["r3"].reached("prepared")
    assert not bench["r3"].blocks
    bench.crash("r1")
    bench.crash("r2")
    bench.rule = lambda _from, _to, m: not (isinstance(m, PrePrepare) and m.view == 0)
    for host in bench.hosts.values():
        if host.up:
            host.receive(request)
    bench.run_for(30 * SECOND)
    assert {h.replica.view for h in bench.hosts.values() if h.up} == {3}
    assert {len(h.blocks) for h in bench.hosts.values() if h.up} == {1}
    assert len({tuple(h.history) for h in bench.hosts.values() if h.up}) == 1


def test_rule_13_certificate_survives_an_entered_view_that_prepares_nothing() -> None:
    """Prepared in view 0; view 1 is entered, and its votes are lost: view 2 starts with it."""
    bench = Bench(7)
    bench.rule = lambda _from, _to, m: not isinstance(m, Commit)
    request = bench.submit(1)
    bench.run_for(10)
    digest = bench["r3"].reached("prepared")[0].digest
    bench.crash("r0")
    bench.rule = lambda _from, _to, m: not isinstance(m, Prepare | Commit)
    for host in bench.hosts.values():
        if host.up:
            host.receive(request)
    bench.run_for(3 * SECOND)
    assert bench["r3"].replica.status()[:2] == (1, True)
    assert bench["r3"].replica.core.slots[1].certificate is not None
    bench.crash("r1")
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(60 * SECOND)
    up = [host for host in bench.hosts.values() if host.up]
    assert {host.history[0] for host in up} == {digest}


def test_rule_13_a_certificate_needs_distinct_backups(bench: Bench) -> None:
    batch = Batch(0, (bench.request(1),))
    core = bench["r0"].replica.core
    good = certificate(bench, batch)
    assert not prepared_certificate_flaw(good, bench.committee, core.authentic)
    for voters in (("r1", "r1"), ("r1", "r0"), ("r1",), ("r1", "r2", "r3")):
        bad = certificate(bench, batch, voters=voters)
        assert prepared_certificate_flaw(bad, bench.committee, core.authentic)


def test_rule_13_view_change_with_a_correct_certificate_is_valid(bench: Bench) -> None:
    batch = Batch(0, (bench.request(1),))
    assert valid(bench, view_change(bench, "r2", 1, (certificate(bench, batch),)))


def test_rule_13_view_change_with_a_bad_certificate_view_or_checkpoint_is_invalid(
    bench: Bench,
) -> None:
    batch = Batch(0, (bench.request(1),))
    good = certificate(bench, batch)
    other = certificate(bench, Batch(0, (bench.request(2),)))
    wrong = {
        "few": PreparedCertificate(good.pre_prepare, good.prepares[:1]),
        "same voter twice": certificate(bench, batch, voters=("r1", "r1")),
        "primary votes": certificate(bench, batch, voters=("r0", "r1")),
        "mixed digests": PreparedCertificate(good.pre_prepare, other.prepares),
        "view too high": certificate(bench, batch, view=1),
        "beyond window": certificate(bench, batch, sequence=21),
        "not above h": certificate(bench, batch, sequence=0),
        "forged proposal": PreparedCertificate(
            msgspec.structs.replace(good.pre_prepare, signature=b"junk"), good.prepares
        ),
    }
    for name, bad in wrong.items():
        assert not valid(bench, view_change(bench, "r2", 1, (bad,))), name
    assert not valid(bench, view_change(bench, "r2", 1, (good, good))), "two for one slot"
    assert not valid(bench, view_change(bench, "r2", 0)), "view 0"
    unproven = ViewChange(CHAIN, 0, "r2", 1, 10, (), ())
    assert not valid(bench, signed(unproven, bench.signers["r2"])), "h without proof"


def test_rule_14_new_view_selects_the_highest_certificate_and_fills_gaps_with_null(
    bench: Bench,
) -> None:
    old = Batch(0, (bench.request(1),))
    new = Batch(0, (bench.request(2),))
    voters = [
        view_change(bench, "r1", 2, (certificate(bench, old, 0, 1),)),
        view_change(bench, "r2", 2, (certificate(bench, new, 1, 1),)),
        view_change(bench, "r3", 2, (certificate(bench, old, 0, 3),)),
    ]
    assert select(voters).proposals == ((1, new.digest), (2, NULL_DIGEST), (3, old.digest))
    assert select(reversed(voters)).proposals == select(voters).proposals


def test_rule_14_new_view_starts_from_the_highest_checkpoint_of_its_view_changes(
    bench: Bench,
) -> None:
    batch = Batch(0, (bench.request(1),))
    voters = [
        msgspec.structs.replace(vc, stable=stable)
        for vc, stable in (
            (view_change(bench, "r1", 1, (certificate(bench, batch, 0, 3),)), 0),
            (view_change(bench, "r2", 1, (certificate(bench, batch, 0, 12),)), 10),
            (view_change(bench, "r3", 1), 0),
        )
    ]
    selection = select(voters)
    assert selection.min_sequence == 10
    assert selection.proposals == ((11, NULL_DIGEST), (12, batch.digest))
    assert selection.max_sequence == 12


def voters_of(bench: Bench) -> list[ViewChange]:
    batch = Batch(0, (bench.request(1),))
    prepared = (certificate(bench, batch),)
    return [
        view_change(bench, "r1", 1, prepared),
        view_change(bench, "r2", 1),
        view_change(bench, "r3", 1),
    ]


def offer(bench: Bench, message: NewView, voters: list[ViewChange]) -> bool:
    """Whether r2 accepts the NEW-VIEW after receiving its VIEW-CHANGEs."""
    host = bench["r2"]
    host.replica.core.begin(0)
    host.replica.core.views.start(1, "test")
    for vote in voters:
        host.receive(vote)
    host.receive(message)
    entry = host.replica.core.entrance.entries.get("r1")
    return host.replica.active or (entry is not None and entry.selection is not None)


def test_rule_15_valid_new_view_is_accepted(bench: Bench) -> None:
    voters = voters_of(bench)
    assert offer(bench, new_view(bench, voters), voters)


def test_rule_15_new_view_with_wrong_reproposals_is_rejected_and_reported(bench: Bench) -> None:
    voters = voters_of(bench)
    for offers in ((), ((1, NULL_DIGEST),), ((1, b"x" * 32),), ((2, NULL_DIGEST),)):
        fresh = Bench(4)
        assert not offer(fresh, new_view(fresh, voters, offers=offers), voters)
        assert [r.kind for r in fresh["r2"].reports] == ["bogus-new-view"]
        assert fresh["r2"].replica.view == 2  # it was the pending view: on to the next


@pytest.mark.parametrize(("view", "other_view"), [(1, 2), (5, 1)], ids=["later", "earlier"])
def test_rule_15_new_view_naming_a_view_change_of_another_view_is_rejected_and_reported(
    bench: Bench, view: int, other_view: int
) -> None:
    voters = [
        view_change(bench, "r0", view),
        view_change(bench, "r1", view),
        view_change(bench, "r3", other_view),
    ]
    host = bench["r2"]
    host.receive(new_view(bench, voters, view))
    for vote in voters:
        host.receive(vote)
    assert not host.reached("new-view-entered")
    assert [(r.kind, r.culprit) for r in host.reports] == [("bogus-new-view", "r1")]


def test_rule_15_new_view_without_a_quorum_of_distinct_members_is_rejected(bench: Bench) -> None:
    voters = voters_of(bench)
    for bad in (voters[:2], [voters[0], voters[0], voters[1]]):
        fresh = Bench(4)
        assert not offer(fresh, new_view(fresh, bad), voters)


def test_rule_15_new_view_from_a_non_primary_is_rejected(bench: Bench) -> None:
    voters = voters_of(bench)
    message = msgspec.structs.replace(new_view(bench, voters), sender="r3", signature=b"")
    assert not offer(bench, signed(message, bench.signers["r3"]), voters)


def test_rule_15_new_view_below_the_pending_view_is_ignored(bench: Bench) -> None:
    voters = [view_change(bench, name, 1) for name in ("r1", "r2", "r3")]
    host = bench["r0"]
    host.replica.core.begin(0)
    host.replica.core.views.start(5, "test")
    host.receive(new_view(bench, voters))
    for vote in voters:  # it would take them for the NEW-VIEW that names them
        host.receive(vote)
    assert not host.replica.active
    assert host.replica.view == 5


def test_rule_16_a_lost_new_view_is_relayed_by_others() -> None:
    bench = Bench(4, view_change_timeout_us=5 * SECOND, request_timeout_us=5 * SECOND)
    bench.crash("r0")
    bench.rule = lambda _from, to, m: not (isinstance(m, NewView) and to == "r3" and _from == "r1")
    bench.submit(1, to="all")
    bench.run_for(9 * SECOND)
    assert bench["r3"].replica.active
    assert bench["r3"].replica.view == 1
    assert len(bench["r3"].blocks) == 1


def test_rule_16_a_lost_view_change_is_sent_again(bench: Bench) -> None:
    bench.crash("r0")
    lost: list[bytes] = []

    def lose_once(_from: str, _to: str, message: Message) -> bool:
        if isinstance(message, ViewChange) and len(lost) < 9:
            lost.append(message.signature)
            return False
        return True

    bench.rule = lose_once
    bench.submit(1, to="all")
    bench.run_for(10 * SECOND)
    assert len(lost) == 9
    assert {h.replica.view for h in bench.hosts.values() if h.up} == {1}
    assert {len(h.blocks) for h in bench.hosts.values() if h.up} == {1}


def test_rule_17_replica_that_missed_the_commits_catches_up_without_a_view_change(
    bench: Bench,
) -> None:
    bench.rule = lambda _from, to, m: not (isinstance(m, Commit) and to == "r3")
    bench.submit(1)
    bench.run_for(10)
    assert not bench["r3"].blocks
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(5 * SECOND)
    assert len(bench["r3"].blocks) == 1
    assert bench["r3"].replica.view == 0


@pytest.mark.parametrize("kind", [PrePrepare, Prepare])
def test_rule_17_lost_proposals_and_prepares_are_resent_without_a_view_change(
    bench: Bench, kind: type[Message]
) -> None:
    bench = Bench(4, request_timeout_us=60 * SECOND)
    bench.rule = lambda _from, _to, m: not isinstance(m, kind)
    bench.submit(1)
    bench.run_for(10)
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(6 * SECOND)
    assert [len(host.blocks) for host in bench.hosts.values()] == [1] * 4
    assert {host.replica.view for host in bench.hosts.values()} == {0}


def test_rule_17_vote_is_resent_only_if_two_successive_status_messages_lack_it(
    bench: Bench,
) -> None:
    bench = Bench(4, request_timeout_us=60 * SECOND)
    bench.rule = lambda _from, _to, m: not isinstance(m, Prepare)
    bench.submit(1)
    bench.run_for(10)
    peer, host = bench["r1"].replica.core, bench["r2"]

    def status(prepares: bytes) -> Status:
        slot = SlotStatus(1, True, prepares, b"")
        message = Status(CHAIN, 0, "r1", 0, True, 0, 0, b"", b"", (slot,))
        return signed(message, bench.signers["r1"])

    def resent(message: Status) -> list[str]:
        bench.now_us += SECOND
        effects = host.receive(message)
        return [e.message.TYPE for e in effects if isinstance(e, Send) and e.to == "r1"]

    assert peer.view == 0
    assert resent(status(b"\x04")) == []  # it has r2's vote: nothing is lacking
    assert resent(status(b"\x00")) == []  # it was there a moment ago
    assert resent(status(b"\x00")) == ["prepare"]


@pytest.mark.slow
def test_rule_17_busy_healthy_network_sends_few_status_messages(bench: Bench) -> None:
    for number in range(1, 100):
        bench.submit(number)
        bench.run_for(100_000)
    assert bench.sent["status"] <= 2 * 3 * 4  # at most the ticks that met a request on its way


@pytest.mark.slow
def test_rule_18_primary_that_starves_one_client_is_replaced(bench: Bench) -> None:
    """The primary orders c0's requests and ignores c1's."""
    bench.rule = lambda _from, to, m: not (to == "r0" and getattr(m, "sender", "") == "c1")
    for backup in ("r1", "r2", "r3"):
        bench.submit(1, client="c1", to=backup)
    for number in range(1, 40):
        bench.submit(number, client="c0", to="all")
        bench.run_for(100_000)
    assert {h.replica.view for h in bench.hosts.values()} == {1}
    executed = {r.sender for b in bench["r1"].blocks for r in b.batch.requests}
    assert "c1" in executed


def test_rule_18_serving_one_client_does_not_extend_anothers_deadline(bench: Bench) -> None:
    """c0 came first and is served again and again; c1 waits in vain."""
    bench.rule = lambda _from, to, m: not (to == "r0" and getattr(m, "sender", "") == "c1")
    for number in range(1, 60):
        bench.submit(number, client="c0", to="all")
        if number == 1:
            for backup in ("r1", "r2", "r3"):
                bench.submit(1, client="c1", to=backup)
        bench.run_for(50_000)
    assert {h.replica.view for h in bench.hosts.values()} == {1}


def test_rule_18_clients_next_request_gets_a_deadline_when_its_oldest_executes(
    bench: Bench,
) -> None:
    bench = Bench(4, block_max_txs=1)
    bench.rule = lambda _from, _to, m: not (isinstance(m, PrePrepare) and m.sequence > 1)
    for number in (1, 2):
        bench.submit(number, to="all")
    bench.run_for(SECOND)
    assert {len(host.blocks) for host in bench.hosts.values()} == {1}
    bench.rule = lambda source, _to, m: (
        not (isinstance(m, PrePrepare) and m.sequence > 1 and source == "r0")
    )
    bench.run_for(20 * SECOND)
    assert {len(host.blocks) for host in bench.hosts.values()} == {2}


def test_rule_18_request_refused_by_a_full_pool_starts_no_timer(bench: Bench) -> None:
    host = bench["r2"]
    host.replica.core.pool._total_limit = 0  # type: ignore[attr-defined]
    host.receive(bench.request(1))
    assert ("request",) not in host.timers


def test_rule_19_replica_joins_the_lowest_view_requested_by_f_plus_one_peers(bench: Bench) -> None:
    host = bench["r3"]
    host.receive(view_change(bench, "r1", 7))
    assert host.replica.view == 0
    host.receive(view_change(bench, "r2", 5))
    assert host.replica.view == 5
    assert not host.replica.active


def test_rule_19_view_changes_from_a_single_peer_are_not_joined(bench: Bench) -> None:
    for view in range(1, 20):
        bench["r3"].receive(view_change(bench, "r1", view))
    assert bench["r3"].replica.view == 0


def test_rule_20_new_view_timer_starts_at_a_quorum_and_doubles_on_expiry(bench: Bench) -> None:
    host = bench["r3"]
    host.receive(bench.request(1))
    bench.rule = lambda _from, _to, _m: False
    bench.run_for(100 * SECOND)
    assert host.replica.view == 1  # alone: no timer runs, no view is passed
    timeouts = host.replica.core.timeouts
    assert timeouts.doublings == 0
    host.receive(view_change(bench, "r1", 1))
    host.receive(view_change(bench, "r2", 1))
    bench.run_for(2 * SECOND)
    assert host.replica.view == 2
    assert timeouts.doublings == 1
    assert timeouts.view_change_timeout_us == 4 * SECOND
    assert timeouts.request_timeout_us == 4 * SECOND
    host.receive(view_change(bench, "r1", 3))
    host.receive(view_change(bench, "r2", 2))
    bench.run_for(3 * SECOND)
    assert host.replica.view == 2
    bench.run_for(SECOND)
    assert host.replica.view == 3


def test_rule_20_a_view_in_which_requests_starve_doubles_the_time_out() -> None:
    bench = Bench(4)
    bench.rule = lambda _from, _to, m: not isinstance(m, PrePrepare)
    bench.submit(1, to="all")
    bench.run_for(3 * SECOND)
    assert bench["r3"].replica.status()[:2] == (1, True)
    assert {host.replica.core.timeouts.doublings for host in bench.hosts.values()} == {0}
    bench.run_for(2 * SECOND)
    assert bench["r3"].replica.view == 2  # who expired doubles; who joined follows
    assert max(host.replica.core.timeouts.doublings for host in bench.hosts.values()) == 1


def test_rule_33_two_conflicting_view_changes_from_one_validator_are_reported(bench: Bench) -> None:
    batch = Batch(0, (bench.request(1),))
    bench["r3"].receive(view_change(bench, "r1", 4))
    bench["r3"].receive(view_change(bench, "r1", 4, (certificate(bench, batch),)))
    assert [(r.kind, r.culprit) for r in bench["r3"].reports] == [("conflicting-view-change", "r1")]


@pytest.mark.slow
def test_rule_17_status_masks_work_for_more_than_64_validators() -> None:
    """MessagePack's integers end at 64 bits."""
    bench = Bench(70)
    bench.rule = lambda _from, to, m: not (isinstance(m, Commit) and to == "r69")
    bench.submit(1)
    bench.settle()
    assert not bench["r69"].blocks
    bench.rule = lambda _from, _to, _m: True
    bench.run_for(3 * SECOND)
    assert len(bench["r69"].blocks) == 1


def test_rule_13_certificate_for_the_proposal_of_a_backup_is_invalid(bench: Bench) -> None:
    true = certificate(bench, Batch(0, (bench.request(1),)))
    usurped = signed(msgspec.structs.replace(true.pre_prepare, sender="r3"), bench.signers["r3"])
    assert valid(bench, view_change(bench, "r3", 1, (true,)))
    assert not valid(
        bench, view_change(bench, "r3", 1, (PreparedCertificate(usurped, true.prepares),))
    )


def test_rule_15_forged_copy_of_a_named_view_change_does_not_discredit_the_new_view(
    bench: Bench,
) -> None:
    host, voters = bench["r2"], [view_change(bench, name) for name in ("r0", "r1", "r3")]
    forged = msgspec.structs.replace(voters[0], signature=bytes(16))
    for message in (new_view(bench, voters), forged, *voters):
        host.receive(message)
    assert (host.replica.view, host.replica.active, host.reports) == (1, True, [])


@pytest.mark.parametrize("is_prepared", [False, True])
def test_rule_22_primary_that_fetches_a_state_sends_no_new_view(
    bench: Bench, is_prepared: bool
) -> None:
    host = bench["r1"]
    host.replica.core.views.start(1, "test")
    host.replica.core.transferring = True
    shown = (certificate(bench, Batch(0, (bench.request(1),))),) if is_prepared else ()
    for name in ("r2", "r3"):
        host.receive(view_change(bench, name, 1, shown))
    assert (host.replica.active, bench.sent["new-view"]) == (False, 0)


def test_rule_20_new_view_is_kept_if_its_only_request_has_expired(bench: Bench) -> None:
    host, voters = bench["r2"], [view_change(bench, name) for name in ("r0", "r1", "r3")]
    host.is_open = lambda _request: bench.now_us < SECOND
    host.start()
    bench.rule = lambda _from, _to, _message: False
    for message in (bench.request(1), *voters, new_view(bench, voters)):
        host.receive(message)
    bench.run_for(10 * SECOND)
    assert (host.replica.view, host.replica.active) == (1, True)
