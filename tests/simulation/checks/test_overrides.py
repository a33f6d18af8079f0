"""A variant that overrides ``handle`` is judged by what reaches it and what it sends."""

import warnings
from pathlib import Path
from typing import ClassVar

import pytest
from msgspec.structs import replace

from chainsim import Attack, ScenarioWarning
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.testing import cluster
from consensus.common.catch_up import STATUS
from consensus.effects import Broadcast, Send, SetTimer
from consensus.events import Boot, Receive, TimerFired
from consensus.messages import Checkpoint, Request, Statement
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from consensus.raft.replica import Replica as Raft
from scenarios.loader import load
from tests.cases import sized

pytestmark = pytest.mark.slow


def is_message(item, kind):
    return isinstance(item, Receive | Send | Broadcast) and kind == item.message.TYPE


# Each override takes the replica, the event, the shipped ``handle`` and a type of message.


def discards(_replica, event, shipped, kind):
    return [] if is_message(event, kind) else shipped(event)


def withholds(_replica, event, shipped, kind):
    return [effect for effect in shipped(event) if not is_message(effect, kind)]


def spoils_signature(_replica, event, shipped, kind):
    effects = shipped(event)
    for index, effect in enumerate(effects):
        if is_message(effect, kind):
            effects[index] = replace(effect, message=replace(effect.message, signature=b"wrong"))
    return effects


def ignores_status_timer(_replica, event, shipped, _kind):
    return [] if isinstance(event, TimerFired) and event.key == STATUS else shipped(event)


def sets_no_timer(_replica, event, shipped, _kind):
    return [effect for effect in shipped(event) if not isinstance(effect, SetTimer)]


def changes_nothing(_replica, event, shipped, _kind):
    return shipped(event)


def discards_duplicates(replica, event, shipped, _kind):
    # A repeated request or STATUS asks for a resend, so it is no mere duplicate.
    if isinstance(event, Receive) and not is_message(event, "status"):
        if event.message in replica.kept and not isinstance(event.message, Request):
            return []
        replica.kept.append(event.message)
    return shipped(event)


def discards_stale(replica, event, shipped, _kind):
    message = getattr(event, "message", None)
    if isinstance(message, Statement | Checkpoint) and message.sequence <= replica.stable:
        return []
    is_change = is_message(event, "view-change") or is_message(event, "new-view")
    if is_change and (message.view, False) < (replica.view, replica.active):
        return []
    return shipped(event)


def discards_first(replica, event, shipped, kind):
    if is_message(event, kind) and not replica.kept:
        replica.kept.append(event)
        return []
    return shipped(event)


def defers_to_next_event(replica, event, shipped, kind):
    due = [replace(earlier, now_us=event.now_us) for earlier in replica.kept]
    replica.kept.clear()
    if is_message(event, kind):
        replica.kept.append(event)
    else:
        due.append(event)
    return [effect for each in due for effect in shipped(each)]


def batches_sends(replica, event, shipped, _kind):
    if isinstance(event, TimerFired) and event.key == ("flush",):
        sends, replica.kept = replica.kept, []
        return sends
    effects = []
    for effect in shipped(event):
        if not isinstance(effect, Send | Broadcast):
            effects.append(effect)
            continue
        if not replica.kept:
            effects.append(SetTimer(("flush",), 5_000))
        replica.kept.append(effect)
    return effects


def batches_arrivals(replica, event, shipped, kind):
    if isinstance(event, TimerFired) and event.key == ("drain",):
        due, replica.kept = replica.kept, []
        return [effect for each in due for effect in shipped(replace(each, now_us=event.now_us))]
    if not is_message(event, kind):
        return shipped(event)
    replica.kept.append(event)
    return [] if replica.kept[1:] else [SetTimer(("drain",), 30_000)]


def discards_second_votes(replica, event, shipped, kind):
    if is_message(event, kind):
        place = event.message.sender, event.message.slot()
        if place in replica.kept:
            return []
        replica.kept.append(place)
    return shipped(event)


def routes_by_itself(replica, event, shipped, kind):
    if not is_message(event, kind):
        return shipped(event)
    replica.core.begin(event.now_us)
    replica.core.route(event.message)
    return replica.core.finish()


def unicasts(_replica, event, shipped, kind):
    effects = []
    for effect in shipped(event):
        if isinstance(effect, Broadcast) and is_message(effect, kind):
            effects += [Send(peer, effect.message) for peer in effect.to]
        else:
            effects.append(effect)
    return effects


def holds_lone_change(replica, event, shipped, kind):
    """One call for a later view can't move a replica, so it waits for a second one."""
    view = replica.view
    if is_message(event, kind) and event.message.view > view:
        replica.kept.append(event)
        if len({each.message.sender for each in replica.kept}) < 2:
            return []
        effects = []
    else:
        effects = list(shipped(event))
        if replica.view == view:
            return effects
    due, replica.kept = replica.kept, []
    for each in due:
        effects += shipped(replace(each, now_us=event.now_us))
    return effects


def discards_status_of_equals(replica, event, shipped, _kind):
    """An idle replica has nothing to learn from a peer that is in the same place."""
    if is_message(event, "status"):
        status, core = event.message, replica.core
        is_equal = (status.view, status.active, status.stable, status.executed) == (
            core.view,
            core.active,
            core.stable,
            core.executed,
        )
        if is_equal and core.active and status.slots == core.catch_up.slots():
            return []
    return shipped(event)


def holds_until_next_vote(replica, event, shipped, kind):
    """Sends a message only together with its next vote."""
    effects = []
    for effect in shipped(event):
        if isinstance(effect, Broadcast) and is_message(effect, kind):
            replica.kept.append(effect)
            continue
        effects.append(effect)
        if is_message(effect, "commit"):
            effects += replica.kept
            replica.kept = []
    return effects


def holds_until_second_vote(replica, event, shipped, kind):
    if not is_message(event, kind):
        return shipped(event)
    replica.kept.append(event)
    due = [each for each in replica.kept if each.message.slot() == event.message.slot()]
    if len({each.message.sender for each in due}) < 2:
        return []
    return [effect for each in due for effect in shipped(replace(each, now_us=event.now_us))]


class Overriding:
    """Applies ``PLAN`` at one validator, or at all if it names none."""

    PLAN: ClassVar = changes_nothing, "", ""

    def __init__(self, environment):
        super().__init__(environment)
        self.name, self.kept = environment.id, []

    def handle(self, event):
        override, kind, node = self.PLAN
        if node in ("", self.name):
            return override(self, event, super().handle, kind)
        return super().handle(event)


class PbftVariant(Overriding, Pbft):
    DECLARATION = Pbft.DECLARATION


class QbftVariant(Overriding, Qbft):
    DECLARATION = Qbft.DECLARATION


class RaftVariant(Overriding, Raft):
    DECLARATION = Raft.DECLARATION


def findings_after_view_change(protocol):
    """The findings of a run in which r1 becomes the leader, and two checkpoints become stable."""
    settings = {"consensus.checkpoint_interval": 2, "consensus.window": 8}
    c = cluster(4, protocol=protocol, settings=settings)
    c.change_view()
    for label in "abcd":
        c.submit(label)
        c.run_for("2s")
    return [finding for check in c.result().checks for finding in check.findings]


@pytest.mark.parametrize(
    ("protocol", "override", "kind", "node"),
    [
        (PbftVariant, discards, "new-view", "r3"),
        (PbftVariant, discards, "view-change", "r3"),
        (PbftVariant, discards, "commit", "r3"),
        (PbftVariant, discards, "checkpoint", "r1"),
        (PbftVariant, withholds, "prepare", "r3"),
        (PbftVariant, withholds, "new-view", "r1"),
        (PbftVariant, withholds, "pre-prepare", "r1"),
        (PbftVariant, spoils_signature, "commit", "r3"),
        (PbftVariant, ignores_status_timer, "", "r3"),
        (PbftVariant, sets_no_timer, "", "r3"),
        (QbftVariant, discards, "proposal", "r3"),
        (QbftVariant, discards, "commit", "r3"),
        (QbftVariant, discards, "round-change", "r1"),
        (QbftVariant, withholds, "checkpoint", "r3"),
        (QbftVariant, ignores_status_timer, "", "r3"),
    ],
)
def test_validator_that_loses_a_type_of_message_or_timer_is_blamed(
    monkeypatch, protocol, override, kind, node
):
    monkeypatch.setattr(Overriding, "PLAN", (override, kind, node))
    findings = findings_after_view_change(protocol)
    assert {it.node for it in findings if it.category == Failure.LAPSE} == {node}


def lapses(c):
    """The texts of a cluster's findings of omitted steps, by validator."""
    findings = [finding for check in c.result().checks for finding in check.findings]
    return {each.node: each.what for each in findings if each.category == Failure.LAPSE}


def pay(c, label):
    c.submit(label)
    c.run_for("3s")


@pytest.mark.parametrize(
    ("protocol", "kind"), [(PbftVariant, "view-change"), (QbftVariant, "round-change")]
)
def test_withheld_call_for_a_leader_is_advice_once_and_a_violation_twice(
    monkeypatch, protocol, kind
):
    monkeypatch.setattr(Overriding, "PLAN", (withholds, kind, "r0"))
    c = cluster(4, protocol=protocol)
    c.change_view()
    pay(c, "a")
    with pytest.warns(ScenarioWarning, match=f"r0 signed a {kind.upper()}"):
        c.check()
    c.change_view()
    pay(c, "b")
    assert lapses(c)["r0"].endswith("2 changes of leader without it")


@pytest.mark.parametrize("protocol", [PbftVariant, QbftVariant])
def test_discarded_status_is_advice_until_lagging_validators_ask_in_vain(monkeypatch, protocol):
    monkeypatch.setattr(Overriding, "PLAN", (discards, "status", "r3"))
    c = cluster(7, protocol=protocol)
    pay(c, "a")
    with pytest.warns(ScenarioWarning, match="r3 held back or discarded a STATUS"):
        c.check()
    for label, node in (("b", "r5"), ("c", "r6")):
        with c.isolate(node):
            pay(c, label)
        c.run_for("5s")
    assert lapses(c)["r3"].endswith("requests of lagging validators unanswered")


@pytest.mark.parametrize(
    ("protocol", "plan"),
    [
        (PbftVariant, (holds_lone_change, "view-change", "")),
        (QbftVariant, (holds_lone_change, "round-change", "")),
        (PbftVariant, (discards_status_of_equals, "", "")),
        (QbftVariant, (discards_status_of_equals, "", "r2")),
        (PbftVariant, (holds_until_next_vote, "checkpoint", "r2")),
        (QbftVariant, (holds_until_next_vote, "checkpoint", "r2")),
    ],
)
def test_harmless_habit_passes_with_a_warning(monkeypatch, protocol, plan):
    monkeypatch.setattr(Overriding, "PLAN", plan)
    c = cluster(4, protocol=protocol)
    for label in "abcd":
        pay(c, label)
    if plan[0] is holds_lone_change:
        c.change_view("r3")
        c.run_for("3s")
    with warnings.catch_warnings(record=True, action="always") as caught:
        c.check("safety")
        assert caught == []
        c.check()
    assert [(each.category, each.filename) for each in caught] == [(ScenarioWarning, __file__)]


def test_blocks_that_a_validator_misses_because_of_a_fault_are_no_harm(monkeypatch):
    monkeypatch.setattr(Overriding, "PLAN", (holds_until_second_vote, "commit", "r3"))
    c = cluster(4, protocol=PbftVariant)
    with c.drop("commit", from_=["r0", "r1"], to="r3"):
        for label in "abc":
            pay(c, label)
    c.run_for("3s")
    with pytest.warns(ScenarioWarning, match="r3 held back or discarded a COMMIT"):
        c.check("liveness")


@pytest.mark.parametrize("protocol", [PbftVariant, QbftVariant])
@pytest.mark.parametrize(
    "plan",
    [
        (changes_nothing, "", ""),
        (discards_duplicates, "", ""),
        (discards_stale, "", ""),
        (discards_first, "new-view", "r3"),
        (discards_first, "prepare", ""),
        (defers_to_next_event, "commit", "r3"),
        (batches_sends, "", ""),
        (routes_by_itself, "prepare", ""),
        (unicasts, "commit", ""),
    ],
    ids=lambda plan: plan[0].__name__,
)
def test_correct_override_passes(monkeypatch, protocol, plan):
    monkeypatch.setattr(Overriding, "PLAN", plan)
    assert findings_after_view_change(protocol) == []


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", [PbftVariant, QbftVariant])
@pytest.mark.parametrize("override", [changes_nothing, discards_stale, batches_sends])
def test_correct_override_passes_under_drawn_faults(monkeypatch, protocol, override):
    monkeypatch.setattr(Overriding, "PLAN", (override, "", ""))
    base = load("explore-base", (f"consensus.protocol={__name__}:{protocol.__name__}",))
    for seed in range(sized(1, 25)):
        assert run_scenario(drawn(base, "random", model_of(base), seed)).found == ()


@pytest.mark.parametrize("protocol", sized([PbftVariant], [PbftVariant, QbftVariant]))
def test_state_proof_that_one_validator_withholds_is_only_advice(monkeypatch, protocol):
    """The others help a lagging validator. If they withhold it too, it stays behind."""

    def lagging_cluster(withholder):
        monkeypatch.setattr(Overriding, "PLAN", (withholds, "state-proof", withholder))
        settings = {"consensus.checkpoint_interval": 2, "consensus.window": 4}
        c = cluster(4, protocol=protocol, settings=settings)
        with c.isolate("r3"):
            for label in "abcdefgh":
                pay(c, label)
        c.run_for("60s")
        return c

    c = lagging_cluster("r1")
    assert c.replica("r3").executed == c.replica("r0").executed
    with pytest.warns(ScenarioWarning, match="r1 signed a STATE-PROOF"):
        c.check()
    findings = [each for check in lagging_cluster("").result().checks for each in check.findings]
    assert ("r3", Failure.LAGGARD) in {(each.node, each.category) for each in findings}


def test_find_of_release_0_17_0_that_shows_no_harm_passes_with_a_warning(monkeypatch):
    """That release saved and shrank the file, for a variant that discards every STATUS."""
    path, warned = Path(__file__).with_name("discarded-status-find.toml"), []
    find = load(str(path), (f"consensus.protocol={__name__}:PbftVariant",), report=warned.append)
    monkeypatch.setattr(Overriding, "PLAN", (discards, "status", "v2"))
    assert run_scenario(find).found == ()
    assert [text for text in warned if "may not repeat" in text]


@pytest.mark.parametrize("protocol", [PbftVariant, QbftVariant])
@pytest.mark.parametrize("kind", ["checkpoint", "commit"])
def test_held_vote_that_travels_in_a_proof_is_a_true_vote(monkeypatch, protocol, kind):
    """Only r0 has a quorum, with its own vote. The others learn the result from its proof."""
    monkeypatch.setattr(Overriding, "PLAN", (withholds, kind, "r0"))
    c = cluster(4, protocol=protocol, settings={"consensus.checkpoint_interval": 1})
    with c.isolate("r3"):
        pay(c, "a")
        c.change_view()
        c.run_for("3s")
    assert next(check.ok for check in c.result().checks if check.name == "true-votes")


def holds_until_next_block(replica, event, shipped, kind):
    """Sends a message only after its PREPARE for the next block."""
    effects = []
    for effect in shipped(event):
        if isinstance(effect, Broadcast) and is_message(effect, kind):
            replica.kept.append(effect)
            continue
        effects.append(effect)
        if is_message(effect, "prepare"):
            effects += replica.kept
            replica.kept = []
    return effects


def test_vote_that_leaves_late_was_not_signed_in_a_past_round(monkeypatch):
    monkeypatch.setattr(Overriding, "PLAN", (holds_until_next_block, "commit", "r3"))
    c = cluster(4, protocol=QbftVariant)
    for label in "ab":
        pay(c, label)
    (check,) = (check for check in c.result().checks if check.name == "one-signed-digest")
    assert check.ok


class VotesTwice(Attack):
    def on_send(self, to, message):
        self.send(to, message)
        self.send(to, self.sign(message, digest=bytes(32)))


@pytest.mark.parametrize(
    ("override", "blamed"), [(batches_arrivals, set()), (discards_second_votes, {"r2"})]
)
def test_conflicting_votes_may_be_reported_late_but_not_discarded(monkeypatch, override, blamed):
    monkeypatch.setattr(Overriding, "PLAN", (override, "prepare", "r2"))
    c = cluster(4, protocol=PbftVariant)
    c.byzantine("r3", VotesTwice, types=["prepare"])
    c.submit("a")
    c.run_for("2s")
    findings = [finding for check in c.result().checks for finding in check.findings]
    assert {finding.node for finding in findings} == blamed


def test_raft_follower_that_discards_entries_is_blamed_for_lagging(monkeypatch):
    monkeypatch.setattr(Overriding, "PLAN", (discards, "append-entries", "r3"))
    c = cluster(4, protocol=RaftVariant)
    for label in "abc":
        c.submit(label)
        c.run_for("20s")
    findings = [finding for check in c.result().checks for finding in check.findings]
    assert {(it.node, it.category) for it in findings} == {("r3", Failure.LAGGARD)}


@pytest.mark.parametrize("fault", ["pause node=r1 for=100ms", "crash nodes=r2,r3 for=100ms"])
def test_a_later_fault_does_not_erase_harm_that_the_run_has_shown(monkeypatch, fault):
    monkeypatch.setattr(Overriding, "PLAN", (withholds, "commit", "r1"))
    c = cluster(4, protocol=PbftVariant)
    for label in "abc":
        pay(c, label)
    c.fault(fault)
    c.run_for("5s")
    assert lapses(c)["r1"].endswith("the others completed at least 2 blocks without it")


def categories(c):
    return {finding.category for check in c.result().checks for finding in check.findings}


def test_time_outs_that_crashes_have_reset_do_not_excuse_a_later_stall(monkeypatch):
    monkeypatch.setattr(Overriding, "PLAN", (withholds, "checkpoint", ""))
    c = cluster(4, protocol=PbftVariant)
    c.fault("crash nodes=r1,r2 for=1s every=5s until=20s")
    for number in range(14):
        c.submit(f"a{number}")
        c.run_for("300ms")
    c.run_for("70s")
    assert Failure.LIVELOCK in categories(c)


class RestoresTimeouts(PbftVariant):
    """Derives its back-off from the view that it has stored."""

    DECLARATION = Pbft.DECLARATION

    def handle(self, event):
        effects = super().handle(event)
        if isinstance(event, Boot):
            self.core.timeouts.doublings = self.view
        return effects


def test_time_outs_that_a_variant_restores_after_a_crash_still_extend_the_bound():
    c = cluster(4, protocol=RestoresTimeouts)
    with c.drop("new-view"):
        c.change_view()
        c.submit("a")
        c.run_for("120s")
        c.crash("r0", "r1", "r2", "r3")
        c.restart("r0", "r1", "r2", "r3")
        c.run_for("5s")
        c.crash(f"r{c.views['r0'] % 4}")  # the leader of the view that all are waiting for
    c.run_for("30s")
    assert "a" not in c.final
    assert categories(c) == set()


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", [PbftVariant, QbftVariant])
@pytest.mark.parametrize(
    "fault", ["mangle type=reply from=r3 drop=true", "link from=r3 to=dealer-a loss=50%"]
)
def test_lost_replies_do_not_excuse_missing_votes(monkeypatch, protocol, fault):
    monkeypatch.setattr(Overriding, "PLAN", (withholds, "commit", "r3"))
    c = cluster(4, protocol=protocol)
    c.fault(fault)
    for label in "abcdefgh":
        pay(c, label)
    assert lapses(c)["r3"].endswith("blocks without it")
    assert Failure.MUTE in categories(c)


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", [PbftVariant, QbftVariant])
@pytest.mark.parametrize("kind", ["commit", "status"])
def test_stall_names_the_messages_that_validators_discard(monkeypatch, protocol, kind):
    monkeypatch.setattr(Overriding, "PLAN", (discards, kind, ""))
    c = cluster(4, protocol=protocol)
    with c.isolate("r3"):
        pay(c, "a")
    c.run_for("60s")
    (liveness,) = (check for check in c.result().checks if check.name == "liveness")
    stall = liveness.findings[0].stall
    assert f"r0, r1, r2, r3 held back or discarded a {kind.upper()}" in stall.activity
    assert stall.cause == "unknown"  # no run has shown that the omission is the cause
