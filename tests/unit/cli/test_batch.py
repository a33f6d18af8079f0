"""``run`` with several scenarios or seeds, and the JUnit XML of all commands."""

import json
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

import pytest

from chainsim.runs.build import Simulation
from tests.unit.cli.conftest import SMALL

pytestmark = pytest.mark.slow

JUNIT = ("--junit", "reports/junit.xml")
LATE = ("--set", "expect.within=1ms")


@pytest.fixture(autouse=True)
def _one_core(monkeypatch):
    monkeypatch.setattr("os.process_cpu_count", lambda: 1)


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "all").mkdir()
    (tmp_path / "all/a.toml").write_text(SMALL.replace("min_height = 1", "min_height = 99"))
    (tmp_path / "all/b.toml").write_text(SMALL)
    (tmp_path / "all/notes.txt").write_text("not a scenario")
    return "all"


def reported() -> dict[str, dict[str, str]]:
    """Suite -> case -> status, after comparing each suite's totals with its cases."""
    found = {}
    for suite in ElementTree.parse(JUNIT[1]).getroot():
        cases = {
            it.get("name"): it[0].tag if len(it) else "passed" for it in suite.iter("testcase")
        }
        counts = Counter(cases.values())
        totals = [int(suite.get(name)) for name in ("tests", "failures", "errors", "skipped")]
        assert totals == [len(cases), counts["failure"], counts["error"], counts["skipped"]]
        found[suite.get("name")] = cases
    return found


def test_folder_runs_every_file_and_seed_and_fails_if_one_does(chainsim, folder):
    done = chainsim("run", folder, "--seeds", "2", *JUNIT)
    assert done.returncode == 1
    assert "min_height: wanted at least 99" in done.stdout
    assert done.stdout.endswith("2 of 4 runs failed\n")
    assert {name: cases["expect min_height"] for name, cases in reported().items()} == {
        "all/a.toml, seed 5": "failure",
        "all/a.toml, seed 6": "failure",
        "all/b.toml, seed 5": "passed",
        "all/b.toml, seed 6": "passed",
    }


def test_each_seed_gives_the_digest_of_a_single_run(chainsim, small):
    runs = json.loads(chainsim("run", small, "--seeds", "2", "--json").stdout)["runs"]
    single = json.loads(chainsim("run", small, "--seed", "6", "--json").stdout)
    assert runs[0]["digest"] != runs[1]["digest"] == single["digest"]


def test_invalid_files_are_all_reported_and_nothing_runs(chainsim, folder):
    for name in "cd":
        Path(f"all/{name}.toml").write_text("name = 3")
    done = chainsim("run", folder, *JUNIT)
    assert done.returncode == 2
    assert "c.toml" in done.stderr
    assert "d.toml" in done.stderr
    assert not Path("runs").exists()
    assert reported() == {"all": {"run": "error"}}


def test_folder_without_scenarios_is_refused(chainsim):
    assert chainsim("run", ".").returncode == 2


@pytest.mark.parametrize(
    ("error", "code", "second"), [(ValueError, 70, "error"), (KeyboardInterrupt, 130, "skipped")]
)
def test_batch_continues_after_an_error_in_one_run_but_stops_on_ctrl_c(
    chainsim, folder, monkeypatch, error, code, second
):
    def broken(*_, **_options):
        raise error("\x1b<&")

    monkeypatch.setattr(Simulation, "finish", broken)
    assert chainsim("run", folder, *JUNIT).returncode == code
    assert list(reported().values()) == [{"run": "error"}, {"run": second}]


def test_checks_without_a_verdict_are_skipped(chainsim, small):
    checks = json.loads(chainsim("run", small, "--json", *JUNIT).stdout)["checks"]
    [cases] = reported().values()
    assert {check["judged"] for check in checks} == {True, False}
    for check in checks:
        assert cases[f"check {check['name']}"] == ("passed" if check["judged"] else "skipped")


@pytest.mark.parametrize(("wanted", "code"), [("recovers", 4), ("stalls", 0), ("ignore", 0)])
def test_junit_report_contains_a_failure_only_if_the_run_fails(chainsim, small, wanted, code):
    done = chainsim("run", small, *LATE, "--set", f"expect.liveness={wanted}", *JUNIT)
    [cases] = reported().values()
    assert done.returncode == code
    assert cases["check liveness"] == ("failure" if code else "skipped")
    assert ("failure" in cases.values()) == bool(code)


def test_junit_classes_have_no_dots_and_a_failure_names_its_run_folder(chainsim, folder):
    Path("all/b.toml").rename("all/b.2.toml")
    runs = json.loads(chainsim("run", folder, "--json", *JUNIT).stdout)["runs"]
    root = ElementTree.parse(JUNIT[1]).getroot()
    classes = {case.get("classname") for case in root.iter("testcase")}
    assert classes == {"all/a, seed 5", "all/b_2, seed 5"}
    [failure] = root.iter("failure")
    assert failure.text.splitlines() == [
        failure.get("message"),
        f"run folder: {runs[0]['run_dir']}",
    ]


def test_a_table_exits_with_the_code_of_its_worst_row(chainsim, small):
    vary = ("run", small, "--jobs", "1", "--vary")
    assert chainsim(*vary, "expect.min_height=1,2").returncode == 0
    assert chainsim(*vary, "expect.min_height=99,1").returncode == 1
    assert chainsim(*vary, "expect.within=10s,1ms").returncode == 4
    assert chainsim(*vary, "expect.min_height=1,99", *JUNIT).returncode == 1
    assert list(reported()[small].values()) == ["passed", "failure"]


@pytest.mark.parametrize(
    ("options", "code", "liveness"),
    [
        ((), 0, "passed"),
        (LATE, 4, "failure"),
        (("--set", "expect.liveness=ignore"), 0, "skipped"),
    ],
)
def test_junit_report_of_a_sweep_has_cases_for_safety_and_liveness(
    chainsim, small, options, code, liveness
):
    sweep = ("explore", small, "--seeds", "1", "--kinds", "slow", "--no-shrink")
    sweep += ("--set", "explore={min_faults=0,max_faults=0}")  # a fault would excuse the delay
    assert chainsim(*sweep, *options, *JUNIT).returncode == code
    [cases] = reported().values()
    assert (cases["safety"], cases["liveness"]) == ("passed", liveness)


def test_sweep_in_which_nothing_happens_passes_no_property(chainsim, small):
    done = chainsim(
        "explore", small, "--seeds", "2", "--kinds", "slow", "--set", "workload=[]", *JUNIT
    )
    [cases] = reported().values()
    assert (done.returncode, "not judged in any run" in done.stdout) == (1, True)
    assert {cases[kind] for kind in ("safety", "money", "liveness")} == {"skipped"}
