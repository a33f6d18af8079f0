"""The rows, the backlog and the verdict of loads that rise and fall."""

from functools import cache

import pytest

import chainsim as api
from chainsim.report.wording.network.load_stages import staged_load_text
from scenarios.values.units import SECOND_US

pytestmark = pytest.mark.slow

CAPACITY_PER_HOUR = 10 * 3600
"""The network makes one block of ten requests a second."""
NETWORK = """
schema = 6
duration = "3m"
validators = 1
[consensus]
protocol = "besu"
signatures = "fast"
block_max_txs = 10
besu = { blockperiodseconds = 1, requesttimeoutseconds = 4 }
"""
SPIKE = "10s:4 1ms:40 3s:40 1ms:4 30s:4"


def text_of(stages, kind="requests", fields=""):
    pairs = (stage.split(":") for stage in stages.split())
    tables = ", ".join(f'{{ for = "{length}", rate = "{rate}/s" }}' for length, rate in pairs)
    workload = f'kind = "{kind}"\narrivals = "random"\nstages = [{tables}]\n{fields}'
    return f"{NETWORK}[[workload]]\n{workload}"


@cache
def run(stages, *settings):
    return api.run(text_of(stages), list(settings))


def load_of(stages, *settings):
    return run(stages, *settings).summary.load.steady[0]


def test_rows_of_stages_equal_a_recount_of_the_requests():
    table = run(SPIKE).requests
    times_us = list(zip(table["due_us"], table["final_us"], strict=True))
    for stage in load_of(SPIKE).stages[::2]:
        length_s = (stage.until_us - stage.from_us) // SECOND_US
        within = range(stage.from_us, stage.until_us)
        waits_us = sorted(final - due for due, final in times_us if due in within)
        assert stage.offered_per_hour * length_s == pytest.approx(len(waits_us) * 3600, abs=3600)
        assert stage.served_per_hour * length_s == 3600 * sum(end in within for _, end in times_us)
        assert stage.p50_us == waits_us[(len(waits_us) - 1) // 2]
        assert stage.backlog == sum(due < stage.until_us <= final for due, final in times_us)


def test_a_spike_that_clears_is_a_warning_and_names_its_start_and_end():
    load, outcome = load_of(SPIKE), run(SPIKE).summary.outcome
    [spell] = load.spells
    assert (load.keeps_up, outcome.tone, outcome.concerns) == (True, "warning", ("backlog",))
    assert spell.from_us == pytest.approx(11 * SECOND_US, abs=SECOND_US // 2)
    assert CAPACITY_PER_HOUR < spell.offered_per_hour <= 40 * 3600
    assert load.bottleneck.relief.setting == "consensus.block_max_txs"
    # The spike leaves 90 requests, of which the spare capacity serves six a second.
    assert spell.cleared_us == pytest.approx((14 + 15) * SECOND_US, abs=3 * SECOND_US)


def test_a_limit_must_hold_in_every_stage_and_alone_judges_a_backlog_that_clears():
    result = run(SPIKE)
    worst_us = max(stage.p50_us for stage in load_of(SPIKE).stages if stage.p50_us)
    assert result.summary.finality_us.p50 < 4 * SECOND_US < worst_us
    result.check("p50 < 20s")
    with pytest.raises(AssertionError, match=r"in stage [34]"):
        result.check("p50 < 4s")


@pytest.mark.usefixtures("without_trials")
def test_a_slow_ramp_falls_behind_from_the_capacity_on():
    load = load_of("5s:4 90s:18")
    assert load.keeps_up is False
    assert load.spells[0].offered_per_hour == pytest.approx(CAPACITY_PER_HOUR, rel=0.15)
    with pytest.raises(AssertionError, match="falls behind"):
        run("5s:4 90s:18").check("p99 < 1h")


def test_a_ramp_below_the_capacity_raises_no_concern():
    load = load_of("5s:0 40s:7 10s:0")
    assert (load.keeps_up, load.spells) == (True, ())
    assert run("5s:0 40s:7 10s:0").summary.outcome.tone == "good"


@pytest.mark.parametrize(("last_rate", "keeps_up"), [(4, True), (14, False)])
@pytest.mark.usefixtures("without_trials")
def test_a_longer_load_judges_a_last_stage_that_ends_with_a_backlog(last_rate, keeps_up):
    load = load_of(f"5s:4 1ms:30 3s:30 1s:{last_rate}")
    assert load.ends_with_backlog
    assert load.probed_us
    assert load.keeps_up is keeps_up


def test_the_shipped_spike_overloads_the_network_which_then_recovers(shipped_run):
    load = shipped_run("spike").load.steady[0]
    assert (len(load.spells), load.ends_with_backlog, load.keeps_up) == (1, False, True)


@pytest.mark.usefixtures("without_trials")
def test_two_spikes_are_two_spells():
    first, second = load_of(f"{SPIKE} {SPIKE}").spells
    assert first.cleared_us < 44 * SECOND_US < second.from_us


def test_a_backlog_that_an_outage_began_says_so():
    crash = ("validators=4", "faults=['crash nodes=v1,v2 at=10s for=5s']")
    assert [spell.in_fault for spell in load_of("5s:4 40s:4", *crash).spells] == [True]
    [spell] = load_of("5s:2 40s:2", *crash).spells
    assert (spell.in_fault, spell.is_due_to_faults, spell.from_us) == (True, True, 10 * SECOND_US)
    assert load_of("5s:2 40s:2", *crash).bottleneck is None
    assert not load_of(SPIKE).spells[0].in_fault


def test_an_overload_during_a_fault_comes_first_and_keeps_its_limit():
    faults = "faults=['crash node=v0 at=5s for=8s', 'slow-fsync node=v0 factor=2.0 at=1s']"
    load = load_of("25s:3 1ms:30 3s:30 1ms:2 15s:2", faults)
    outage, overload = load.spells
    assert (outage.is_due_to_faults, overload.is_due_to_faults) == (True, False)
    assert overload.in_fault
    assert load.largest_spell == overload
    assert load.bottleneck.relief.setting == "consensus.block_max_txs"
    text = staged_load_text(load, lambda at_us: f"<{at_us}>")
    assert text.index(f"<{overload.from_us}>") < text.index(f"<{outage.from_us}>")


@pytest.mark.usefixtures("without_summary_runs")
def test_the_results_of_one_block_have_no_outages_between_them():
    """Each large block outlasts the time-out, so validators give up as they send its replies."""
    stages = (("10s", 5), ("30s", 25), ("10s", 25), ("20s", 5), ("30s", 5))
    load = {"stages": [{"for": length, "rate": f"{rate}/s"} for length, rate in stages]}
    banks = [
        {"id": id_, "role": "bank", "city": city, "balance": ["100 million PKR"]}
        for id_, city in (("a", "karachi"), ("b", "karachi"), ("c", "islamabad"))
    ]
    parties = [{"id": "cb", "role": "central-bank", "city": "karachi"}, *banks]
    result = api.run(
        {
            "schema": 6,
            "name": "salary",
            "duration": "130s",
            "cities": ["karachi", "karachi", "islamabad", "islamabad"],
            "cpu": {"execute": "50ms"},
            "consensus": {"signatures": "fast"},
            "genesis": {"include": "none", "currencies": ["PKR"], "parties": parties},
            "workload": [{"kind": "transfers", "ordered": False} | load],
        }
    )
    lengths_us = [outage.length_us for outage in result.summary.service.outages()]
    assert min(lengths_us) > SECOND_US // 10


def test_the_curve_counts_results_when_they_came_and_gives_a_jump_no_interval():
    load, final_us = load_of(SPIKE), run(SPIKE).requests["final_us"]
    from_us = load.stages[0].from_us
    for point in load.curve:
        length_s = (point.until_us - from_us) / SECOND_US
        results = sum(from_us <= at_us < point.until_us for at_us in final_us)
        assert point.served_per_hour * length_s / 3600 == pytest.approx(results, abs=0.01)
        assert length_s >= 0.5
        from_us = point.until_us
    assert from_us > max(final_us)


@pytest.mark.parametrize(
    ("kind", "fields"),
    [
        ("transfers", ""),
        ("dvp", 'series = "PIB-5Y-05MAR2024"\nbetween = ["bank-a", "bank-b"]\nunits = 1'),
    ],
)
def test_every_arrival_of_other_workloads_falls_into_a_stage(kind, fields):
    summary = api.run(text_of("5s:1 5s:3", kind, fields), ["genesis.include=market"]).summary
    load = summary.load.steady[0]
    served = sum(stage.served_per_hour for stage in load.stages) * 5 // 3600
    assert load.results == served + load.stages[-1].backlog == 15
