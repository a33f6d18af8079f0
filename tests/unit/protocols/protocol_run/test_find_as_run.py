"""A find has the trace, nodes, tables and verdict of any other run, and they tell the truth."""

import json
import shutil
from collections import Counter
from dataclasses import dataclass

import pytest

import chainsim
from chainsim.explore.shrink.likelihood import Task, _OriginalRun, measure_point
from chainsim.explore.shrink.redraw import Beginning
from chainsim.runs.schedule_run import ScheduledRun
from chainsim.testing import cluster
from chainsim.trace.recorder import Recorder, read_trace
from chainsim.trace.records import Executed, Violation
from chainsim.users_protocols.protocol_run.run import run_steps
from chainsim.users_protocols.timeline import violation
from chainsim.users_protocols.timeline.collector import Collector
from scenarios.loader import load, resolved_toml
from scenarios.tables.schedule_spec import Deliver
from tests.stored.releases import STORED
from tests.unit.cli.tiny_nodes import Mute, Selfish
from tests.unit.protocols.external.support import cli
from tests.unit.protocols.protocol_run.bench import Ping, Signing, scheduled

pytestmark = pytest.mark.slow

HOTSTUFF_FORK = STORED / "e9ebb4c/explore-protocol-372562239-63addb35"
PAXOS_FORK = STORED / "e9ebb4c/sweep/explore-protocol-3539611746-ca38bef8"
LIE_AND_TWIN = STORED / "e9ebb4c/lie-and-twin-1-bb1d4ec1"
SELFISH = f"{Selfish.__module__}:Selfish"
FORK = """
    { kind = "submit", node = "n1", at = "1ms", token = 1 },
    { kind = "deliver", node = "n3", at = "5ms", message = { from = "n1", type = "" } },
    { kind = "deliver", node = "n3", at = "6ms", message = { from = "n1", type = "" } },
    { kind = "submit", node = "n2", at = "10ms", token = 2 },
"""


def timeline_of(scenario):
    recorder, collector = Recorder(), Collector()
    collector.listen(recorder)
    ScheduledRun(scenario).result(recorder)
    return collector.timeline


def test_a_saved_find_has_its_decisions_and_violation_in_the_trace_and_its_nodes(tmp_path):
    run = chainsim.run(scheduled(SELFISH, FORK), out=tmp_path)
    records = list(read_trace(run.folder / "trace.jsonl.gz"))
    executed = [(it.at_us, it.node, it.sequence) for it in records if type(it) is Executed]
    assert executed == [(1_000, "n1", 1), (10_000, "n2", 1)]
    assert (type(records[-1]), records[-1].check) == (Violation, "agreement")
    assert [node.height for node in run.summary.nodes] == [1, 1, 0, 0]
    assert run.result.metrics["height"] == 1


def test_the_messages_of_a_find_are_counted_by_their_fate():
    counts = chainsim.run(scheduled(SELFISH, FORK)).result.messages
    # Two broadcasts go to three peers each, and only one copy arrives, twice.
    assert (counts.sent, counts.delivered) == ({"packet": 6}, {"packet": 2})
    assert (counts.dropped, counts.duplicated, counts.in_flight) == ({"packet": 5}, 1, 0)


@pytest.mark.parametrize("folder", [HOTSTUFF_FORK, PAXOS_FORK], ids=["shrunk", "with times"])
def test_each_arrival_in_a_timeline_follows_the_step_that_sent_it(folder):
    scenario = load(str(folder / "scenario.toml"))
    steps = timeline_of(scenario).steps
    arrivals = [step for step in steps if step.event.what == "receive"]
    from_peers = [step for step in arrivals if step.event.peer != step.lane]
    assert len(from_peers) == sum(type(step) is Deliver for step in scenario.schedule.steps)
    for step in arrivals:
        cause = steps[step.cause - 1]
        sends = [(it.peer, it.text, it.fate) for it in cause.effects if it.what == "send"]
        assert (step.lane, step.event.text, "") in sends
        assert cause.at_us <= step.at_us


def test_a_fork_marks_both_decisions_although_the_earlier_step_has_the_later_time():
    scenario = scheduled(SELFISH, FORK.replace('"1ms"', '"20ms"'))
    ends = violation.violating_steps(timeline_of(scenario), chainsim.run(scenario).summary)
    assert [(step.lane, step.at_us) for step in ends] == [("n1", 20_000), ("n2", 10_000)]


class Storing(Signing):
    def on_submit(self, token):
        self.store(token)
        self.send(self.others, Ping(1))


def test_a_timeline_shows_a_lie_a_twin_and_what_a_slow_sync_released(monkeypatch):
    monkeypatch.setattr("chainsim.users_protocols.protocol_run.replay.HEALTHY_EVENTS", 0)
    steps = """
        { kind = "slow-disk", node = "n2" },
        { kind = "submit", node = "n2", token = 1 },
        { kind = "sync", node = "n2", at = "3ms" },
        { kind = "restart", node = "n1'" },
        { kind = "deliver", node = "n1'", message = { from = "n2", type = "Ping", round = 1 } },
        { kind = "submit", node = "n1", at = "4ms", token = 2 },
        { kind = "lie", node = "n1", message = { from = "n1", type = "Ping", round = 1 }, changes = [{ field = "round", to = "next" }] },
        { kind = "deliver", node = "n3", message = { from = "n1", type = "Ping", round = 1, lie = true } },
    """  # noqa: E501
    scenario = scheduled(f"{__name__}:Storing", steps, 'schedule.byzantine = ["n1"]')
    timeline = timeline_of(scenario).steps
    twin, deceived = (step for step in timeline if step.event.what == "receive")
    released = timeline[twin.cause - 1]
    assert (twin.lane, released.event.what, released.at_us) == ("n1'", "synced", 3_000)
    assert (deceived.lane, deceived.event.fate) == ("n3", "altered")
    assert "round=2" in deceived.event.text


@pytest.mark.parametrize("stored", [PAXOS_FORK, LIE_AND_TWIN], ids=["fork", "lie and twin"])
@pytest.mark.filterwarnings("ignore:release 0.9.0 saved this file")
def test_perfetto_rebuilds_the_messages_of_a_find_without_a_trace(stored, tmp_path):
    folder = shutil.copytree(stored, tmp_path / "find")
    protocol = chainsim.open_run(folder).summary.protocol
    assert cli("report", str(folder), "--format", "perfetto", "--exec", protocol) == 0
    events = json.loads((folder / "perfetto.json").read_text())["traceEvents"]
    arrivals = [event["name"] for event in events if event.get("cat") == "arrivals"]
    delivered = Counter(name for name in arrivals if not name.startswith("lost"))
    assert delivered == chainsim.run(folder / "scenario.toml").result.messages.delivered != {}


def test_the_tables_and_exports_of_a_find_without_a_chain_are_empty_and_say_why(tmp_path, capsys):
    folder = shutil.copytree(PAXOS_FORK, tmp_path / "find")
    run = chainsim.open_run(folder)
    for table in (run.transactions, run.requests, run.outages, run.settlements):
        assert (len(table), "the protocol ran alone" in repr(table)) == (0, True)
    assert "sender" in run.transactions
    assert cli("export", str(folder), "--format", "csv") == 0
    notes = capsys.readouterr().err
    assert "the protocol ran alone" in notes
    assert "balances" not in notes
    assert len((folder / "export/transactions.csv").read_text().splitlines()) == 1


def test_a_find_after_which_nothing_is_decided_warns_and_keeps_its_exit_code(monkeypatch):
    monkeypatch.setattr("chainsim.users_protocols.protocol_run.replay.HEALTHY_EVENTS", 100)
    scenario = scheduled(f"{__name__}:DecidesOnce", '{ kind = "submit", node = "n1", token = 1 }')
    run = chainsim.run(scenario)
    assert (run.exit_code, run.summary.outcome.tone) == (0, "warning")
    assert run.verdict.startswith("not every honest validator decided a new index")
    [row] = chainsim.vary(scenario, {"consensus.block_max_txs": [3]}).rows
    assert row.verdict == "not judged"


def test_a_comparison_of_finds_gives_their_verdicts_and_no_story(monkeypatch, tmp_path, capsys):
    monkeypatch.setattr("chainsim.users_protocols.protocol_run.replay.HEALTHY_EVENTS", 100)
    step = '{ kind = "submit", node = "n1", token = 1 }'
    folders = [
        chainsim.run(scheduled(protocol, step), out=tmp_path).summary.run_dir
        for protocol in (SELFISH, f"{__name__}:DecidesOnce")
    ]
    assert cli("compare", *folders) == 1  # the runs differ
    text = " ".join(capsys.readouterr().out.split())
    assert "The protocol ran alone. Not every honest validator decided a new index" in text
    assert "did not record" not in text
    assert "No faults were injected" not in text


class DecidesOnce(Mute):
    def on_submit(self, token):
        if self.id == "n1" and not self.count:
            self.count = 1
            self.decide(1, token)


@pytest.mark.filterwarnings("ignore:release 0.9.0 saved this file")
def test_a_cluster_takes_the_network_of_a_find_and_warns_of_the_steps():
    with pytest.warns(UserWarning, match="leaves out the steps"):
        assert cluster(scenario=PAXOS_FORK / "scenario.toml").nodes == ("n1", "n2", "n3")


def test_when_keeps_the_decisions_before_a_moment_and_draws_the_later_ones_again():
    scenario, at_us = load(str(PAXOS_FORK / "scenario.toml")), 200_000
    original = run_steps(scenario).kernel.judge.decisions
    kept = [decision for decision in original if decision[0] <= at_us]
    beginning = Beginning(scenario, at_us)
    reruns = [beginning.continued(number).kernel.judge.decisions for number in range(3)]
    assert 0 < len(kept) < len(original)
    assert all(decisions[: len(kept)] == kept for decisions in reruns)
    assert len({tuple(decisions) for decisions in (original, *reruns)}) == 4


def test_when_has_the_time_of_a_fork_and_only_there_every_rerun_fails():
    scenario = load(str(PAXOS_FORK / "scenario.toml"))
    original = _OriginalRun(scenario, "")
    assert original.failed_us == chainsim.open_run(PAXOS_FORK).summary.first_violation.at_us
    task = Task(scenario=scenario, failure=original.failure, tries=6)
    assert measure_point(task, 0).fails < measure_point(task, original.failed_us).fails == 6


class Numbered(Mute):
    """Sends a message of round 7, and reports a leader of term 2 only at n2."""

    def on_submit(self, token):
        if self.id == "n2":
            self.set_leader(2, self.id)
        self.send(self.others, Ballot(7))


@dataclass
class Ballot:
    round: int


def test_the_view_of_a_node_in_a_find_is_the_term_that_it_has_reported(monkeypatch):
    monkeypatch.setattr("chainsim.users_protocols.protocol_run.replay.HEALTHY_EVENTS", 20)
    steps = ", ".join(f'{{ kind = "submit", node = "n{n}", token = {n} }}' for n in (1, 2))
    run = chainsim.run(scheduled(f"{__name__}:Numbered", steps))
    assert run.summary.views == {"n1": 0, "n2": 2, "n3": 0, "n4": 0}


def test_a_forked_find_has_no_fork_of_a_ledger_and_counts_its_conflict():
    run = chainsim.run(scheduled(SELFISH, FORK))
    assert (run.fork, run.summary.first_violation.check) == (None, "agreement")
    assert run.result.metrics["reverted_blocks"] == 1


def test_the_account_of_a_saved_find_says_that_it_is_recorded(tmp_path, capsys):
    run = chainsim.run(scheduled(SELFISH, FORK), out=tmp_path)
    assert cli("replay", str(run.folder), "--timeline") == 0
    assert "This is the recorded account" in capsys.readouterr().err


def test_vary_fails_for_unknown_names_and_counts_the_skipped_steps(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("chainsim.users_protocols.protocol_run.replay.HEALTHY_EVENTS", 20)
    monkeypatch.setenv("COLUMNS", "200")
    step = '{ kind = "deliver", node = "n3", message = { from = "n1", type = "Put" } }'
    file = tmp_path / "steps.toml"
    file.write_text(resolved_toml(scheduled(f"{Mute.__module__}:Mute", step)))
    assert cli("run", str(file), "--vary", "network.loss=0,50%", "--jobs", "1") == 1
    printed = capsys.readouterr().out
    assert "1 of 1 step (skipped as impossible)" in printed
