"""``explore --worst`` in a long scenario: attacks around the business, and the budget of events."""

from pathlib import Path
from typing import Any

import pytest

from chainsim import sweep
from chainsim.api.results import Sweep
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.generate.strategies.attacks import Attacks
from chainsim.explore.sweep import search
from chainsim.explore.sweep.outcome import run_scenario
from scenarios.faults.windows import active_windows
from scenarios.loader import load, load_text
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.plan.submissions import plan_of
from scenarios.support.rng import Stream
from tests.unit.cli.conftest import Chainsim
from tests.unit.explore.support import QUICK

pytestmark = pytest.mark.slow

MINUTE_US = 60_000_000
DAYS = """
schema = 6
name = "days"
duration = 2027-03-02T17:00:00
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }
network.latency = { kind = "constant", value = "20ms" }
consensus.signatures = "fast"
validators = 4

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "central-bank", role = "central-bank" },
  { id = "a", role = "bank" },
  { id = "b", role = "bank" },
]
accounts = [{ id = "a/cash", owner = "a", balance = ["9.00 USD"] }, { id = "b/cash", owner = "b" }]

[[workload]]
kind = "days"
start = "500ms"  # No attack can begin before a step at time 0.

[[workload]]
kind = "log"
rows = [{ date = 2027-03-02, time = "11:00", from = "a", to = "b", amount = "1.00 USD" }]
"""
OUTAGE = """
[[faults]]
kind = "crash"
node = "v3"
at = 2027-03-02T10:59:00
until = 2027-03-02T11:05:00
"""


def clogged(text: str, out: Path, **options: Any) -> Sweep:
    """A search whose only attack clogs the leader's links, which prevents skipping."""
    options = {"kinds": "clog", "seeds": 1, "jobs": 1, "shrink": False, "out": out} | options
    return sweep(text, worst="longest_wait", **options)


def longest_wait_us(file: str) -> int:
    return run_scenario(load(file), metric="longest_wait").effect.value


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_timed_attacks_are_valid_hit_a_step_and_leave_the_nights_skippable(protocol: str) -> None:
    base = load_text(DAYS, overrides=[f"consensus.protocol={protocol}"])
    attacks, stream = Attacks(base, FaultModel(triggered=0), 1), Stream(1, "test")
    steps_us = {step.at_us for step in plan_of(base)}
    for method in attacks.methods:
        for plain in (True, False):
            attack = attacks.admit(attacks.fresh(method, ("v0",), stream, plain=plain))
            scenario = attacks.business.confined(attacks.scenario(attack), ())
            assert not problems(scenario)
            hit = set()
            for fault in scenario.faults:
                [window] = active_windows(fault, base.duration)
                active = range(window.from_us, (window.until_us or base.duration) + 1)
                hit |= {at_us for at_us in steps_us if at_us in active}
                piles_up = (method, protocol) == ("pause", "raft")
                assert (fault.is_steady() and not piles_up) or len(active) < MINUTE_US, method
            assert hit or method in ("late-start", "bit-rot"), method  # these precede a step
            if plain and protocol != "raft" and not attack.faults[0].is_steady():
                assert hit == steps_us, method


def test_a_leader_of_raft_fails_just_before_a_step() -> None:
    text = DAYS.replace("validators = 4", 'validators = 3\nconsensus.protocol = "raft"')
    base = load_text(text)
    attacks, stream = Attacks(base, FaultModel(), 1), Stream(1, "test")
    drawn = (attacks.fresh("crash", ("v0",), stream, plain=True) for _ in range(12))
    payment_us = plan_of(base)[-1].at_us
    assert any(0 <= payment_us - it.faults[0].at < 1_000_000 for it in drawn)


def test_a_shrunk_attack_that_rests_reproduces_its_figure(tmp_path: Path) -> None:
    worst = clogged(DAYS, tmp_path, shrink=True).report.worst
    [attack] = worst.attacks
    assert attack.shrunk
    assert not worst.over_budget
    assert longest_wait_us(attack.file) == attack.effect.value > 10 * worst.baseline.value


def test_an_attack_does_not_rest_while_a_request_waits(tmp_path: Path) -> None:
    [attack] = clogged(DAYS + OUTAGE, tmp_path).report.worst.attacks
    assert longest_wait_us(attack.file) == attack.effect.value >= 5 * MINUTE_US
    assert "only around the business" in attack.description[0]


def test_a_run_over_budget_is_counted_saved_and_resumed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(search, "MAX_GROWTH", 0)
    monkeypatch.setattr(search, "SPARE_EVENTS", 5_000)
    found = clogged(DAYS + OUTAGE, tmp_path)
    worst = found.report.worst
    assert (worst.over_budget, worst.unknown, found.report.undecided_seeds) == (1, 0, ())
    assert "but 1 did not finish" in found.verdict
    assert "5,000 events for a run; the worst longest_wait, or a violation, may be" in found.verdict
    [shorter], [unfinished] = worst.attacks, worst.over_budget_files
    assert longest_wait_us(shorter.file) == shorter.effect.value < MINUTE_US
    assert longest_wait_us(unfinished) >= 5 * MINUTE_US
    resumed = clogged(DAYS + OUTAGE, tmp_path, resume=True).report
    assert (resumed.resumed, resumed.worst) == (1, worst)


def test_a_short_scenario_has_no_budget(tmp_path: Path) -> None:
    assert clogged(QUICK, tmp_path).report.worst.max_events is None


def test_a_long_search_announces_itself_in_a_pipe(chainsim: Chainsim, tmp_path: Path) -> None:
    (tmp_path / "days.toml").write_text(DAYS)
    options = ("--kinds", "clog", "--seeds", "1", "--jobs", "1", "--no-shrink")
    done = chainsim("explore", "./days.toml", "--worst", "longest_wait", *options)
    assert "Running days as it is, and then under up to 1 attack." in done.stderr
