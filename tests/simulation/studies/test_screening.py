"""Screening gives the amounts of full runs, confirms the worst rows, and refuses the rest."""

import csv
import io
import os
import signal
from concurrent.futures import BrokenExecutor
from unittest.mock import patch
from xml.etree import ElementTree

import pytest
from msgspec.structs import replace

from chainsim import vary
from chainsim.api.loading import load
from chainsim.cli import main
from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import undisturbed
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.stress.outages.variants import Variants
from chainsim.studies.stress.screening import estimates, rows
from chainsim.studies.stress.screening.probe import FaultProbe
from chainsim.support.exit_codes import Refused
from scenarios.loading.converting.moved_outages import with_moved_outages
from tests.cases import sized
from tests.points import point_of
from tests.simulation.studies.estimated import estimate
from tests.simulation.studies.screened_day import DAY

pytestmark = pytest.mark.usefixtures("shared_runs")

MINUTE_US = 60_000_000
AT_THE_CLOSE = {
    "faults[0].node": ["every:party", "city:north"],
    "faults[0].at": ["2027-03-01T16:30:00"],
}


def values(result):
    """The failed or late euros of each target, and whether its row is only screened."""
    return {
        row.point[0].partition("=")[2]: (
            row.money.impact("EUR").value_failed_or_late // 100,
            row.is_screened,
        )
        for row in result.rows
    }


@pytest.mark.slow
def test_a_screened_test_has_the_values_worked_out_by_hand_and_confirms_the_worst_three():
    result = vary(DAY, AT_THE_CLOSE, screen=True)
    assert values(result) == {
        "city:north": (171, False),
        "a": (170, False),
        "b": (70, False),
        "c": (1, True),
        "cb": (0, True),
    }
    assert all(row.estimate.impacts == row.money.impacts for row in result.rows[:3])
    assert [row.money.harms for row in result.rows[3:]] == [("late",), ()]
    assert result.verdict.startswith("0 of 3 runs fail")


@pytest.mark.slow
def test_a_row_that_its_full_run_demotes_lets_the_next_one_be_confirmed(monkeypatch):
    true_row = rows.screened_row

    def exaggerated(point, seed, money, halt_us):
        (impact,) = money.impacts
        value = impact.value_failed_or_late or 10**9
        money = replace(money, impacts=(replace(impact, value_failed_or_late=value),))
        return true_row(point, seed, money, halt_us)

    monkeypatch.setattr(rows, "screened_row", exaggerated)
    result = vary(DAY, AT_THE_CLOSE, screen=True, jobs=2)
    assert [target for target, (_, is_screened) in values(result).items() if is_screened] == ["c"]
    assert (result.table["rank_value"][-1], result.table["screened_value"][-1]) == (0, 10**9)


@pytest.mark.slow
def test_a_row_that_stops_early_has_the_figures_of_one_that_runs_to_the_end(monkeypatch):
    early, market = estimate(load(DAY))
    assert market.now_us < 12 * 60 * MINUTE_US
    assert early.impact("EUR").extra_liquidity == (200 - 5 - 45) * 100
    monkeypatch.setattr(estimates, "state_of", lambda _market: None)
    whole, market = estimate(load(DAY))
    assert market.now_us > 16 * 60 * MINUTE_US
    # After the outage, the network has a pace of its own, which differs by microseconds.
    [harm] = whole.total_harm
    assert abs(early.total_harm[0].mean_delay_us - harm.mean_delay_us) < 1000
    same_delay = replace(early.total_harm[0], mean_delay_us=harm.mean_delay_us)
    assert replace(early, total_harm=(same_delay,)) == whole


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "kind", "node", "at"),
    [
        ("qbft", "isolate", "bank-a", "03T11"),
        *sized(
            [],
            [
                ("pbft", "pause", "city:karachi", "04T15"),
                ("raft", "crash", "city:islamabad", "05T15"),
            ],
        ),
    ],
)
def test_auctions_loans_and_coupons_cost_the_same_as_in_a_full_run(protocol, kind, node, at):
    fault = {"kind": kind, "node": node, "at": f"2021-03-{at}:00:00", "for": "2h"}
    (row,) = vary(
        "sovereign-week",
        {"consensus.protocol": [protocol]},
        {"faults": [fault], "expect.sometimes": []},
        rank="value_failed_or_late",
        screen=True,
    ).rows
    screened, full = row.estimate.impact("PKR"), row.money.impact("PKR")
    assert full.value_failed_or_late > 10**11
    assert replace(screened, extra_liquidity=0) == replace(full, extra_liquidity=0)


@pytest.mark.slow
def test_the_schedule_includes_the_slow_recovery_of_besu():
    def recovery_us(*settings):
        scenario = load(DAY, ["faults[0].node=city:north", "faults[0].for=20m", *settings])
        schedule = FaultProbe(build(undisturbed(scenario))).schedule(scenario.faults)
        return schedule.served_from("a", 601 * MINUTE_US) - 620 * MINUTE_US

    assert 0 < recovery_us() < MINUTE_US
    assert recovery_us("consensus.protocol=besu") > 10 * MINUTE_US


@pytest.mark.slow
def test_a_screened_row_is_skipped_in_junit_and_has_no_figure_of_consensus(tmp_path, capsys):
    (path := tmp_path / "day.toml").write_text(DAY)
    options = "--vary", "faults[0].node=every:party", "--screen", "--csv"
    with pytest.raises(SystemExit, match=r"^0$"):
        main(("run", str(path), *options, "--junit", str(tmp_path / "out.xml")))
    rows = list(csv.DictReader(io.StringIO(capsys.readouterr().out)))
    assert [row["screening"] for row in rows] == ["confirmed"] * 3 + ["screened"]
    assert {rows[3][name] for name in ("exit_code", "finality_p99", "bytes_sent")} == {""}
    assert len(list(ElementTree.parse(tmp_path / "out.xml").iter("skipped"))) == 1


HEAVY = {"kind": "transfers", "arrivals": "even", "rate": "10/s", "start": "10h", "stop": "10h2m"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"faults[0].kind": "slow", "faults[0].factor": 2}, "is not a crash"),
        ({"faults[0].mode": "amnesia"}, "loses a disk"),
        ({"faults[0].node": "primary"}, "picks its target"),
        ({"calendar.day": "1h"}, "latencies decide"),
        ({"workload[1]": HEAVY, "consensus.block_max_txs": 1, "cpu.execute": "100ms"}, "capacity"),
    ],
)
def test_what_a_schedule_cannot_express_is_refused_with_the_reason(settings, reason):
    with pytest.raises(Refused, match=reason):
        vary(DAY, {"faults[0].at": "every:4h"}, settings, screen=True)


@pytest.mark.slow
def test_screening_refuses_to_rank_by_a_latency():
    with pytest.raises(Refused, match="and not longest_wait"):
        vary(DAY, AT_THE_CLOSE, rank="longest_wait", screen=True)


@pytest.mark.parametrize("first", ["a", "owner:state"])
@pytest.mark.parametrize("node", ["b", "owner:state", "city:north"])
def test_a_moved_outage_equals_the_loaded_one(first, node):
    settings = [f"faults[0].node={node}", "faults[0].at=2027-03-01T12:00:00", "faults[0].for=5m"]
    moved = with_moved_outages(load(DAY, [f"faults[0].node={first}"]), point_of(*settings))
    assert moved == load(DAY, settings)


@pytest.mark.parametrize("setting", ["node=nobody", "at=2027-03-02T12:00:00", "kind=pause"])
def test_an_invalid_move_or_another_change_is_left_to_the_loader(setting):
    assert with_moved_outages(load(DAY), point_of(f"faults[0].{setting}")) is None


@pytest.mark.slow
@pytest.mark.parametrize(("max_replayed", "forks"), [(rows.MAX_REPLAYED, 1), (0, 6)])
def test_rows_of_a_small_market_share_a_fork_and_equal_those_screened_alone(
    monkeypatch, max_replayed, forks
):
    points = [
        point_of(f"faults[0].node={party}", f"faults[0].at=2027-03-01T{time}:00")
        for party in ("a", "b")
        for time in ("16:30", "09:00", "12:00")
    ]
    tasks = {index: (load(DAY, point), point) for index, point in enumerate(points)}
    alone = {index: rows.screen_tasks({index: task})[index] for index, task in tasks.items()}
    monkeypatch.setattr(rows, "MAX_REPLAYED", max_replayed)
    with patch.object(Forks, "start", autospec=True, side_effect=Forks.start) as start:
        assert rows.screen_tasks(tasks) == alone
    assert start.call_count == forks


@pytest.mark.slow
def test_a_long_stress_test_suggests_screening():
    variants = Variants(lambda point: load(DAY, point), [("faults[0].node", ["every:party"])])
    assert variants.long_run_warning(seeds=1, jobs=1) == ""
    assert "--screen" in variants.long_run_warning(seeds=10_000, jobs=1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("task", "error"),
    [
        (lambda: 1 / 0, ZeroDivisionError),
        (lambda: os.kill(os.getpid(), signal.SIGKILL), BrokenExecutor),
    ],
)
def test_the_failure_of_a_child_is_raised_in_its_parent(task, error):
    with Forks(2, lambda: None) as forks:
        forks.start(task, print)
        with pytest.raises(error):
            forks.wait()


def run_screened(tmp_path, capsys, *options, text=DAY):
    """The exit code, the rows and the notes of a screened test of every party and of North."""
    (path := tmp_path / "day.toml").write_text(text)
    targets = "--vary", "faults[0].node=every:party,city:north"
    with pytest.raises(SystemExit) as end:
        main(("run", str(path), *targets, "--screen", "--csv", "--jobs", "1", *options))
    printed = capsys.readouterr()
    return end.value.code, list(csv.DictReader(io.StringIO(printed.out))), printed.err


@pytest.mark.slow
def test_the_longest_halt_runs_in_full_once_although_it_costs_nothing():
    starts = ["2027-03-01T12:30:00", "2027-03-01T13:00:00"]
    varied = AT_THE_CLOSE | {"faults[0].at": starts}
    rows = vary(DAY, varied, {"faults[0].for": "3h"}, screen=True).rows
    halts = [row for row in rows if row.halt_us]
    assert [round(row.halt_us / MINUTE_US) for row in halts] == [180, 180]
    assert sorted(row.is_screened for row in halts) == [False, True]


@pytest.mark.slow
def test_a_screened_table_fails_if_a_confirmed_row_does(tmp_path, capsys):
    bound = 'expect.metric=[{name="longest_wait",op="<=",value="1m"}]'
    code, rows, _ = run_screened(tmp_path, capsys, "--set", bound)
    assert code == 1
    assert {row["screening"] for row in rows if row["verdict"] == "unmet"} == {"confirmed"}


@pytest.mark.slow
def test_a_ledger_that_changes_its_validators_runs_every_row_in_full(tmp_path, capsys):
    six = '{ id = "v4", city = "east" }, { id = "v5", city = "hill" }, { id = "v2",'
    removal = """[[workload.steps]]
at = 2027-03-01T09:05:00
from = "v0"
tx = "VALIDATOR_UPDATE"
cosigners = ["v1", "v2", "v3", "v4"]
body = { change = "remove", validator = "v5" }
"""
    text = DAY.replace('{ id = "v2",', six) + removal
    late = "--set", "faults[0].at=2027-03-01T16:30:00"
    _, rows, notes = run_screened(tmp_path, capsys, *late, text=text)
    assert (rows[0]["faults[0].node"], rows[0]["rank_value"]) == ("city:north", "17100")
    assert {row["screening"] for row in rows} == {"confirmed"}
    assert "changes its validators" in notes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("victim", "number", "expected"),
    [
        ("worker", signal.SIGKILL, 70),
        ("main", signal.SIGTERM, 143),
        *sized([], [("worker", signal.SIGTERM, 70), ("main", signal.SIGHUP, 129)]),
    ],
)
def test_a_killed_worker_or_a_signal_keeps_the_finished_rows(
    tmp_path, capsys, monkeypatch, victim, number, expected
):
    main_pid = os.getpid()

    def full_run_in_a_child(*_arguments):
        os.kill(main_pid if victim == "main" else os.getpid(), number)
        signal.pause()

    monkeypatch.setattr("chainsim.studies.planning.measuring.MeteredRun.row", full_run_in_a_child)
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)  # the suite may run under nohup
    code, rows, notes = run_screened(tmp_path, capsys)
    signal.signal(signal.SIGHUP, before)
    assert (code, len(rows)) == (expected, 5)
    assert "--jobs" not in notes


@pytest.mark.slow
def test_the_size_of_a_test_is_known_before_its_scenarios_are_loaded():
    sizes = []
    Variants(
        lambda point: load(DAY, point),
        [("faults[0].at", ["every:2h"])],
        on_size=lambda variants: sizes.append((len(variants.points), len(variants.scenarios))),
    )
    assert sizes == [(4, 1)]


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "euros"), [("pbft", 300), ("raft", 0)])
def test_the_first_payment_waits_for_a_dead_leader_only_if_no_heartbeat_reveals_it(protocol, euros):
    varied = {"faults[0].node": ["v0", "v1", "v2"]}
    settings = {"consensus.protocol": protocol}
    rows = vary(DAY, varied, settings, rank="value_held_up", screen=True).rows
    full = [row.money.amount("EUR", "value_held_up") for row in rows]
    assert [row.estimate.amount("EUR", "value_held_up") for row in rows] == full
    assert full == [euros * 100, 0, 0]
