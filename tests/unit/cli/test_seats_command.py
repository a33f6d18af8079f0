"""``chainsim seats``: coalitions and downtime per year, before and after a change."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from chainsim.runs.follow_ups import failover
from scenarios import loader
from tests.unit.cli.conftest import Chainsim


def test_adding_a_validator_changes_the_halting_coalitions(chainsim: Chainsim) -> None:
    done = chainsim("seats", "sovereign-day", "--add", "exchange:dubai", COLUMNS="200")
    assert done.returncode == 0, done.stderr
    today, then = done.stdout.split("changed: ")
    assert "7 validators, quorum 5, 2 may be Byzantine" in today
    assert "by role  bank + exchange; " in today
    assert "by city  islamabad; dubai + karachi; karachi + london" in today
    assert "8 validators, quorum 6, 2 may be Byzantine" in then
    assert "by role  exchange; " in then  # three exchanges are enough now


def test_a_collusion_holds_the_lead_only_with_a_listed_leader(chainsim: Chainsim) -> None:
    six = ("seats", "primary-crash", "--set", "validators=6")
    condition = "forcing view changes, or by holding the lead if one of its members may lead."
    listed = chainsim(*six, "--set", 'consensus.leaders=["v0","v1","v2"]', COLUMNS="300")
    assert condition in listed.stdout
    assert "out by holding the lead." in chainsim(*six, COLUMNS="300").stdout


def test_another_spelling_of_a_city_is_no_further_site(chainsim: Chainsim) -> None:
    changes = ("--move", "sbp:DUBAI", "--add", "bank:Port Louis", "--add", "bank:port-louis")
    done = chainsim("seats", "sovereign-day", *changes, "--json")
    cities = {validator["city"] for validator in json.loads(done.stdout)["changed"]["validators"]}
    assert cities == {"dubai", "islamabad", "karachi", "london", "Port Louis"}


def test_seats_lists_coalitions_by_owner_if_owners_are_given(chainsim: Chainsim) -> None:
    owned = ("--set", 'validators[4].owner="Group"', "--set", 'validators[6].owner="Group"')
    done = chainsim("seats", "sovereign-day", *owned, COLUMNS="200")
    assert "by owner  Group + any 1 other" in done.stdout


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["--add", "exchange"], "requires ROLE:CITY"),
        (["--add", "exchanges:dubai"], 'did you mean "exchange"'),
        (["--remove", "spb"], 'did you mean "sbp"'),
        (["--move", "sbp"], "requires ID:CITY"),
        (["--move", "spb:lahore"], 'did you mean "sbp"'),
        (["--remove", "sbp", "--remove", "sbp"], 'unknown validator "sbp"'),
    ],
)
def test_seats_rejects_an_invalid_membership_change(
    chainsim: Chainsim, arguments: list[str], words: str
) -> None:
    done = chainsim("seats", "sovereign-day", *arguments)
    assert done.returncode == 2
    assert words in done.stderr


VALIDATOR = 'reliability.validator={mtbf="99d",mttr="1d"}'
CITY = 'reliability.city={mtbf="999d",mttr="1d"}'


def seats(chainsim: Chainsim, scenario: str, *settings: str, more: tuple[str, ...] = ()) -> Any:
    overrides = [word for setting in settings for word in ("--set", setting)]
    done = chainsim("seats", scenario, *overrides, *more, "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def test_json_without_failure_times_has_coalitions_but_no_downtime(chainsim: Chainsim) -> None:
    found = seats(chainsim, "sovereign-day")
    assert (found["changed"], found["current"]["downtime"]) == (None, None)
    assert found["current"]["halt"]["by_city"][0] == {"groups": ["islamabad"], "members": 3}


def test_failure_times_are_in_the_resolved_toml_only_if_given() -> None:
    assert "reliability" not in loader.resolved_toml(loader.load("quick"))
    owner = (
        'validators[0].owner="A Group"',
        'reliability.owners."A Group"={mtbf="1y",mttr="1.5d"}',
    )
    scenario = loader.load("quick", (VALIDATOR, *owner))
    assert scenario.reliability is not None
    times = scenario.reliability.times("owner", "A Group")
    assert (times.mtbf, times.mttr) == (8760 * 3600 * 10**6, 36 * 3600 * 10**6)
    assert loader.load_text(loader.resolved_toml(scenario)) == scenario


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "chance"),
    [
        (("--remove", "v3"), 3 * 0.001**2 * 0.999 + 0.001**3),
        (("--move", "v3:karachi"), 0.001 + 0.999 * 0.001**2),
        (("--add", "bank:karachi"), 0.001 + 0.999 * (3 * 0.001**2 * 0.999 + 0.001**3)),
    ],
)
def test_seats_recomputes_yearly_downtime_for_each_kind_of_validator_set_change(
    chainsim: Chainsim, small: str, change: tuple[str, str], chance: float
) -> None:
    cities = 'cities=["karachi","dubai","london","islamabad"]'
    found = seats(chainsim, small, cities, CITY, more=change)
    now, then = (found[name]["downtime"]["no_quorum"] for name in ("current", "changed"))
    assert now["hours_per_year"] == pytest.approx(8760 * (1 - 0.999**4 - 0.004 * 0.999**3))
    assert then["hours_per_year"] == pytest.approx(8760 * chance)


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("timeout_s", [1, 8])
@pytest.mark.parametrize(("protocol", "timeouts", "leaders"), [("pbft", 2, 1), ("qbft", 1, 4)])
def test_failover_time_follows_the_protocol_and_its_timeout(
    chainsim: Chainsim, small: str, protocol: str, timeouts: int, leaders: int, timeout_s: int
) -> None:
    """A PBFT client waits one time-out and the backups another; QBFT waits for one round."""
    settings = (f"consensus.protocol={protocol}", f"consensus.request_timeout={timeout_s}s")
    found = seats(chainsim, small, VALIDATOR, *settings)["current"]["downtime"]
    (only,) = found["failovers"]
    assert timeouts * timeout_s < only["gap_us"] / 1e6 < (timeouts + 0.1) * timeout_s + 0.3
    assert only["per_year"] == pytest.approx(3.65 * leaders)
    added = found["hours_per_year"] - found["no_quorum"]["hours_per_year"]
    assert added == pytest.approx(only["per_year"] * only["gap_us"] / 3.6e9)


@pytest.mark.slow
def test_text_names_contributors_assumptions_and_unused_overrides(
    chainsim: Chainsim, small: str
) -> None:
    settings = (VALIDATOR, "reliability.validators.v2.mttr=2d", "consensus.protocol=qbft")
    unused = 'reliability.cities.dubai={mtbf="1y",mttr="1h"}'
    overrides = [word for setting in (*settings, unused) for word in ("--set", setting)]
    done = chainsim("seats", small, *overrides, COLUMNS="200")
    assert "any 2 validators (most often v2)" in done.stdout
    assert re.search(r"downtime per year +[\d.]+ h to [\d.]+ d ", done.stdout)
    assert "degraded per year" in done.stdout
    assert "1 turn in 4" in done.stdout
    assert "No city or owner has failure times." in done.stdout
    assert "Not counted: recovery after a quorum returns" in done.stdout
    assert "reliability.cities.dubai applies to no validator" in done.stderr


@pytest.mark.slow
def test_failover_is_unknown_in_a_city_without_latencies(chainsim: Chainsim, small: str) -> None:
    found = seats(chainsim, small, VALIDATOR, more=("--add", "bank:lahore"))["changed"]["downtime"]
    assert found["failover_hours_per_year"] is None
    assert 'unknown city "lahore"' in found["failover_problem"]
    assert found["hours_per_year"] == found["no_quorum"]["hours_per_year"] > 0


@pytest.mark.slow
def test_failover_time_is_a_lower_bound_if_its_simulation_reaches_the_message_limit(
    chainsim: Chainsim, small: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    (whole,) = seats(chainsim, small, VALIDATOR)["current"]["downtime"]["failovers"]
    monkeypatch.setattr(failover, "MAX_MESSAGES", 70)
    (cut,) = seats(chainsim, small, VALIDATOR)["current"]["downtime"]["failovers"]
    assert (whole["lower_bound"], cut["lower_bound"]) == (False, True)
    assert 0 < cut["gap_us"] < whole["gap_us"]
    assert "downtime per year  over " in chainsim("seats", small, "--set", VALIDATOR).stdout


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_failover_takes_an_extra_timeout_if_two_successive_leaders_share_the_failed_city(
    chainsim: Chainsim, small: str, protocol: str
) -> None:
    cities = 'cities=["karachi","london","dubai","dubai","karachi","islamabad","frankfurt"]'
    found = seats(chainsim, small, "validators=7", cities, CITY, f"consensus.protocol={protocol}")
    one, two = found["current"]["downtime"]["failovers"]
    assert (two["leaders_in_a_row"], two["failed_name"]) == (2, "dubai")
    assert 1.8e6 < two["gap_us"] - one["gap_us"] < 4.5e6


@pytest.mark.parametrize(
    ("cities", "protocol", "needed", "remedy"),
    [
        ("aaabbcc", "pbft", 4, "at most 2, so they need 4 cities"),
        ("aaaabcd", "pbft", 4, None),
        ("aabcd", "pbft", 5, "at most 1, so they need 5 cities"),
        ("abc", "raft", 3, None),
        ("aaabb", "raft", 3, "at most 2, so they need 3 cities"),
        ("ab", "raft", None, "add validators"),
    ],
)
def test_seats_says_when_no_placement_survives_the_loss_of_each_city(
    chainsim: Chainsim, cities: str, protocol: str, needed: int | None, remedy: str | None
) -> None:
    validators = ",".join(f'{{id="v{n}",city="{city}"}}' for n, city in enumerate(cities))
    Path("placed.toml").write_text(
        f'schema = 6\nname = "placed"\nduration = "1s"\nvalidators = [{validators}]\n'
        f'consensus.protocol = "{protocol}"\n'
        'network.latency = { kind = "constant", value = "2ms" }\n'
    )
    shown = chainsim("seats", "placed.toml", COLUMNS="200").stdout
    assert remedy in shown if remedy else "No placement" not in shown
    report = json.loads(chainsim("seats", "placed.toml", "--json").stdout)
    assert report["current"]["cities_needed"] == needed
