"""``run --validators`` and ``--fault``: their syntax, the sandbox, and how such runs are judged."""

import json
import shlex
from pathlib import Path

import pytest

from chainsim.cli.write_and_run import run as run_command
from chainsim.support.change_options import OPTIONS
from scenarios.faults import FAULTS
from scenarios.loader import brief_toml
from scenarios.loading.reading.applied_changes import example
from scenarios.loading.reading.fault_line import read_fault_line
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.workload.trades import Trades
from tests.options import load, load_text
from tests.unit.cli.conftest import Chainsim


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "fields"),
    [
        ("crash", 'node="primary", at="5s"'),
        ("crash leader at 2s for 1s", 'node="primary", at="2s", for="1s"'),
        ("crash nodes=v2,v3", 'nodes=["exchange-a","exchange-b"], at="5s"'),
        ("partition groups=v0,v1", 'groups=[["ministry","central-bank"]], at="5s"'),
        ("crash when=sent when.node=v0", 'node="primary", when={event="sent",node="ministry"}'),
        ("crash 2 at=00:01", 'node="random:2", at="60s"'),
        ("crash node=ministry, vault, at=1s", 'nodes=["ministry","vault"], at="1s"'),
        ("crash when=committed when.count=3", 'node="primary", when={event="committed",count=3}'),
        ("crash when={event=sent, view=1}", 'node="primary", when={event="sent",view=1}'),
        ("partition vault,bank-a ministry", 'groups=[["vault","bank-a"],["ministry"]], at="5s"'),
        ("partition groups=vault at=5s ministry", 'groups=[["vault"],["ministry"]], at="5s"'),
        ("partition vault, bank-a | ministry", 'groups=[["vault","bank-a"],["ministry"]], at="5s"'),
        ("partition vault,bank-a/ministry", 'groups=[["vault","bank-a"],["ministry"]], at="5s"'),
        ("byzantine silent nodes=[ministry]", 'nodes=["ministry"], behaviour="silent", at="5s"'),
    ],
)
def test_line_gives_the_same_fault_as_a_table(line: str, fields: str) -> None:
    table = load("sandbox", [f'faults=[{{kind="{line.partition(" ")[0]}", {fields}}}]'])
    assert load("sandbox", [f"--fault={line}"]).faults == table.faults
    assert (read_fault_line(line, table, 5_000_000),) == table.faults


@pytest.mark.parametrize("kind", FAULTS)
def test_example_of_each_kind_is_valid_and_can_be_saved(kind: str) -> None:
    words = shlex.split(example(kind, OPTIONS))
    scenario = load("sandbox", map("=".join, zip(words[::2], words[1::2], strict=True)))
    assert [fault.kind for fault in load_text(brief_toml(scenario)).faults] == [kind]


def test_added_validators_share_the_cities_and_set_warns_of_losing_them() -> None:
    notes: list = []
    grown = load("quick", ["--validators=6"], report=notes.append)
    assert grown.validators[:4] == load("quick").validators
    assert [node.city for node in grown.validators[4:]] == ["islamabad", "karachi"]
    assert notes[0].startswith("--validators changes the shipped scenario, so its usual results")
    assert notes[1:] == ["--validators 6 adds v4, v5."]
    assert load("sandbox", ["validators=6"], report=notes.append).expect.changed_by_hand is None
    assert "discards" in notes[2]


def test_options_keep_an_expected_violation() -> None:
    expect = load("colluders-fork", ["--fault=crash"]).expect
    assert (expect.safety, expect.min_height) == ("violated", None)


@pytest.mark.slow
def test_too_many_byzantine_validators_may_run_and_their_fork_fails(chainsim: Chainsim) -> None:
    done = chainsim("run", "--fault", "collude ministry,exchange-a", "--set", "duration=21s")
    assert done.returncode == 3
    assert "the ledger may fork" in done.stderr


def test_set_can_drop_the_old_faults_and_change_the_new_one() -> None:
    overrides = ["faults=[]", "faults[0].at=2s", "--fault=pause"]
    (fault,) = load("primary-crash", overrides).faults
    assert (fault.kind, fault.at) == ("pause", 2_000_000)


def watched(monkeypatch: pytest.MonkeyPatch, *arguments: str) -> Scenario:
    """The scenario that ``run --live`` would show in a terminal."""
    loaded = []

    def keep(_request: object, _source: str, scenario: Scenario) -> None:
        loaded.append(scenario)
        raise InterruptedError

    monkeypatch.setattr("chainsim.dashboard.drawing.terminal.usable", lambda: True)
    monkeypatch.setattr(run_command, "_run", keep)
    with pytest.raises(InterruptedError):
        run_command.command.main([*arguments, "--live"], standalone_mode=False)
    return loaded[0]


def test_sandbox_pays_for_half_an_hour_in_the_dashboard(monkeypatch: pytest.MonkeyPatch) -> None:
    assert watched(monkeypatch).workload[0].stop >= 30 * 60_000_000


@pytest.mark.parametrize("name", ["sandbox", "programme", "quick"])
@pytest.mark.parametrize("time", ["at=70s for=5s", "at=10:15 for=10s", "at=5s for=2d"])
def test_an_added_fault_leaves_the_planned_transactions_as_they_are(name: str, time: str) -> None:
    assert plan_of(load(name, [f"--fault=crash v3 {time}"])) == plan_of(load(name))


def test_under_a_rate_only_the_load_of_the_sandbox_outlasts_a_fault() -> None:
    options = ["--rate=2", "--fault=crash v3 at=70s for=5s"]
    assert load("sandbox", options).workload[0].stop == 80_000_000
    assert load("programme", options).workload[0].stop == load("programme").workload[0].stop


@pytest.mark.slow
def test_judgement_survives_in_the_run_folder(chainsim: Chainsim) -> None:
    run = chainsim(
        "run", "quick", "--fault", "crash at=2s", "--set", "workload[0].rate=2/s", "--verbose"
    )
    assert run.returncode == 0
    assert run.stderr.count("changes the shipped scenario") == 1
    assert chainsim("replay", "@last", "--verify").returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("--fault 'crash 2'", 4),
        ("--validators 3 --set expect.min_height=999", 1),
        ("--validators 3 --set 'steps[1].sell=500 oz GOLD'", 1),
        ("sandbox --set 'steps[1].sell=500 oz GOLD'", 1),
    ],
)
@pytest.mark.usefixtures("without_summary_runs")
def test_checks_and_own_expectations_decide(chainsim: Chainsim, options: str, code: int) -> None:
    assert chainsim("run", *shlex.split(options)).returncode == code


@pytest.mark.slow
def test_comparison_of_sizes_prints_commands_with_the_options(chainsim: Chainsim) -> None:
    options = "--validators 4,5 --fault crash --rank longest_wait --jobs 1"
    assert "run sandbox --validators 5 --fault crash" in chainsim("run", *options.split()).stdout


@pytest.mark.parametrize(
    ("command", "remedy"),
    [
        ("run quick --set validators=10", "run --validators N keeps them"),
        ("run --validators ten", "from 1 to 1000"),
        ("run --fault crash primary", "--fault 'crash primary'"),
        ("run --fault crsh", 'did you mean "crash"'),
        ("run --fault byzantine", "behaviour=equivocate"),
        ("run --validators 3 --fault 'crash exchange-b'", "keep more validators"),
        ("validate quick --set=--typed=", "--typed: unknown field"),
        ("run quick --set=--fault=crash", "--fault: unknown field"),
        ("seats quick --fault crash", "an option of `chainsim run`"),
    ],
)
def test_mistake_is_refused_with_a_remedy(chainsim: Chainsim, command: str, remedy: str) -> None:
    run = chainsim(*shlex.split(command))
    assert run.returncode == 2
    assert remedy in run.stderr


def test_name_goes_before_the_position_of_a_validator() -> None:
    scenario = load("sandbox", ['observers=[{id="v1", city="dubai"}]', "--fault=crash v0,v1"])
    assert scenario.faults[0].nodes == ("ministry", "v1")
    assert read_fault_line("crash v0,v1", scenario, 5_000_000) == scenario.faults[0]


OUTAGE = """
schema = 6
name = "outage"
validators = 4
duration = "60s"
consensus.signatures = "fast"
workload = [{ kind = "requests", rate = "1/s", start = "11s", stop = "12s" }]
faults = [{ kind = "crash", nodes = ["v0", "v1"], at = "10s", for = "10s" }]
"""
LATE_CRASH = "--fault=crash node=v3 at=30s for=1s"


@pytest.mark.slow
def test_added_fault_does_not_dilute_a_share_that_has_a_limit(chainsim: Chainsim) -> None:
    Path("outage.toml").write_text(OUTAGE)
    done = chainsim("run", "outage.toml", "--limit", "uptime >= 85%", LATE_CRASH, "--json")
    assert done.returncode == 1
    assert 790_000 < json.loads(done.stdout)["figures"]["uptime_ppm"] < 840_000  # 10 to 12 of 60 s
    for other in ([], ["--limit=time down <= 1s"], ["--limit=uptime >= 85%"]):
        assert load("outage.toml", [LATE_CRASH, *other]).duration == 92_000_000


@pytest.mark.slow
def test_limit_on_a_share_gets_a_warning_if_an_added_fault_would_move_the_end(
    chainsim: Chainsim,
) -> None:
    done = chainsim("run", "primary-crash", "--limit", "uptime >= 85%", LATE_CRASH)
    assert done.returncode == 0
    assert 'dilute "uptime"' in done.stderr


@pytest.mark.slow
def test_summary_tells_a_long_outage_and_names_who_is_down(chainsim: Chainsim) -> None:
    done = chainsim("run", "--fault", "crash v2,v3", "--set", "duration=21s")
    assert "exchange-a, exchange-b down" in done.stdout
    done = chainsim("run", "--fault", "partition for=10s", "--set", "duration=30s")
    assert "service stopped for 10." in " ".join(done.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize("command", ["dashboard", "--help", "run --help", "run"])
def test_first_attempts_name_the_live_programme(chainsim: Chainsim, command: str) -> None:
    done = chainsim(*command.split())
    assert "run programme --live" in done.stdout + done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(("at", "loads"), [("2h", 2), ("5d12h", 1)])  # the second is a Saturday
def test_live_programme_outlasts_a_late_fault(
    monkeypatch: pytest.MonkeyPatch, at: str, loads: int
) -> None:
    scenario = watched(monkeypatch, "programme", f"--fault=crash at={at}")
    assert scenario.duration > scenario.faults[0].at
    assert scenario.workload[0].stop >= 30 * 60_000_000
    assert sum(isinstance(each, Trades) for each in scenario.workload) == loads


def test_seats_takes_the_protocol_and_the_size_as_run_does(chainsim: Chainsim) -> None:
    short = chainsim("seats", "sandbox", "--protocol", "raft", "--validators", "5", "--json")
    assert short.returncode == 0
    assert "v4" in short.stdout
    assert short.stdout != chainsim("seats", "sandbox", "--validators", "5", "--json").stdout
