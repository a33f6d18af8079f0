"""``Changes``: the order in which the loader applies it, and the edges that build it."""

import inspect

import pytest

import chainsim
from chainsim.api import stress
from chainsim.api.arguments import changes_of
from chainsim.cli.write_and_run import run
from chainsim.support.change_options import as_options
from scenarios.loader import ScenarioErrors, load
from scenarios.syntax.changes import Changes, LoadChange

OF_OUTPUT = {"as_json", "as_csv", "verbose", "junit", "chart", "level"}
OF_HOW_IT_RUNS = {"spec", "real", "skip_faults", "live", "speed"}
OF_MANY_RUNS = {"vary", "screen", "rank", "burst", "time", "seeds", "jobs"}
IN_PYTHON = {"overrides": "settings", "exec": "command"}


def test_every_option_of_run_that_changes_the_scenario_is_an_argument_in_python() -> None:
    options = {IN_PYTHON.get(option.name, option.name) for option in run.command.params}
    changing = options - OF_OUTPUT - OF_HOW_IT_RUNS - OF_MANY_RUNS
    assert changing == set(inspect.signature(chainsim.run).parameters) - {"trace"}


def test_python_runs_stages_and_judges_limits() -> None:
    done = chainsim.run(
        "sandbox", ["consensus.signatures=fast"], stages=["1s:4", "1s:8"], limits="p99 < 1us"
    )
    assert [stage.rate for stage in done.scenario.workload[0].stages] == [4 * 3600, 8 * 3600]
    assert done.exit_code == 1


@pytest.mark.parametrize(
    "arguments",
    [{"stages": "2s:5", "rate": 5}, {"stages": [(2, 5)]}, {"stages": "2s:1,000"}, {"limits": 3}],
)
def test_python_refuses_wrong_stages_and_limits(arguments: dict) -> None:
    with pytest.raises(chainsim.Refused, match=next(iter(arguments)).removesuffix("s")):
        chainsim.run(**arguments)


def test_settings_of_entries_follow_the_added_ones_wherever_they_stand() -> None:
    settings = ["validators[5].city=dubai", "faults=[]", "faults[0].at=2s", "calendar.day=24h"]
    changes = changes_of(settings, "raft", 6, "pause v5")
    scenario = load("primary-crash", changes)
    assert (scenario.consensus.protocol, scenario.validators[5].city) == ("raft", "dubai")
    assert [(fault.kind, fault.at) for fault in scenario.faults] == [("pause", 2_000_000)]


def test_settings_of_a_study_win_over_the_added_validators_and_faults() -> None:
    changes = changes_of(["faults[0].at=2s"], None, 6, "pause")
    scenario = load("sandbox", changes.with_settings(["faults=[]", "validators=7"]))
    assert (scenario.faults, len(scenario.validators)) == ((), 7)


def test_errors_name_a_change_as_its_caller_does() -> None:
    with pytest.raises(ScenarioErrors) as plain:
        load("sandbox", Changes(load=LoadChange(rate="x")))
    with pytest.raises(ScenarioErrors) as typed:
        load("sandbox", changes_of((), None, None, rate="x"))
    assert [it.value.errors[0].path for it in (plain, typed)] == ['rate "x"', '--rate "x"']


def test_changes_are_printed_as_options() -> None:
    changes = changes_of(["seed=3"], "raft", 5, "crash", rate=7, limits="height")
    assert " ".join(as_options(changes)) == (
        "--rate 7 --validators 5 --fault crash --limit height "
        "--set consensus.protocol=raft --set seed=3"
    )


def test_folder_of_a_stress_test_keeps_the_name_that_earlier_releases_gave_it() -> None:
    options = stress.Options(
        scenario="quick",
        overrides=changes_of(["calendar.start=2027-03-02", "seed=3"], "raft", 5),
        varied=[], targets=(), length_us=1, step_us=1, seeds=1, rank="r", full=False,
    )  # fmt: skip
    assert stress._digest(options)[:8] == "42aedaaf"
