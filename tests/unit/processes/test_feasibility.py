"""``run --real`` refuses simulation-only faults, or skips them on request."""

import pytest

from chainsim.cli import main
from chainsim.processes.local.feasibility import Impossible, possible
from scenarios.faults.process import Crash
from scenarios.loader import load, load_text

FORK = """
name = "fork"
duration = "5s"
validators = 4
genesis = { include = "cash" }
consensus = { signatures = "fast" }

[[faults]]
kind = "crash"
nodes = ["v0"]
at = "1s"

[[faults]]
kind = "lost-fsync"
nodes = ["v0"]
at = "1s"

[expect]
safety = "violated"
liveness = "stalls"
min_height = 2
culprits = ["v0"]
sometimes = ["lost-fsync", "view-change", "checkpoint"]
"""


@pytest.mark.parametrize("name", ["quick", "lossy-wan", "all-restart", "sovereign-day"])
def test_a_scenario_that_real_processes_support_is_unchanged(name: str) -> None:
    assert possible(load(name), skip_faults=False) == load(name)


def test_skipping_faults_drops_the_expectations_that_depend_on_them() -> None:
    quiet = possible(load_text(FORK), skip_faults=True)
    assert [type(fault) for fault in quiet.faults] == [Crash]
    assert quiet.consensus.signatures == "ed25519"
    expect = quiet.expect
    assert (expect.safety, expect.liveness, expect.culprits) == ("holds", "ignore", None)
    assert (expect.min_height, expect.sometimes) == (2, ("checkpoint",))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "why"),
    [
        ('kind="lost-fsync", node="sbp"', "real disk"),
        ('kind="byzantine", behaviour="silent", node="primary"', "name a validator"),
        ('kind="mangle", from="sbp", nth=3, drop=true', "all links"),
    ],
)
def test_show_and_run_real_name_a_simulation_only_fault(fault: str, why: str, capsys) -> None:
    for command, code in ((["show"], 0), (["run", "--real"], 2)):
        with pytest.raises(SystemExit) as end:
            main([*command, "quick", "--set", f'faults=[{{{fault}, at="1s"}}]'])
        output = " ".join("".join(capsys.readouterr()).split())
        assert (end.value.code, why in output, "faults[0]" in output) == (code, True, True), output


def test_a_real_run_with_a_hundred_validators_is_refused() -> None:
    with pytest.raises(Impossible, match="at most 32"):
        possible(load("lossy-100-validators"), skip_faults=True)
