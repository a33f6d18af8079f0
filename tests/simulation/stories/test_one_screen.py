"""The short summary fits 80x24, and its timeline shows whom the faults hit, and when."""

import re

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.results.summary import FaultLine
from chainsim.results.summary_parts.node_values import Term
from nodes.touched import Deeds
from scenarios import loader
from tests.cases import sized
from tests.properties.site_relations import load
from tests.properties.sites import site_market
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import brief, fits_one_screen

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
    found = re.findall(r"^  (\S.*?) +([=X~.?]{10,})  (.*)$", text, re.MULTILINE)
    return {name: (strip, remark) for name, strip, remark in found}


def test_calm_run_has_no_timeline_and_no_row_without_news(calm):
    text = brief(calm, encoding="ascii")
    assert not lanes(text)
    assert re.findall(r"^  (\w+)  ", text, re.MULTILINE) == ["blocks", "finality"]
    assert re.search(r"everything holds: \d+ checks and 2 expectations\n", text)


def test_summary_keeps_the_height_when_all_validators_are_down():
    crash = 'faults = [{ kind = "crash", nodes = ["v0", "v1", "v2", "v3"], at = "10s" }]'
    text = brief(chainsim.run(NETWORK + crash).summary, encoding="ascii")
    assert re.search(r"blocks +3, with 3 transactions", text)
    assert re.search(r"validators +all 4 down", text)
    assert text.isascii()
    (service, uptime), (nodes, remark) = lanes(text).values()
    assert (uptime, remark) == ("uptime 50.00 %", "validators down 10 s")
    half = len(service) // 2
    assert service == nodes == "=" * half + "X" * (len(service) - half)


def test_partition_of_31_validators_has_one_lane_for_the_smaller_side(calm):
    ids = tuple(f"v{number}" for number in range(31))
    split = FaultLine(
        kind="partition", nodes=ids, groups=(ids[:21], ids[21:]), from_us=0, until_us=5 * SECOND
    )
    drawn = lanes(brief(replace(calm, faults=(split,)), encoding="ascii"))
    assert list(drawn) == ["service", "v21..v30"]
    assert drawn["v21..v30"][1] == "cut off 5 s"


def test_many_different_faults_are_folded_without_losing_a_period(calm):
    crashes = tuple(
        FaultLine(kind="crash", nodes=(f"v{n}",), from_us=n * SECOND, until_us=n * SECOND + 1)
        for n in range(0, 20, 2)
    )
    _, *drawn = lanes(brief(replace(calm, faults=crashes), encoding="ascii")).items()
    assert drawn[-1][0] == f"any of {len(crashes) - len(drawn) + 1} nodes"
    assert sum(strip.count("X") for _, (strip, _) in drawn) == len(crashes)


@pytest.mark.parametrize(
    ("nodes", "name", "remark"),
    [
        (("v0",), "v0", "validator down 20 s"),
        (("v0", "v0.desk"), "v0", "down 20 s"),
        (("v0.desk",), "v0's client", "down 20 s"),
    ],
)
def test_lane_tells_a_validator_from_its_whole_party(calm, nodes, name, remark):
    crash = FaultLine(kind="crash", nodes=nodes, from_us=0)
    assert lanes(brief(replace(calm, faults=(crash,)), encoding="ascii"))[name][1] == remark


@pytest.mark.parametrize("is_removed", [True, False])
def test_removed_validator_is_byzantine_only_until_its_last_act(calm, is_removed):
    deeds = Deeds(node="v0", counts={"added": 1}, first_us=0, last_us=5 * SECOND)
    attack = FaultLine(
        kind="byzantine", behaviour="conflicting-votes", nodes=("v0",), from_us=0, deeds=(deeds,)
    )
    term = Term(from_height=1, until_height=2 if is_removed else None)
    nodes = (replace(calm.nodes[0], terms=(term,)), *calm.nodes[1:])
    strip, _ = lanes(brief(replace(calm, faults=(attack,), nodes=nodes), encoding="ascii"))["v0"]
    assert (strip[0], strip[-1]) == ("~", "=" if is_removed else "~")


def test_a_row_names_the_missed_expectations_that_an_added_fault_set_aside(tmp_path):
    path = tmp_path / "network.toml"
    path.write_text(NETWORK + "expect = { min_height = 9999, max_view_changes = 0 }")
    scenario = loader.load(str(path), ["--fault=crash node=v3 at=1s for=1s"])
    words = " ".join(brief(chainsim.run(scenario).summary).split())
    assert "set aside missed min_height ✓ everything holds" in words
    assert "2 expectations digest" in words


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


def test_full_screen_tells_the_outage_once_and_counts_further_failed_steps():
    run = chainsim.run(WEEK)
    text = " ".join(brief(run.summary, run.scenario).split())
    assert fits_one_screen(run.summary, run.scenario)
    assert "Service stopped for 1 h" in text
    assert "and 2 more" in text
    assert "uptime 92.85 % of open hours" in text
    assert [words for words in ("no service for", "settled on time") if words in text] == []


@pytest.mark.usefixtures("shared_runs")
@pytest.mark.filterwarnings("ignore:idle time on unreliable links")
def test_nine_of_ten_generated_markets_with_one_or_two_faults_fit():
    markets = [market for market in map(site_market, range(60)) if len(market["faults"]) <= 2]
    scenarios = [load(market) for market in markets[: sized(1, 30)]]
    fits = [fits_one_screen(chainsim.run(it).summary, it) for it in scenarios]
    assert 10 * sum(fits) >= 9 * len(fits)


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
