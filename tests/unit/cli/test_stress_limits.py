"""A stress test judges the scenario's upper bounds on held-up, late and failed value."""

import json
import shlex
from pathlib import Path

import pytest

import chainsim as api
from chainsim.studies.stress.confirmation import ScreenedRuns
from tests.unit.cli.stress_market import MARKET, RATE

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

STRESS = ("stress", "market.toml", "--jobs", "1", "--set", RATE, "--every", "6h")


def market(*limits):
    return f"expect.metric = {json.dumps(limits)}\nexpect.min_height = 1000\n{MARKET}"


def verdicts(limits):
    return [(limit["figure"], limit["verdict"], limit["value"]) for limit in limits]


@pytest.mark.usefixtures("without_summary_runs")
def test_a_breach_is_confirmed_fails_the_test_also_when_resumed_and_fails_a_run(chainsim):
    limits = "value held up <= 7199.99 EUR", "failed value == 0 EUR", "late value >= 0 EUR"
    Path("market.toml").write_text(market(*limits))
    done = chainsim(*STRESS, "--targets", "cedar", "--json")
    findings = json.loads(done.stdout)["findings"]
    assert done.returncode == 1
    # Cedar's largest payment is 8,000 USD, at 0.9 EUR each.
    assert verdicts(findings["limits"]) == [
        ("value_held_up", "breached", 7200_00),
        ("value_failed", "no breach found", 0),
    ]
    assert all(limit["outage"]["is_confirmed"] for limit in findings["limits"])
    assert findings["not_judged"] == ["expect.min_height", "value_late >= 0 EUR"]

    resumed = chainsim(*STRESS, "--targets", "cedar", "--resume")
    assert (resumed.returncode, "The test resumes" in resumed.stderr) == (1, True)
    *_, command, kept, others, _ = resumed.stdout.splitlines()
    assert kept == "The limit on failed value (== 0 EUR): no breach found."
    assert others == "Not judged without --strict: expect.min_height, value_late >= 0 EUR."
    assert "breached by an outage of cedar" in next(Path().glob("runs/*/stress.html")).read_text()

    words = shlex.split(command)
    single = json.loads(chainsim(*words[words.index("run") :], "--json").stdout)
    assert [line["ok"] for line in single["expectations"] if line.get("figure")] == [
        False,
        True,
        True,
    ]


def test_a_limit_that_is_just_kept_passes_whatever_the_other_expectations(tmp_path):
    scenario = market("value held up <= 7200 EUR")
    test = api.stress(scenario, [RATE], targets=["cedar"], every="6h", out=tmp_path)
    assert "unmet" in test.table["verdict"]
    assert (test.exit_code, test.failures) == (0, ())
    assert [limit.verdict for limit in test.findings.limits] == ["no breach found"]


def test_each_varied_value_is_judged_and_the_worst_decides(tmp_path):
    scenario, vary = market("late value < 1 EUR"), {"calendar.extension": ["3h", "0s"]}
    test = api.stress(scenario, [RATE], targets=["cedar"], every="6h", vary=vary, out=tmp_path)
    assert [(limit.verdict, limit.value) for limit in test.findings.limits] == [
        ("no breach found", 0),
        ("breached", 7200_00),
    ]
    assert all(limit.outage.is_confirmed for limit in test.findings.limits)
    assert (test.exit_code, len(test.failures)) == (1, 1)


def test_an_interrupted_test_gives_lower_bounds_and_no_verdict_from_an_estimate(
    tmp_path, monkeypatch
):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(ScreenedRuns, "_run_here", interrupt)
    scenario = market("value held up <= 1 EUR")
    with pytest.raises(KeyboardInterrupt) as stop:
        api.stress(scenario, [RATE], targets=["cedar"], every="6h", out=tmp_path)
    test = stop.value.so_far
    assert (test.exit_code, test.findings.limits[0].verdict) == (130, "unconfirmed")
    assert test.verdict.startswith("An outage of cedar that lasts 2 h holds up at least 7,200")
