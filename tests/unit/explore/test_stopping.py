"""A time limit or Ctrl-C ends long work, keeps what it found, and judges no run that was cut.

The clock advances only when a test says so.
"""

import json
import signal
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import pytest

from chainsim.cli.common import sweep_progress
from chainsim.cli.common.progress import ECHO_NS, interruptible
from chainsim.explore.shrink.shrinker import shrink
from chainsim.explore.sweep import strategies
from chainsim.explore.sweep.journal import Journal
from chainsim.explore.sweep.outcome import Found, Outcome
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import Sweep, sweep
from chainsim.explore.sweep.terminal import caveats, headline
from chainsim.runs.build import Simulation
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.studies.planning.measuring import measure
from chainsim.support import stopping, wall_clock
from scenarios import loader
from tests.unit.explore.support import QUICK, a_job, quick_base

HOUR_NS = 3600 * 10**9
FORK = Found("agreement", "safety", "a fork")


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    now = [0]
    monkeypatch.setattr(wall_clock, "now_ns", lambda: now[0])
    return now


@pytest.fixture
def in_seed(monkeypatch):
    """Maps a seed to what happens in its fake run, once. The run of seed 1 fails."""
    actions = {}

    def run(scenario, **_):
        actions.pop(scenario.seed, lambda: None)()
        stopping.checkpoint()
        found = (FORK,) * (scenario.seed == 1)
        return Outcome(seed=scenario.seed, digest=str(scenario.seed), found=found)

    monkeypatch.setattr(strategies, "run_scenario", run)
    return actions


def swept(folder, executor=None, *, resume=True, tell=bool, **options):
    job = a_job("random")
    with closing(Journal(folder, job, resume=resume)) as journal:
        found = sweep(
            job, 0, 5, executor or InProcessExecutor(), journal=journal, tell=tell, **options
        )
    return report(job, 0, {}, found)


@pytest.mark.slow
@pytest.mark.parametrize("by_ctrl_c", [False, True])
def test_seed_that_is_cut_short_is_not_judged_and_runs_again(in_seed, clock, tmp_path, by_ctrl_c):
    in_seed[3] = lambda: signal.raise_signal(signal.SIGINT) if by_ctrl_c else clock.insert(0, 10**9)
    with interruptible():
        cut = swept(tmp_path, limit_s=None if by_ctrl_c else 1)
    assert (cut.runs, cut.failures, cut.interrupted_seeds) == (3, 1, (3,))
    assert cut.exit_code == (130 if by_ctrl_c else 3)
    assert next(caveats(cut)).startswith("interrupted and not judged: seeds 3")
    assert " ".join(caveats(cut)).count("continue with --resume") == 1
    rest = swept(tmp_path)
    assert (rest.resumed, rest.interrupted_seeds) == (3, ())
    assert rest.digest == swept(tmp_path / "uncut").digest


@pytest.mark.slow
def test_seeds_that_finished_after_a_slow_one_are_kept(in_seed, clock, tmp_path):
    class SlowFirst(InProcessExecutor):
        def submit(self, fn, /, *args):
            return super().submit(fn, *args) if args[1] else Future()

    in_seed[3] = lambda: clock.insert(0, HOUR_NS)
    cut = swept(tmp_path, SlowFirst(), jobs=2, limit_s=1)
    assert (cut.runs, cut.failures, cut.interrupted_seeds) == (2, 1, (0, 3))
    assert swept(tmp_path).digest == swept(tmp_path / "uncut").digest


def test_sweep_without_a_finished_seed_does_not_say_that_nothing_was_found(
    in_seed, clock, tmp_path
):
    in_seed[0] = lambda: clock.insert(0, HOUR_NS)
    assert headline(swept(tmp_path, limit_s=1)).endswith("the time was up before a seed finished")


@pytest.mark.parametrize("seed", [0, 2], ids=["first", "resumed"])
def test_sweep_that_gets_no_further_asks_for_more_time(in_seed, clock, tmp_path, seed):
    for _ in range(2):
        in_seed[seed] = lambda: clock.insert(0, clock[0] + 25 * 10**9)
        cut = swept(tmp_path, limit_s=25)
    told = " ".join(caveats(cut))
    assert "one seed needs more than the 25.0 s" in told
    assert "`chainsim run`" in told
    assert "continue with --resume" not in told


@pytest.mark.parametrize(("runs", "left"), [(2, 3), (5, 0)])
def test_time_limit_between_two_seeds_is_reported(in_seed, clock, tmp_path, runs, left):
    cut = swept(tmp_path, limit_s=1, tell=lambda it: clock.insert(0, HOUR_NS * (it.runs == runs)))
    assert (cut.seeds_left, cut.interrupted_seeds) == (left, ())
    line = f"the time limit ended the sweep after {runs} of 5 seeds; continue with --resume"
    assert (line in caveats(cut)) == bool(left)


@pytest.mark.slow
def test_sweep_that_starts_again_runs_all_seeds_and_keeps_the_saved_ones(in_seed, clock, tmp_path):
    swept(tmp_path)
    in_seed[2] = lambda: clock.insert(0, HOUR_NS)
    again = swept(tmp_path, resume=False, limit_s=1)
    assert (again.runs, again.resumed) == (2, 0)
    assert swept(tmp_path).resumed == 5
    assert (tmp_path / "journal.jsonl").read_text().count('"count"') == 5


@pytest.mark.slow
@pytest.mark.parametrize(("first", "last"), [(0, 5), (0, 3), (0, 20), (2, 5), (16, 20)])
@pytest.mark.parametrize("limit_s", [None, 1], ids=["batch", "singly"])
def test_journal_knows_whether_a_sweep_will_use_it(in_seed, clock, tmp_path, first, last, limit_s):
    swept(tmp_path, limit_s=limit_s, tell=None)
    job = a_job("random")
    with closing(Journal(tmp_path, job, resume=True)) as journal:
        promised = journal.has_results(first, last)
        assert promised == bool(
            sweep(job, first, last, InProcessExecutor(), journal=journal).resumed
        )


@pytest.mark.slow
@pytest.mark.parametrize("change", ["result", "version"])
def test_saved_results_of_other_code_are_dropped(in_seed, clock, tmp_path, monkeypatch, change):
    swept(tmp_path)
    if change == "version":
        monkeypatch.setattr("chainsim.explore.sweep.journal.__version__", "99")
    else:
        other = Outcome(seed=0, digest="other", found=())
        monkeypatch.setattr(strategies, "run_scenario", lambda *_, **__: other)
    swept(tmp_path, resume=False, limit_s=1, tell=lambda _: clock.insert(0, HOUR_NS))
    assert swept(tmp_path).resumed == 1


@pytest.mark.slow
def test_failure_replaces_a_saved_chunk_in_which_its_seed_passed(clock, tmp_path, monkeypatch):
    def run(scenario, **_):
        return Outcome(seed=scenario.seed, digest="", found=found)

    monkeypatch.setattr(strategies, "run_scenario", run)
    found = ()
    swept(tmp_path, tell=None)  # as one chunk
    found = (FORK,)
    swept(tmp_path, resume=False, limit_s=1, tell=lambda _: clock.insert(0, HOUR_NS))
    assert swept(tmp_path).failures == 5


def test_progress_rate_leaves_out_resumed_seeds(capsys, monkeypatch):
    found = Sweep()
    found.runs, found.resumed, found.wall_ns = 68, 60, 10 * 10**9
    with sweep_progress.watching_sweep("base", 100) as show:
        monkeypatch.setattr(wall_clock, "now_ns", lambda: HOUR_NS)
        show(found)
    assert capsys.readouterr().err == "base: 68 of 100 seeds, 0.8/s\n"


def test_block_without_checkpoints_is_abandoned_even_if_it_catches_that(clock, monkeypatch):
    monkeypatch.setattr(stopping, "TICK_S", 0.001)

    def spin():
        clock[0] = HOUR_NS
        with suppress(BaseException):
            while True:
                pass

    with pytest.raises(stopping.Abandoned), stopping.time_limit(1), stopping.periodic_checkpoints():
        spin()


def test_only_a_later_second_ctrl_c_stops_at_once(clock):
    with interruptible():
        signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGINT)
        assert stopping.time_left_s() == 0
        clock[0] += ECHO_NS
        with pytest.raises(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
    assert not stopping.is_interrupted()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_run_that_is_cut_while_it_is_saved_leaves_no_folder(tmp_path, number):
    def cut(_simulation, _progress):
        signal.raise_signal(number)
        stopping.checkpoint()

    with pytest.raises((KeyboardInterrupt, SystemExit)), stopping.terminable(), interruptible():
        run_recorded(quick_base(), tmp_path, "milestones", run=cut)
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_failure_without_time_for_its_trace_is_saved_as_a_scenario(
    chainsim, in_seed, clock, monkeypatch
):
    def too_slow(_simulation, progress):
        clock[0] += HOUR_NS
        progress(None)

    monkeypatch.setattr(Simulation, "run", too_slow)
    Path("base.toml").write_text(QUICK)
    options = ("--strategy", "random", "--jobs", "1", "--time", "1m", "--json")
    done = chainsim("explore", "./base.toml", *options)
    [group] = json.loads(done.stdout)["sweeps"][0]["groups"]
    *_, verb, file = group["repeat"].split()
    assert (done.returncode, verb, loader.load(file).seed) == (3, "run", 1)
    assert len(list(Path("runs").iterdir())) == 1, "only the journal's folder"


@pytest.mark.slow
def test_interrupted_shrinking_keeps_and_reports_only_failing_scenarios():
    crashes = ",".join(f'{{kind="crash", node="sbp", at="{at}s", for="1ms"}}' for at in (1, 2, 3))
    scenario, steps = loader.load("quick", [f"faults=[{crashes}]"]), []

    def run(candidate):
        if len(steps) == 6:
            signal.raise_signal(signal.SIGINT)
            stopping.checkpoint()
        return Outcome(seed=0, found=(FORK,) * (len(candidate.faults) > 1))

    with interruptible():
        small = shrink(scenario, run=run, tell=steps.append)
    assert (small.complete, len(small.scenario.faults), len(steps)) == (False, 2, 6)
    assert min(step.faults for step in steps) == 2


@pytest.mark.slow
def test_capacity_search_gives_its_bounds_when_the_time_is_up(chainsim, clock, monkeypatch):
    def slow_after_the_first(scenario, point, load):
        clock[0] += HOUR_NS * (point[0].value != "1ms")
        return measure(scenario, point, load)

    monkeypatch.setattr("chainsim.studies.planning.capacity.trials.measure", slow_after_the_first)
    Path("base.toml").write_text(QUICK)
    search = ("--vary", "cpu.execute=1ms..900ms", "--burst", "--limit", "finality_p99 <= 1s")
    done = chainsim("run", "./base.toml", *search, "--time", "1m", "--json")
    found = json.loads(done.stdout)
    assert (done.returncode, found["holds_up_to"], found["passed_so_far"]) == (0, None, "1ms")
    assert found["interrupted"]


def test_a_signal_that_reaches_another_thread_is_postponed_too() -> None:
    events = []
    before = signal.signal(signal.SIGTERM, lambda *_: events.append("signal"))
    try:
        with ThreadPoolExecutor(1) as other:
            other.submit(int).result()  # a thread that started in the block would inherit its mask
            with stopping.signals_postponed():
                other.submit(signal.raise_signal, signal.SIGTERM).result()
                signal.pthread_sigmask(signal.SIG_BLOCK, ())  # this runs the pending handlers
                events.append("step")
    finally:
        signal.signal(signal.SIGTERM, before)
    assert events == ["step", "signal"]
