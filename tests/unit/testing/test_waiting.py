"""``run_until`` stops where it says, and a test can look into a node on the way."""

import ast

import pytest

from chainsim.testing import NotReached, cluster
from chainsim.testing.arguments.events import EVENTS, occurrence_of
from chainsim.testing.errors import WrongUse
from chainsim.testing.stepping import messages
from chainsim.testing.trio_tests import trio_seed
from chainsim.testing.trio_tests.clock import NetworkClock
from chainsim.trace import records
from tests.cases import sized
from tests.sources import ROOT


def has_two_commits(c):
    return any(len(entry.commits) == 2 for entry in c.replica("r1").log.values())


@pytest.mark.parametrize(
    "condition",
    [
        has_two_commits,
        lambda c: c.heights["r1"] == 0 and has_two_commits(c),
        lambda c: c.leader == "r0" and c.balance("dealer-b") > 0 and has_two_commits(c),
        lambda c: c.waiting("r0") == ("a",),
        lambda c: c.sent["prepare"] > 0,
    ],
)
def test_a_condition_stops_at_the_first_event_after_which_it_holds(condition):
    observed, times_us = cluster(), []
    observed.always(lambda c: times_us.append(c.now_us) if condition(c) else None)
    observed.submit("a")
    observed.settle()
    for records_messages in (False, True):
        c = cluster(messages=records_messages)
        c.submit("a")
        c.run_until(condition, within="1s")
        assert c.now_us == times_us[0]


def test_a_height_or_view_counts_from_the_next_milestone():
    c = cluster()
    c.submit("a")
    c.run_until(lambda c: c.heights["r1"] == 1)
    assert c.records[-1].at_us == c.now_us
    c.change_view("r1", "r2")
    c.run_until(lambda c: c.views["r3"] == 1)
    assert c.records[-1].at_us == c.now_us
    assert c.reproduces()


def crash_the_leader(c):
    c.crash(c.leader)
    c.party("bank-a").send.pay("1 USD", to="bank-b")


def pay(c):
    c.party("bank-a").send.pay("1 USD", to="bank-b")


def issue(c):
    c.party("ministry").send.issue("1m USD BOND", to="bank-a")


def remove_a_validator(c):
    c.fault("remove-validator", node=c.nodes[-1])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "reading"),
    [
        (crash_the_leader, lambda c: c.leader),
        (crash_the_leader, lambda c: c.primary),
        (remove_a_validator, lambda c: c.quorum),
        (pay, lambda c: c.balance("bank-a")),
        (pay, lambda c: c.balance("bank-a", node=c.nodes[2])),
        (issue, lambda c: repr(c.programme())),
    ],
)
def test_what_follows_from_views_or_heights_counts_from_the_next_milestone(change, reading):
    stops_us = set()
    for records_messages in (False, True):
        c = cluster(scenario="programme", settings={"workload": []}, messages=records_messages)
        c.run_for("20s")
        change(c)
        before = reading(c)
        c.run_until(lambda c, before=before: reading(c) != before)
        milestones = [it for it in c.records if not isinstance(it, records.MessageMoved)]
        assert milestones[-1].at_us == c.now_us
        stops_us.add(c.now_us)
    assert len(stops_us) == 1


def test_a_wait_for_the_new_leader_ends_with_its_entry_into_the_view():
    c = cluster()
    c.crash("r0")
    c.submit("a")
    c.run_until(lambda c: c.leader == "r1")
    assert [it.node for it in c.records if getattr(it, "event", "") == "new-view-entered"] == ["r1"]


def test_reading_the_messages_builds_each_row_once(monkeypatch):
    built, lists, build = [], set(), messages.message_row
    monkeypatch.setattr(messages, "message_row", lambda *it: built.append(it) or build(*it))
    c = cluster(messages=True)
    c.submit("a")
    c.run_until(lambda c: lists.add(id(c.messages)) or c.final)
    assert len(built) == len(c.messages) > 20
    assert len(lists) == 1


@pytest.mark.parametrize("change", [list.copy, lambda rows: rows.pop(), lambda it: it.reverse()])
def test_each_reading_of_the_messages_is_the_tests_own(change):
    c, untouched = cluster(messages=True), cluster(messages=True)
    for each in (c, untouched):
        each.submit("a")
        each.run_until("prepared")
    change(c.messages)
    kept = c.messages
    assert kept == untouched.messages
    c.settle()
    assert len(c.messages) > len(kept)
    assert kept == untouched.messages
    untouched.settle()
    assert c.messages == untouched.messages


def two_blocks_of_two_clients():
    c = cluster()
    c.submit("a", client="dealer-a")
    c.settle()
    c.submit("b", client="dealer-b")
    return c


@pytest.mark.parametrize("event", ["final", "executed", "height", "committed"])
def test_height_is_the_block_of_an_event(event):
    c = two_blocks_of_two_clients()
    c.run_until(event, height=2, within="1s")
    if event != "height":
        with pytest.raises(NotReached, match="at height 1"):
            c.run_until(event, height=1, within="1s")


def test_a_time_out_for_a_request_number_points_to_height():
    c = two_blocks_of_two_clients()
    with pytest.raises(WrongUse, match="write height=2"):
        c.run_until("final", sequence=2, within="1s")


def test_every_kind_of_milestone_is_an_event():
    for kind in records.MILESTONES:
        blank = dict.fromkeys(kind.__struct_fields__)
        values = {"event": "halted", "state": "paused", "replayed": False, "result": b""}
        record = kind(**{name: values.get(name) for name in blank})
        assert occurrence_of(record).event in EVENTS, kind


def test_every_milestone_that_the_source_names_is_an_event():
    named = set()
    for path in [*(ROOT / "consensus").rglob("*.py"), *(ROOT / "nodes").rglob("*.py")]:
        text = path.read_text(encoding="utf-8")
        for node in ast.walk(ast.parse(text)) if "ilestone(" in text else ():
            if isinstance(node, ast.Call) and ast.unparse(node.func).lower().endswith("milestone"):
                named |= {it.value for it in node.args[:1] if isinstance(it, ast.Constant)}
    assert "state-transfer-started" in named
    assert named <= EVENTS.keys()


@pytest.mark.slow
def test_a_test_can_wait_for_the_steps_of_a_state_transfer():
    c = cluster()
    c.isolate("r3", for_="3s")
    for label in "abcdefghijklm":
        c.submit(label)
        c.run_until("final")
    for event in ("fault-ended", "state-transfer-started", "installed"):
        c.run_until(event, node="r3")
    assert c.heights["r3"] >= 12


def test_waiting_lists_a_pool_until_its_requests_are_executed():
    c = cluster()
    with c.hold("commit"):
        c.submit("a", "b")
        c.run_for("100ms")
        assert sorted(c.waiting("r0")) == ["a", "b"]
    c.settle()
    assert c.waiting("r0") == ()


def test_the_disk_shows_only_durable_records_and_changes_nothing():
    c = cluster()
    c.submit("a")
    c.run_until(lambda c: any(it.phase == "prepared" for it in c.replica("r1").log.values()))
    assert "PreparedRecord" not in {type(record).__name__ for record in c.disk("r1").log}
    c.settle()
    c.crash("r1")
    assert "PreparedRecord" in {type(record).__name__ for record in c.disk("r1").log}
    assert len(c.disk("r1").blocks) == 1
    c.crash("r2", mode="amnesia")
    assert "empty" in c.disk("r2").forgotten
    assert c.reproduces()


@pytest.mark.parametrize(
    ("table", "value"),
    [("_ATTRIBUTES", ("Task._gone",)), ("_VARIABLES", {"trio._threads": ("_gone",)})],
)
def test_a_private_name_that_trio_lacks_is_named(monkeypatch, table, value):
    trio_seed.require_private_names()
    monkeypatch.setattr(trio_seed, table, value)
    with pytest.raises(WrongUse, match=r"lacks .*_gone.*pip install"):
        NetworkClock(cluster)


def test_every_private_name_that_is_read_from_trio_is_checked():
    tree = ast.parse(
        (ROOT / "chainsim/testing/trio_tests/trio_seed.py").read_text(encoding="utf-8")
    )
    read = {node.attr for node in ast.walk(tree) if isinstance(node, ast.Attribute)}
    private = {name for name in read if name.startswith("_") and not name.startswith("__")}
    checked = {name for path in trio_seed._ATTRIBUTES for name in path.split(".")}
    assert private - checked == {"_current_frames"}  # that one is Python's


def test_a_time_out_counts_only_the_events_since_the_wait_began():
    c = cluster()
    c.submit("a")
    c.run_until("final")
    c.submit("b")
    with pytest.raises(NotReached, match="It occurred 1 of 2 times") as caught:
        c.run_until("final", count=2, within="1s")
    assert not any("It last occurred" in note for note in caught.value.__notes__)


def test_a_time_out_says_that_the_event_is_past_or_belongs_to_a_client():
    c = cluster()
    c.crash("r1")
    c.run_for("10ms")
    c.restart("r1")
    with pytest.raises(NotReached, match=r"It last occurred at 10 ms, before") as caught:
        c.run_until("up", node="r1", within="10ms")
    assert "still active" not in str(caught.value)
    with pytest.raises(NotReached, match="occurs at a client"):
        c.run_until("final", node="r1", within="10ms")
    with pytest.raises(WrongUse, match=r"events: accused, .*state-transferred"):
        c.run_until("caught-up")


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_recording_messages_does_not_move_a_stop_at_a_height(protocol):
    for seed in range(1, sized(3, 6)):
        stops = set()
        for records_messages in (False, True):
            c = cluster(protocol=protocol, seed=seed, messages=records_messages)
            c.submit("a", via="r2")
            c.run_until(lambda c: c.heights["r2"] >= 1)
            stops.add((c.now_us, c.history("r2")))
        assert len(stops) == 1
