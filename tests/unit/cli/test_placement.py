"""Expectations about cities, owners and downtime fail a run, and agree with ``seats``."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

import chainsim as api
from tests.unit.cli.conftest import Chainsim

NETWORK = """
schema = 6
name = "placed"
duration = "5s"
consensus.signatures = "fast"
validators = [
  { id = "a", city = "karachi", owner = "North" },
  { id = "b", city = "london" },
  { id = "c", city = "dubai", owner = "South" },
  { id = "d", city = "islamabad" },
]
reliability.city = { mtbf = "1y", mttr = "8h" }
[expect]
halt_alone_never = ["city", "owner"]
fork_alone_never = ["city", "owner"]
max_downtime_per_year = "1h"
"""
RAFT = {"consensus.protocol": "raft"}


def unmet(settings: dict[str, object], network: str = NETWORK) -> dict[str, str]:
    lines = api.run(network, settings).summary.expectations
    return {line.name: line.got for line in lines if not line.ok}


@pytest.mark.slow
def test_two_validators_in_one_city_fail_the_placement_expectations_and_junit_names_it(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    (tmp_path / "placed.toml").write_text(NETWORK)
    assert chainsim("run", "placed.toml").returncode == 0
    done = chainsim("run", "placed.toml", "--set", "validators[1].city=karachi", "--junit", "r.xml")
    assert done.returncode == 1
    cases = ElementTree.parse(tmp_path / "r.xml").iterfind(".//testcase[failure]")
    assert {case.get("name"): case[0].get("message") for case in cases} == {
        "expect halt_alone_never city": "wanted fewer than 2 validators, got 2 in karachi",
        "expect fork_alone_never city": "wanted fewer than 2 validators, got 2 in karachi",
        # Karachi is down for 8,760 h * 8 / 8,768, and the other two cities are up for 99.8 % of it.
        "expect max_downtime_per_year": "wanted at most 60m, got 8 h, of which 7.98 h from city "
        "karachi; 7 h too much",
    }


@pytest.mark.slow
def test_owner_of_two_of_four_validators_is_named() -> None:
    assert unmet({"validators[3].owner": "South"}) == {
        "halt_alone_never owner": "2 of South",
        "fork_alone_never owner": "2 of South",
    }


@pytest.mark.slow
def test_validator_without_an_owner_owns_those_that_name_it_for_gates_seats_and_faults(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    network = NETWORK.replace('"South"', '"b"')
    assert unmet({}, network) == {
        "halt_alone_never owner": "2 of b",
        "fork_alone_never owner": "2 of b",
    }
    (tmp_path / "placed.toml").write_text(network)
    assert "by owner  b; North + any 1 other" in chainsim("seats", "placed.toml").stdout
    times = {"reliability": {"owner": {"mtbf": "1y", "mttr": "8h"}}}
    report = api.seats(network, times).report["current"]
    assert report["halt"]["by_owner"][0] == {"groups": ("b",), "members": 2}
    units = {it["name"]: it["validators"] for it in report["downtime"]["units"]}
    assert units == {"North": ("a",), "b": ("b", "c")}
    crash = {"kind": "crash", "node": "owner:b", "at": "1s"}
    assert api.load(network, {"faults": [crash]}).faults[0].nodes == ("b", "c")


def test_fault_on_an_owner_hits_the_observer_that_the_gate_counts_once_it_joins() -> None:
    observers = [{"id": "e", "owner": "North"}, {"id": "f", "owner": "North"}]
    faults = [
        {"kind": "crash", "node": "owner:North", "at": "3s"},
        {"kind": "add-validator", "node": "e", "at": "1s"},
    ]
    loaded = api.load(NETWORK, {"observers": observers, "faults": faults})
    assert loaded.faults[0].nodes == ("a", "e")


def test_seats_names_an_owner_of_all_validators(chainsim: Chainsim) -> None:
    owned = ",".join(f'{{id="v{number}",owner="One"}}' for number in range(4))
    done = chainsim("seats", "explore-protocol", "--set", f"validators=[{owned}]")
    assert "by owner  One" in done.stdout


@pytest.mark.slow
def test_downtime_expectation_uses_exactly_the_figure_that_the_seats_command_reports() -> None:
    (hours,) = api.seats(NETWORK).table["downtime_hours_per_year"]
    below = int(hours * 3.6e9)
    assert list(unmet({"expect.max_downtime_per_year": f"{below}us"})) == ["max_downtime_per_year"]
    assert not unmet({"expect.max_downtime_per_year": f"{below + 1}us"})


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_seats_gives_a_range_of_downtime_only_if_a_dead_leader_keeps_its_turns(protocol) -> None:
    seats = api.seats(NETWORK, {"consensus.protocol": protocol})
    downtime = seats.downtime["current"]
    assert downtime.recurring_hours_per_year == pytest.approx(32 * (protocol == "qbft"), abs=0.5)
    assert seats.table["at_least"] == [protocol == "qbft"]


@pytest.mark.slow
def test_downtime_expectation_under_qbft_allows_for_every_turn_of_a_dead_leader() -> None:
    """Each of the four cities is down for 8 h a year, in which the quorum mostly survives."""
    qbft = {"consensus.protocol": "qbft"}
    assert list(unmet(qbft)) == ["max_downtime_per_year"]
    assert not unmet(qbft | {"expect.max_downtime_per_year": "33h"})


def test_downtime_expectation_fails_if_part_of_the_downtime_is_unknown(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("chainsim.runs.follow_ups.failover.MAX_VALIDATORS", 3)
    assert "the total is unknown" in unmet({})["max_downtime_per_year"]


@pytest.mark.slow
def test_raft_placement_tolerates_a_failed_minority_but_any_one_validator_can_fork_it() -> None:
    """Two of five validators halt PBFT, whose quorum is four, but leave Raft its majority."""
    five = NETWORK.replace("},\n]", '},\n  { id = "e", city = "karachi" },\n]')
    assert {"halt_alone_never city", "max_downtime_per_year"} == set(unmet({}, five))
    found = unmet(RAFT, five)
    assert list(found) == ["fork_alone_never city", "fork_alone_never owner"]
    assert "any one validator can fork it" in found["fork_alone_never city"]
    majority = unmet(RAFT | {"validators[2].city": "karachi"}, five)
    assert majority["halt_alone_never city"] == "3 in karachi"


@pytest.mark.parametrize(
    ("expect", "words"),
    [
        ({"max_downtime_per_year": "1h"}, "needs failure and repair times"),
        ({"fork_alone_never": ["owner"]}, "no validator has an owner"),
        ({"fork_alone_never": ["bank"]}, 'no validator has the role "bank"'),
    ],
)
def test_expectation_that_cannot_be_judged_is_refused(expect: object, words: str) -> None:
    with pytest.raises(api.Refused, match=words):
        api.load({"name": "bare", "duration": "1s", "validators": 4, "expect": expect})


@pytest.mark.slow
def test_seats_function_has_the_results_of_the_command_as_tables(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    (tmp_path / "placed.toml").write_text(NETWORK)
    found = api.seats("placed.toml", move={"b": "karachi"})
    printed = chainsim("seats", "placed.toml", "--move", "b:karachi", "--json").stdout
    assert json.loads(json.dumps(found.report)) == json.loads(printed)
    alone = [it for it in found.coalitions.rows() if it["by"] == "city" and it["size"] == 1]
    assert [(it["set"], it["can"], it["names"]) for it in alone] == [
        ("changed", "halt", "karachi"),
        ("changed", "fork", "karachi"),
    ]
    assert max(found.causes.rows(), key=lambda it: it["hours_per_year"])["cause"] == "city karachi"
