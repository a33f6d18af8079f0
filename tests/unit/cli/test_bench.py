"""Tests of ``chainsim bench``: units of work, failed runs and comparison with saved results."""

from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from chainsim.benchmark import ledger, network, replicas, runner, sweeps_and_commands, table
from chainsim.benchmark.catalogue import ENTRIES, default_rows
from chainsim.benchmark.ledger import Alone
from chainsim.benchmark.measure import BenchmarkFailed, BenchRow, derive_bench_row, empty_heap_loop
from chainsim.cli.selftest.bench import command
from chainsim.explore.sweep import outcome
from nodes.ledger.store.state import State
from tools.acceptance.speed import TARGETS
from tools.bench_medians import medians


@pytest.mark.slow
def test_explore_benchmark_derives_its_rates_from_cpu_time() -> None:
    found = derive_bench_row("explore", sweeps_and_commands.exploring(2), 1_000_000)
    assert (found.count, found.unit) == (2, "seeds")
    assert found.per_s == pytest.approx(2 / found.cpu_s, rel=0.02)
    assert found.heap_events_each == pytest.approx(500_000 * found.cpu_s, rel=0.02)
    assert found.peak_mb > 10
    assert int(found.detail["median_deliveries"]) > 0


@pytest.mark.slow
def test_twins_benchmark_counts_its_work_in_schedules() -> None:
    found = derive_bench_row("twins", sweeps_and_commands.twins(3), 1_000_000)
    assert (found.count, found.unit) == (3, "schedules")


@pytest.mark.slow
def test_benchmark_fails_when_a_run_violates_a_property(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        outcome, "unexpected_violations", lambda *_: (outcome.Found("agreement", "safety", ""),)
    )
    with pytest.raises(BenchmarkFailed, match="seed"):
        sweeps_and_commands.exploring(1)


@pytest.mark.slow
def test_ledger_benchmark_updates_the_state_root_only_if_state_hashing_is_enabled(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert sweeps_and_commands.TRANSFERS == ledger.BLOCKS * ledger.PER_BLOCK
    monkeypatch.setattr(ledger, "PER_BLOCK", 5)
    for hashing in (False, True):
        assert sweeps_and_commands.time_ledger_alone(100, hashing=hashing).count == 10_000
        alone = Alone(100)
        before = alone._ledger.state_root
        assert alone.transfers_ns(hashing=hashing) > 0
        assert (alone._ledger.state_root != before) is hashing
    assert State.rehashed.__name__ == "rehashed", "and is put back"


@pytest.mark.slow
def test_decision_benchmark_counts_all_pbft_messages() -> None:
    work = network.decisions(7, 3)
    n, count = 7, work.count
    assert count == 3
    votes = (n - 1) + (n - 1) ** 2 + n * (n - 1)
    assert work.sent >= count * (votes + 1 + n), "and the request, and n replies"
    assert 0 < work.delivered <= work.sent


def test_replica_benchmark_delivers_only_requests_proposals_and_votes() -> None:
    work = replicas.alone(7, 3)
    proposals, prepares, commits = 6, 6 * 6, 7 * 6
    assert work.count == 3
    assert work.delivered == 3 * (1 + proposals + prepares + commits), "and the requests"


@pytest.mark.slow
def test_transaction_benchmark_has_equal_digests_with_and_without_memoising() -> None:
    each, once = (network.transactions(400, memoise=memoise) for memoise in (False, True))
    assert each.count == once.count == 400
    assert each.detail["digest"] == once.detail["digest"]


@pytest.mark.slow
def test_trace_level_and_dashboard_do_not_change_the_benchmark_digest() -> None:
    works = [
        network.decisions(7, 3, level="off"),
        network.decisions(7, 3, level="messages"),
        network.time_with_dashboard(3),
    ]
    assert len({work.detail["digest"] for work in works}) == 1
    assert int(works[2].detail["frames"]) > 0


@pytest.mark.slow
def test_reference_loop_reports_a_plausible_event_rate() -> None:
    assert empty_heap_loop(10_000) > 10_000


def _saved(**changes: object) -> BenchRow:
    plain = BenchRow(
        name="decide-4", unit="decisions", count=1, cpu_s=1.0, wall_s=1.0, per_s=1.0,
        ms_each=1000.0, sent_per_s=1, delivered_per_s=1, peak_mb=1, heap_events_per_s=10**6,
        heap_events_each=1000.0, detail={"digest": "a"},
    )  # fmt: skip
    return msgspec.structs.replace(plain, **changes)


def test_comparison_is_of_cpu_time_whatever_the_speed_of_the_reference_loop() -> None:
    assert table.change(_saved(heap_events_each=1430.0), _saved()) == 0
    assert table.format_bench_row(_saved(ms_each=1500.0), _saved()).endswith("+50%")
    assert table.format_bench_row(_saved(ms_each=500.0), _saved()).endswith("-50%")


def test_a_slow_spell_of_two_runs_changes_no_published_median() -> None:
    times = iter([90.0, 95.0, 10.0, 21.0, 11.0, 20.0])
    rows = medians(["a", "b"], lambda name: _saved(name=name, ms_each=next(times)))
    assert [(row.name, row.ms_each) for row in rows] == [("a", 11.0), ("b", 21.0)]


def test_comparison_warns_of_changed_digests_and_missing_rows() -> None:
    rows = (_saved(detail={"digest": "b"}), _saved(name="new"))
    warnings = list(table.differences(rows, {"decide-4": _saved()}))
    assert [text.split(":")[0] for text in warnings] == ["decide-4", "new"]
    assert not list(table.differences((_saved(),), {"decide-4": _saved()}))


@pytest.mark.slow
def test_bench_saves_a_row_and_compares_a_later_run_with_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "rows.json"
    first = CliRunner().invoke(command, ["decide-4", "--save", str(file)])
    assert first.exit_code == 0, first.output
    (kept,) = runner.read(file).rows
    assert (kept.name, kept.count) == ("decide-4", 200)
    assert len(first.output.splitlines()) == 2
    monkeypatch.setattr(runner, "measured", lambda _name: kept)
    again = CliRunner().invoke(command, ["decide-4", "--compare", str(file)])
    assert again.exit_code == 0, again.output
    assert again.output.splitlines()[1].endswith("%")


def test_speed_targets_name_only_existing_benchmark_rows() -> None:
    assert set(TARGETS) <= set(ENTRIES)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["decide-5"], 'unknown row "decide-5"'),
        (["decide-4", "--compare", "nowhere.json"], "nowhere.json"),
        (["decide-4", "--compare", __file__], "no measurements"),
    ],
)
def test_bench_exits_2_for_an_unknown_row_or_invalid_comparison_file(
    arguments: list[str], message: str
) -> None:
    done = CliRunner().invoke(command, arguments)
    assert done.exit_code == 2
    assert message in " ".join(done.output.split()).replace(" │ ", "").replace("│ ", "")


@pytest.mark.slow
def test_failed_benchmark_subprocess_raises_benchmark_failed() -> None:
    with pytest.raises(BenchmarkFailed, match="no-such-row"):
        runner.measured("no-such-row")


def test_bench_list_shows_all_rows_and_marks_long_ones() -> None:
    listed = CliRunner().invoke(command, ["--list"]).output.splitlines()
    assert [line.split()[0] for line in listed] == list(ENTRIES)
    assert [line.split()[0] for line in listed if line.endswith("(long)")] == [
        name for name, entry in ENTRIES.items() if entry.long
    ]


def test_million_holder_and_etcd_rows_run_only_by_name() -> None:
    left_out = set(ENTRIES) - set(default_rows(long=True))
    assert left_out == {"retail-1000000", "retail-1000000-once", "explore-etcd"}
    assert set(default_rows(long=False)) == {name for name, it in ENTRIES.items() if not it.long}
