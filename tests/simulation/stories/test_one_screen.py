"""The short summary fits 80x24, and its timeline shows whom the faults hit, and when."""

import re

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.report.wording.outcome.verdict import counted_expectations
from chainsim.results.values.summary import FaultLine
from nodes.touched import Deeds
from scenarios import loader
from tests.options import load
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import brief, fits_one_screen, invoke

SECOND = 1_000_000
NETWORK = """
schema = 6
name = "network"
validators = 4
duration = "20s"
consensus.signatures = "fast"
workload = [{ kind = "requests", rate = "1/s", start = "0s", stop = "3s" }]
"""


@pytest.fixture(scope="module")
def calm():
    return chainsim.run(NETWORK).summary


def lanes(text):
    """The strip and the remark of each lane of a timeline in ASCII, by its name."""
    found = re.findall(r"^  (\S.*?) +([=X~.?]{10,})  (.*(?:\n {20,}.*)*)", text, re.MULTILINE)
    return {name: (strip, " ".join(remark.split())) for name, strip, remark in found}


@pytest.mark.slow
def test_calm_run_has_no_timeline_and_no_row_without_news(calm):
    text = brief(calm, encoding="ascii")
    assert not lanes(text)
    assert re.findall(r"^  (\w+)  ", text, re.MULTILINE) == ["load", "blocks", "finality"]
    assert re.search(r"everything holds: \d+ checks\n", text)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "changes", "counted"),
    [
        ({}, {}, []),
        ({"expect.min_height": 1}, {}, ["min_height"]),
        ({"expect.within": "10s"}, {}, ["liveness"]),
        ({}, {"pay": "900 USD", "expect_code": "E_FUNDS"}, ["verb"]),
        ({}, {"pay": "900 USD"}, ["verb"]),  # an implied expectation that fails the run
    ],
)
def test_closing_line_counts_only_stated_expectations(settings, changes, counted):
    payment = {"pay": "10 USD", "from": "alice", "to": "bob"} | changes
    steps = [{"issue": "100 USD", "to": "alice"}, payment]
    summary = chainsim.run({"parties": ["alice", "bob"], "steps": steps}, settings).summary
    assert [line.subject for line in counted_expectations(summary)] == counted


@pytest.mark.slow
def test_summary_keeps_the_height_when_all_validators_are_down():
    crash = 'faults = [{ kind = "crash", nodes = ["v0", "v1", "v2", "v3"], at = "10s" }]'
    text = brief(chainsim.run(NETWORK + crash).summary, encoding="ascii")
    assert re.search(r"blocks +3, with 3 user transactions", text)
    assert re.search(r"validators +all 4 down", text)
    assert text.isascii()
    (service, uptime), (nodes, remark) = lanes(text).values()
    assert uptime == "uptime 50.00 %, down for at least 10 s"
    assert remark == "4 validators (leader v0) down, 00:00:10 to the end"
    half = len(service) // 2
    assert service == nodes == "=" * half + "X" * (len(service) - half)


@pytest.mark.slow
def test_partition_of_31_validators_has_one_lane_for_the_smaller_side(calm):
    ids = tuple(f"v{number}" for number in range(31))
    split = FaultLine(
        kind="partition", nodes=ids, groups=(ids[:21], ids[21:]), from_us=0, until_us=5 * SECOND
    )
    nodes = tuple(replace(calm.nodes[0], id=id_) for id_ in ids)
    drawn = lanes(brief(replace(calm, faults=(split,), nodes=nodes), encoding="ascii"))
    assert list(drawn) == ["service", "v21..v30"]
    assert drawn["v21..v30"][1] == "10 validators cut off, 00:00 to 00:00:05"


def test_many_different_faults_are_folded_without_losing_a_period(calm):
    crashes = tuple(
        FaultLine(kind="crash", nodes=(f"v{n}",), from_us=n * SECOND, until_us=n * SECOND + 1)
        for n in range(0, 20, 2)
    )
    _, *drawn = lanes(brief(replace(calm, faults=crashes), encoding="ascii")).items()
    assert drawn[-1][1][1].startswith(f"{len(crashes) - len(drawn) + 1} more faults: crash v12, ")
    assert sum(strip.count("X") for _, (strip, _) in drawn) == len(crashes)


@pytest.mark.parametrize(
    ("nodes", "name", "target"),
    [
        (("v0",), "v0", "validator"),
        (("v0", "v0.desk"), "v0", "validator and client"),
        (("v0.desk",), "v0", "client"),
        (("dealer-a",), "dealer-a", "client"),
    ],
)
def test_lane_tells_a_validator_from_its_whole_party(calm, nodes, name, target):
    crash = FaultLine(kind="crash", nodes=nodes, from_us=0)
    _, remark = lanes(brief(replace(calm, faults=(crash,)), encoding="ascii"))[name]
    assert remark == f"{target} down, 00:00 to the end"


def test_lane_of_several_parties_says_which_is_the_client(calm):
    crash = FaultLine(kind="crash", nodes=("v0", "dealer-a"), from_us=0)
    words = " ".join(brief(replace(calm, faults=(crash,))).split())
    assert "validator (v0) and client (dealer-a) down" in words


@pytest.mark.slow
@pytest.mark.parametrize(("at", "target"), [("0s", "candidate"), ("15s", "validator")])
def test_lane_tells_a_candidate_from_a_validator(at, target):
    steps = 'steps = [{ at = "1s", admit = "new" }]\n'
    crash = f'faults = [{{ kind = "crash", node = "new", at = "{at}", for = "3s" }}]'
    run = chainsim.run(NETWORK + steps + crash)
    _, remark = lanes(brief(run.summary, run.scenario, encoding="ascii"))["new"]
    assert remark.startswith(f"{target} down")


def test_lane_of_an_attack_ends_with_its_last_act(calm):
    deeds = Deeds(node="v0", counts={"added": 1}, first_us=0, last_us=5 * SECOND)
    attack = FaultLine(
        kind="byzantine", behaviour="conflicting-votes", nodes=("v0",), from_us=0, deeds=(deeds,)
    )
    strip, remark = lanes(brief(replace(calm, faults=(attack,)), encoding="ascii"))["v0"]
    assert (strip[0], strip[-1]) == ("~", "=")
    assert remark.endswith("first at 00:00, last at 00:00:05")


@pytest.mark.slow
def test_finality_explains_a_wait_that_outlasts_the_outage():
    run = chainsim.run(load("programme", ["--fault=crash node=primary at=5s for=10s"]))
    words = " ".join(brief(run.summary, run.scenario).split())
    outage, slowest, part = re.findall(r"(?:stopped for|slowest|including up to) ([\d.]+) s", words)
    assert float(outage) < float(part) <= float(slowest)


@pytest.mark.slow
def test_money_that_still_waits_opens_the_summary_before_its_unfinished_steps():
    run = chainsim.run(load("programme", ["--fault=crash node=bank-a at=3s"]))
    words = " ".join(brief(run.summary, run.scenario).split())
    assert re.search(r"seed 1 [\d.]+ million USD remained open", words)
    assert "Bank A was absent (no result)" in words


def test_lane_tells_an_even_split_from_an_isolation(calm):
    sides = (("v0", "v1"), ("v2", "v3"))
    split = FaultLine(kind="partition", nodes=sides[0], groups=sides, from_us=0)
    _, remark = lanes(brief(replace(calm, faults=(split,)), encoding="ascii"))["v0, v1"]
    assert remark.startswith("network split, with 2 validators on one side")


@pytest.mark.slow
def test_concern_stays_when_the_story_is_cut(calm):
    doubt = replace(calm.checks[0], doubt="a check is in doubt")
    faults = tuple(
        FaultLine(kind=kind, nodes=(f"validator-with-a-long-name-{n}",), from_us=n * SECOND)
        for n, kind in enumerate(("crash", "pause", "isolate", "slow") * 3)
    )
    summary = replace(calm, checks=(doubt, *calm.checks[1:]), faults=faults)
    assert fits_one_screen(summary, None)
    assert "a check is in doubt" in " ".join(brief(summary).lower().split())


WEEK = """
schema = 6
name = "week"
duration = 2027-04-13T20:00:00
calendar = { start = 2027-04-12, hours = "09:00-16:00" }
validators = ["treasury", "central", "lake", "coast"]
consensus.signatures = "fast"
steps = [
  { at = 2027-04-12T10:00:00, pay = "1 KES", from = "lake", to = "coast" },
  { at = 2027-04-13T10:00:00, freeze = "lake" },
  { at = 2027-04-13T11:00:00, pay = "2 KES", from = "lake", to = "coast" },
  { at = 2027-04-13T12:00:00, pay = "3 KES", from = "lake", to = "coast" },
  { at = 2027-04-13T13:00:00, pay = "4 KES", from = "lake", to = "coast" },
]
faults = [{ kind = "crash", nodes = ["lake", "coast"], at = 2027-04-12T11:00:00, for = "1h" }]

[genesis]
include = "none"
currencies = ["KES"]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "central", role = "central-bank" },
  { id = "lake", role = "bank", balance = ["100 KES"] },
  { id = "coast", role = "bank" },
]
"""


@pytest.mark.slow
def test_full_screen_tells_the_outage_once_and_counts_further_failed_steps():
    run = chainsim.run(WEEK)
    text = " ".join(brief(run.summary, run.scenario).split())
    assert fits_one_screen(run.summary, run.scenario)
    assert "At 11:00 on Monday 12 April, service stopped for 1 h" in text
    counted = re.search(r"and (\d) more step", text)
    rows, _, closing = text.partition("✗ an expectation fails: ")
    assert 'KES from lake to coast" failed, and 2 more' in closing
    assert rows.count("KES from lake") + (int(counted[1]) if counted else 0) == 3
    assert "uptime 92.85 % of 14 h open" in text
    assert [words for words in ("no service for", "settled on time") if words in text] == []


@pytest.mark.slow
def test_uptime_names_the_open_hours_and_the_part_of_an_outage_within_them():
    run = chainsim.run(WEEK.replace('12T11:00:00, for = "1h"', '12T15:00:00, for = "3h"'))
    _, remark = lanes(brief(run.summary, run.scenario, encoding="ascii"))["service"]
    assert remark == "uptime 92.85 % of 14 h open, down for 3 h (1 h while open)"


@pytest.mark.slow
def test_run_that_a_fault_lengthened_gives_its_uptime_and_the_time_that_counts(tmp_path):
    (path := tmp_path / "network.toml").write_text(NETWORK, "utf-8")
    fault = "crash node=v0,v1 at=10m for=10m"
    assert invoke("run", str(path), "--fault", fault, "--out", str(tmp_path / "runs"))[0] == 0
    (folder,) = (tmp_path / "runs").glob("network-*")
    text = brief(chainsim.open_run(folder).summary, encoding="ascii")
    assert lanes(text)["service"][1] == "uptime 49.91 % of 20 min, down for 10 min"


@pytest.mark.slow
@pytest.mark.parametrize("end", ["2027-07-12T23:59:59", "2027-07-13T20:00:00"])
def test_axis_begins_and_ends_with_the_lanes(end):
    settings = [f"duration={end}", "calendar.start=2027-07-12"]
    crash = 'faults = [{ kind = "crash", node = "v0", at = "1s", until = "86398s" }]'
    summary = chainsim.run(loader.load_text(NETWORK + crash, overrides=settings)).summary
    for name in ("v0", "v" * 10, "v" * 18):  # A longer name leaves less room for the strips.
        renamed = replace(summary, faults=(replace(summary.faults[0], nodes=(name,)),))
        lines = brief(renamed, encoding="ascii").splitlines()
        (place,) = (place for place, line in enumerate(lines) if line.startswith("  service "))
        strip = re.search(r"[=X~.]{10,}", lines[place])
        assert re.search(r"\S.*\S", lines[place - 1]).span() == strip.span()


@pytest.mark.slow
def test_refusal_of_another_step_does_not_follow_an_unpaid_payment():
    steps = """steps = [
  { at = 2027-04-12T10:00:00, pay = "500 KES", from = "lake", to = "coast", \
expect_code = "E_FREE_BAL" },
  { at = 2027-04-12T12:00:00, pay = "1 KES", from = "lake", to = "coast" },
]
faults = [{ kind = "crash", node = "owner:lake", at = 2027-04-12T11:00:00 }]
"""
    run = chainsim.run(re.sub(r"steps = .*(?=\[genesis)", steps, WEEK, flags=re.DOTALL))
    text = " ".join(brief(run.summary, run.scenario).split())
    assert "1.00 KES missed its deadline" in text
    assert "ledger refused" not in text
    assert events(run.summary)[0].startswith("refused payment | by lake")
