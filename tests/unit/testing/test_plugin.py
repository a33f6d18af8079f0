"""Tests the pytest plugin through nested pytest runs."""

import os
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

# pytester unloads modules first imported by a nested run; these must not be imported twice.
import chainsim.runs.folder_writing.recorded
import chainsim.testing  # noqa: F401
from scenarios.support import shell
from tests.sources import ROOT

FORK = """
from chainsim.examples.two_phase import TwoPhase

def test_it(cluster):
    c = cluster(protocol=TwoPhase)
    lost = c.drop("commit", to=("r1", "r2", "r3"))
    c.submit("a")
    c.run_until("committed", node="r0")
    c.isolate("r0")
    lost.heal()
    c.submit("b")
    c.run_until("executed", node="r2")
    c.check()
"""


@pytest.fixture(autouse=True)
def no_other_plugins(monkeypatch: pytest.MonkeyPatch) -> None:
    """Disable plugin autoloading, which takes longer than most nested runs."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")


def run(pytester: pytest.Pytester, text: str, *options: str) -> pytest.RunResult:
    pytester.makepyfile(text)
    return pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin", *options)


def command(folder: Path, line: str) -> subprocess.CompletedProcess[str]:
    """Run a printed replay command in a subprocess, against this checkout."""
    prefix, words = line.split("python -m ")
    environment = dict(os.environ)
    path = [str(ROOT)]
    if prefix:
        folder_name = re.search(r"PYTHONPATH='?([^'\" ]+)", prefix)[1]
        assert prefix == shell.assignment("PYTHONPATH", folder_name)
        path.append(folder_name)
    environment["PYTHONPATH"] = os.pathsep.join(path)
    return subprocess.run(
        [sys.executable, "-m", *words.split()],
        cwd=folder,
        env=environment,
        capture_output=True,
        encoding="utf-8",
        timeout=60,
        check=False,
    )


def replay_line(result: pytest.RunResult) -> str:
    (line,) = re.findall(r"^.*python -m chainsim replay runs/\S+$", result.stdout.str(), re.M)
    return str(line)


@pytest.mark.slow
def test_failed_check_prints_a_command_that_replays_the_run(pytester: pytest.Pytester) -> None:
    result = run(pytester, FORK)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*agreement: *a fork*", "Seed 1, * breaks *agreement*"])
    line = replay_line(result)
    shown = command(pytester.path, line)
    assert shown.returncode == 3, shown.stderr
    assert "the ledger forked" in shown.stdout
    assert command(pytester.path, f"{line} --verify").returncode == 0


@pytest.mark.slow
def test_failed_plain_assertion_saves_a_replayable_run(pytester: pytest.Pytester) -> None:
    result = run(
        pytester,
        """
        def test_it(cluster):
            c = cluster(n=4)
            c.submit("a")
            c.settle()
            assert c.history("r0") == ("b",)
        """,
    )
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["Seed 1, *: no property is broken."])
    assert command(pytester.path, replay_line(result)).returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [
        """
        import pytest
        @pytest.fixture
        def network(cluster):
            yield (c := cluster(seed=5))
            assert not c.history("r0")
        def test_it(network):
            network.submit("a")
            network.settle()
        """,
        """
        from chainsim.testing import cluster
        def test_it():
            c = cluster(seed=5)
            c.submit("a")
            assert not c.nodes
        """,
    ],
    ids=["a fixture's check", "no fixture"],
)
def test_failure_in_teardown_or_without_the_fixture_saves_the_run(
    pytester: pytest.Pytester, text: str
) -> None:
    result = run(pytester, textwrap.dedent(text))
    assert replay_line(result)
    result.stdout.fnmatch_lines(["Seed 5, *: no property is broken."])


@pytest.mark.slow
def test_replay_command_sets_pythonpath_for_a_protocol_in_the_test_file(
    pytester: pytest.Pytester,
) -> None:
    text = FORK.replace("def test_it", "class Mine(TwoPhase):\n    pass\n\ndef test_it")
    pytester.mkdir("inner")
    path = pytester.path / "inner" / "test_mine.py"
    path.write_text(text.replace("protocol=TwoPhase", "protocol=Mine"), encoding="utf-8")
    result = pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin")
    result.assert_outcomes(failed=1)
    line = replay_line(result)
    assert line.startswith(shell.assignment("PYTHONPATH", "inner"))
    assert command(pytester.path, line).returncode == 3


@pytest.mark.slow
def test_direct_change_to_the_simulation_prints_a_divergence_warning(
    pytester: pytest.Pytester,
) -> None:
    result = run(
        pytester,
        """
        def test_it(cluster):
            c = cluster(n=4)
            c.submit("a")
            c.run_for("1s")
            c._simulation.world.hosts[1].kill(c.now_us, "synced")
            c.run_for("1s")
            assert False
        """,
    )
    result.stdout.fnmatch_lines(["Warning: the saved run differs*"])


@pytest.mark.slow
def test_failure_before_the_first_event_prints_no_divergence_warning(
    pytester: pytest.Pytester,
) -> None:
    result = run(pytester, "def test_it(cluster):\n    cluster(n=4)\n    assert False\n")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["Seed 1, *: no property is broken."])
    result.stdout.no_fnmatch_line("*the saved run differs*")


@pytest.mark.slow
def test_exception_in_a_protocol_saves_a_run_that_raises_it_again(
    pytester: pytest.Pytester,
) -> None:
    result = run(
        pytester,
        """
        from chainsim.examples.two_phase import TwoPhase

        class Buggy(TwoPhase):
            def _next_view(self):
                raise RuntimeError("a bug")

        def test_it(cluster):
            c = cluster(protocol=Buggy)
            c.crash("r0")
            c.submit("a")
            c.run_for("5s")
        """,
    )
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*RuntimeError: a bug", "It ends in RuntimeError('a bug')."])
    shown = command(pytester.path, replay_line(result))
    assert shown.returncode == 70
    assert "a bug" in shown.stderr


@pytest.mark.slow
def test_passing_test_creates_no_runs_folder(pytester: pytest.Pytester) -> None:
    result = run(pytester, "def test_it(cluster):\n    cluster().run_for('1s')\n")
    result.assert_outcomes(passed=1)
    assert not (pytester.path / "runs").exists()


SEEDS = """
import pytest

@pytest.mark.seeds(5)
def test_it(cluster):
    c = cluster(n=4)
    assert c.scenario.seed != 3
"""


@pytest.mark.slow
def test_seeds_marker_creates_one_test_per_seed(pytester: pytest.Pytester) -> None:
    result = run(pytester, SEEDS)
    result.assert_outcomes(passed=4, failed=1)
    result.stdout.fnmatch_lines(["FAILED *::test_it[[]seed3[]]*"])
    result.stdout.fnmatch_lines(["Seed 3, *"])


SUBTESTS = """
import pytest

@pytest.mark.seeds(2)
@pytest.mark.parametrize("acts_under", [1, None])
def test_it(cluster, subtests, chainsim_seed, acts_under):
    c = cluster()
    c.drop("commit" if chainsim_seed == acts_under else "new-view", to="r3")
    c.submit("a")
    c.run_until("final")
    for _ in range(2):
        with subtests.test():
            pass
"""


@pytest.mark.slow
def test_subtests_do_not_count_as_seeds(pytester: pytest.Pytester) -> None:
    result = run(pytester, SUBTESTS)
    result.assert_outcomes(passed=3, failed=1)
    result.stdout.fnmatch_lines(["FAILED *::test_it[[]seed1-None[]]*"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("option", "passed", "failed"), [("2", 2, 0), ("3:9", 5, 1), ("10:12", 2, 0)]
)
def test_seeds_option_overrides_the_seeds_of_the_marker(
    pytester: pytest.Pytester, option: str, passed: int, failed: int
) -> None:
    result = run(pytester, SEEDS, f"--chainsim-seeds={option}")
    result.assert_outcomes(passed=passed, failed=failed)


@pytest.mark.slow
@pytest.mark.parametrize("option", ["", "x", "5:5", "-3", "1:2:3", "0"])
def test_malformed_seeds_option_is_a_usage_error(pytester: pytest.Pytester, option: str) -> None:
    result = run(pytester, SEEDS, f"--chainsim-seeds={option}")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*expected N or N:M*"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("@pytest.mark.seeds(5)\ndef test_it(): pass", "uses no cluster"),
        ("@pytest.mark.seeds(0)\ndef test_it(cluster): pass", "a count above zero"),
        ("@pytest.mark.seeds\ndef test_it(cluster): pass", "a count above zero"),
    ],
)
def test_seeds_marker_without_a_count_or_a_cluster_is_rejected(
    pytester: pytest.Pytester, text: str, words: str
) -> None:
    result = run(pytester, f"import pytest\n{text}\n")
    assert result.ret != pytest.ExitCode.OK
    assert words in result.stdout.str() + result.stderr.str()


@pytest.mark.seeds(3)
def test_cluster_fixture_uses_the_seed_of_the_marker(cluster, chainsim_seed: int) -> None:  # type: ignore[no-untyped-def]
    assert cluster(n=4).scenario.seed == chainsim_seed


OWN_SEED = 'schema = 6\nname = "own-seed"\nseed = 77\nduration = "1s"\nvalidators = 4\n'


def test_scenario_keeps_its_seed_unless_the_test_gives_one(cluster) -> None:  # type: ignore[no-untyped-def]
    assert cluster(scenario=OWN_SEED).scenario.seed == 77
    assert cluster(scenario=OWN_SEED, seed=1).scenario.seed == 1
    assert cluster(n=4).scenario.seed == 1


@pytest.mark.seeds(2)
def test_marker_overrides_the_seed_of_a_scenario(cluster, chainsim_seed: int) -> None:  # type: ignore[no-untyped-def]
    assert cluster(scenario=OWN_SEED).scenario.seed == chainsim_seed


@pytest.mark.slow
def test_importing_the_plugin_loads_none_of_the_other_packages() -> None:
    code = """if True:
        import sys, chainsim.pytest_plugin
        print(*[name for name in sys.modules if name.startswith(("chainsim.", "consensus"))])
    """
    command = [sys.executable, "-c", code]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    assert set(done.stdout.split()) == {
        f"chainsim.{name}" for name in ("_packages", "_version", "pytest_plugin")
    }


BLIP = """
import pytest

@pytest.mark.seeds(3)
@pytest.mark.parametrize("types", [["prepare"], ["prepare", "new-view"]], ids=["acts", "idle"])
def test_it(cluster, chainsim_seed, types):
    c = cluster()
    for type_ in types:
        c.drop(type_, to="r3")
    if chainsim_seed == 1:
        c.submit("a")
        c.settle()
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "passed", "failed"),
    [((), 5, 1), (("-k", "acts"), 3, 0), (("-k", "acts and not seed1"), 1, 1)],
)
def test_each_fault_must_act_under_one_of_the_seeds_that_run(
    pytester: pytest.Pytester, options: tuple[str, ...], passed: int, failed: int
) -> None:
    result = run(pytester, BLIP, *options)
    result.assert_outcomes(passed=passed, failed=failed)
    assert result.ret == failed
    assert ("under every seed, the fault drop did nothing" in result.stdout.str()) == bool(failed)
