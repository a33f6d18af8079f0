"""A stall of an external protocol is described by facts, and no harmless fault is blamed."""

import json
import shlex
import sys
from collections.abc import Callable, Iterator
from io import StringIO
from pathlib import Path

import pytest
from rich.console import Console

from chainsim.checks.base import Stall
from chainsim.checks.stall_facts import Conflict, StallFacts
from chainsim.report.terminal.summary import print_summary
from chainsim.results.values.summary import RunSummary, from_json, to_json
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.trace import activity
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load_text
from tests.unit.cli.conftest import Chainsim, chainsim, process

pytestmark = pytest.mark.slow

__all__ = ["chainsim", "process"]

# v0 orders the tokens, and the others poll it for its log.
CHILD = """
import json, sys
bug, ids, log, ticks = sys.argv[1], {}, [], 0
def timer(name, ms): return dict(type="timer", name=name, after_us=1000 * ms)
def send(to, kind, data): return dict(type="send", to=to, kind=kind, data=data)
def decide(log): return [dict(type="decide", index=n, token=t) for n, t in enumerate(log, 1)]
for event in map(json.loads, sys.stdin):
    kind, me, out = event["type"], ids.get(event.get("instance")), []
    if kind == "hello":
        out = dict(version=1, fault_model="crash", links="datagram", progress_us=500_000)
        out["features"] = ["mempool"]
    elif kind == "boot":
        ids[event["instance"]] = event["id"]
        if event["id"] != "v0" and not (bug == "no-timer" and event["now_us"]):
            out = [timer("poll", 100)]
    elif kind == "submit" and me == "v0" and event["token"] not in log:
        first = ids.setdefault("first", event["token"])
        if not (bug == "starve" and event["token"] == first or bug == "deaf" and log):
            log.append(event["token"])
            out = decide(log)
    elif kind == "timer" and event["name"] == "poll":
        ticks += bug == "deaf"
        out = [timer("poll", 100 + ticks), send("v0", "poll", {})]
        out += [dict(type="claim", key="vote/2", value=me == "v1")]
    elif kind == "receive" and me == "v0":
        is_deaf = bug == "deaf" and event["now_us"] > 400_000
        out = [timer("lease", 900)] + [send(event["from"], "log", log)] * (not is_deaf)
    elif kind == "receive":
        out = decide(event["data"])
    print(json.dumps(out), flush=True)
"""
SCENARIO = """
schema = 6
name = "facts"
duration = "6s"
calendar.day = "20s"
validators = 4
workload = [{ kind = "requests", rate = "2/s", arrivals = "even", start = "10ms", stop = "5s" }]
faults = [{ kind = "crash", node = "v3", at = "250ms", for = "10ms" }]
[consensus]
block_max_txs = 1
request_timeout = "200ms"
view_change_timeout = "200ms"
signatures = "fast"
"""
# All nodes gossip, and change their term until a given time. No request is decided, or just one.
IDLE_CHILD = """
import json, sys
bug, until_ms = sys.argv[1].split(":")
ids, tokens = {}, []
def timer(name, ms): return dict(type="timer", name=name, after_us=1000 * ms)
for event in map(json.loads, sys.stdin):
    kind, me, out = event["type"], ids.get(event.get("instance")), []
    now_ms = event.get("now_us", 0) // 1000
    if kind == "hello":
        out = dict(version=1, fault_model="byzantine", links="datagram", progress_us=2_000_000)
        out["features"] = ["mempool"]
    elif kind == "boot":
        ids[event["instance"]] = event["id"]
        out = [timer("tick", 100), timer("once", 10)]
    elif kind == "submit":
        tokens += [event["token"]] * (event["token"] not in tokens)
    elif kind == "timer" and event["name"] == "tick":
        term = 1 + min(now_ms, int(until_ms)) // 300
        out = [timer("tick", 100), dict(type="leader", term=term, id=f"v{term % 4}")]
        for name in ["gossip"] + ["intro"] * (now_ms < 150):
            to, data = f"v{(int(me[1]) + 1) % 4}", dict(n=now_ms)
            out += [dict(type="send", to=to, kind=name, term=term, data=data, mutable={"n": ["n"]})]
        if bug == "empty":
            token = tokens[1] if now_ms // 100 == 7 else None
            out += [dict(type="decide", index=now_ms // 100, token=token)]
    print(json.dumps(out), flush=True)
"""
SPLIT = 'faults=[{kind="partition", groups=[["v0", "v2"], ["v1", "v3"]], at="%s", until="1s"}]'
Run = Callable[..., RunSummary]


@pytest.fixture
def run(tmp_path: Path) -> Iterator[Run]:
    def with_bug(bug: str, *overrides: str, child: str = CHILD) -> RunSummary:
        (tmp_path / "child.py").write_text(child, "utf-8")
        command = shlex.join([sys.executable, "-S", str(tmp_path / "child.py"), bug])
        scenario = load_text(SCENARIO, overrides=[setting(command), *overrides])
        return summarise(scenario, build(scenario).run(), 0)

    yield with_bug
    commands.revoke()


def stall_of(summary: RunSummary) -> Stall:
    assert summary.first_violation is not None
    assert summary.first_violation.stall is not None
    return summary.first_violation.stall


def facts_of(summary: RunSummary) -> StallFacts:
    stall = stall_of(summary)
    assert (stall.cause, stall.setting) == ("unknown", "")
    assert stall.facts is not None
    return stall.facts


def printed(summary: RunSummary) -> str:
    output = StringIO()
    print_summary(Console(file=output, width=80), from_json(to_json(summary)))
    return " ".join(output.getvalue().split())


def test_a_single_stalled_node_is_named_with_its_last_message_and_lost_timer(run: Run) -> None:
    summary = run("no-timer")
    facts = facts_of(summary)
    assert [node.restarts_us for node in facts.nodes] == [(), (), (), (260_000,)]
    poll = next(kind for kind in facts.ongoing if kind.kind == "poll")
    assert (poll.lapsed, poll.reactions) == ((("v3", 200_000),), (("v0", ("log",)),))
    text = printed(summary)
    assert "Unlike its peers, v3 sent no poll (last at 200 ms)" in text
    assert "No timer is pending at v3." in text
    assert "at v1, v2 it keeps firing (100 ms, not growing); at v3 it was not set again" in text


def test_a_stopped_chain_shows_unanswered_messages_timers_and_split_votes(run: Run) -> None:
    facts = facts_of(run("deaf", 'faults=[{kind="torn-write", node="v1", at="1s"}]'))
    assert [(fault.kind, fault.from_us) for fault in facts.faults] == [("torn-write", 10**6)]
    [poll], [log] = facts.ongoing, facts.stopped
    assert (poll.kind, poll.is_repeated, poll.answered, log.kind) == ("poll", True, 0, "log")
    [lease], [polling] = facts.nodes[0].timers, facts.nodes[1].timers
    assert (lease.state, lease.trigger) == ("postponed", "poll")
    assert (polling.state, polling.trend) == ("firing", "growing")
    assert facts.nodes[1].claims == (("vote/2", "true"),)
    assert facts.conflicts == (Conflict("vote/2", (("true", ("v1",)), ("false", ("v2", "v3")))),)


def test_a_last_message_that_was_dropped_is_reported_as_such(run: Run) -> None:
    drop = 'faults=[{kind="mangle", from="v0", drop=true, at="250ms", for="200ms"}]'
    [log] = facts_of(run("deaf", drop)).stopped
    assert [len(last.missed) for last in log.last] == [1]


def test_a_starved_request_is_traced_while_others_are_decided(run: Run) -> None:
    text = printed(run("starve"))
    assert "The request was submitted to v0, v1, v2, v3, and appeared in no message." in text


def test_a_fault_that_removes_the_quorum_is_named_as_the_cause(run: Run) -> None:
    stall = stall_of(run("none", 'faults=[{kind="crash", nodes=["v0", "v1"], at="1s"}]'))
    assert (stall.cause, stall.setting, stall.facts) == ("validators-down", "faults[0]", None)


@commands.temporary_permissions()
def test_a_sweep_prints_the_facts_of_its_first_stall(
    chainsim: Chainsim, process: Chainsim, tmp_path: Path
) -> None:
    (tmp_path / "child.py").write_text(CHILD, "utf-8")
    (tmp_path / "facts.toml").write_text(SCENARIO, "utf-8")
    child = shlex.join([sys.executable, "-S", str(tmp_path / "child.py"), "deaf"])
    command = ["explore", "./facts.toml", "--exec", child, "--seeds=1", "--jobs=1", "--no-shrink"]
    output = chainsim(*command).stdout
    assert "in 1 seed, first with seed 0" in output
    assert "poll: at v1, v2, v3 it keeps firing" in output
    done = process(*command, "--json")
    [sweep] = json.loads(done.stdout)["sweeps"]
    assert sweep["groups"][0]["stall"]["facts"]["quorum"] == 3
    assert "waited" not in done.stderr


@pytest.mark.parametrize(("until_ms", "category"), [(700, "deadlock"), (60_000, "livelock")])
def test_only_terms_that_still_change_are_a_livelock(
    run: Run, until_ms: int, category: str
) -> None:
    summary = run(f"idle:{until_ms}", SPLIT % "650ms", child=IDLE_CHILD)
    assert [check.categories for check in summary.checks if not check.ok] == [(category,)]
    if category == "deadlock":
        last = summary.service.periods[-1]
        assert (last.state, last.reason.kind, last.from_us) == ("stalled", "unexplained", 10**6)


def test_every_lost_message_is_listed_and_nobody_is_said_to_catch_up(run: Run) -> None:
    text = printed(run("idle:0", SPLIT % "0s", child=IDLE_CHILD))
    assert all(f"that of v{n} never reached v{(n + 1) % 4}" in text for n in range(4))
    assert "No response was ever seen to: gossip." in text
    assert "catch up" not in text
    summary, _, tables = text.partition("Checks")
    assert summary.count("suspect") == 1
    assert tables.count("suspect") == 2  # in the table of checks, and as the first violation


def test_timers_that_were_last_set_at_different_times_are_not_merged(run: Run) -> None:
    text = printed(run("idle:0", child=IDLE_CHILD))
    assert "v2 it was last set at 0 s, and has fired; at v3 it was last set at 260 ms" in text


def test_a_chain_of_empty_blocks_is_not_said_to_stand_or_to_serve_others(run: Run) -> None:
    summary = run("empty:0", "faults=[]", child=IDLE_CHILD)
    assert "other requests had been decided until 70" in stall_of(summary).activity
    assert "blocks were empty" in stall_of(summary).activity
    assert printed(summary).count("decides only empty blocks") == 4
    assert "No response" not in printed(summary)


def test_byzantine_acts_are_listed_by_kind_with_their_receivers(run: Run) -> None:
    fault = 'faults=[{kind="byzantine", behaviour="alter-messages", node="v3", until="2s"}]'
    summary = run("idle:0", fault, child=IDLE_CHILD)
    [gossip] = [acts for acts in facts_of(summary).acts if acts.kind == "gossip"]
    assert "v0" in gossip.receivers
    assert "none. A fault at another time makes v3 count as Byzantine." in printed(summary)


def test_the_facts_say_when_early_steps_were_not_kept(
    run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(activity, "EARLIER_STEPS", 10)
    assert "were not kept" not in printed(run("deaf"))
    monkeypatch.setattr(activity, "MAX_STEPS", 50)
    assert "were not kept" in printed(run("deaf"))
