"""A failure that an earlier release saved runs as it did then."""

import json

import pytest

from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.runs.build import build
from chainsim.runs.regressions import FOLDER, keep
from scenarios.loader import brief_toml, load, load_text, resolved_toml
from scenarios.market.genesis import under_rules
from tests.simulation.markets.market_day import down, executed, pay, run, scenario, script
from tests.stored.releases import STORED

pytestmark = pytest.mark.slow

STEPS = script(pay("9s", "a", "b"), pay("10s", "b", "c", more=', expect_code = "E_FREE_BAL"'))
"""With ``PAUSE``, the second payment overtakes its funding unless it waits."""
PAUSE = down("a", "8s", "12s")


def saved_by(version, workloads=STEPS):
    header = f"# Violated agreement, version {version}.\n# seed 1\n\n" if version else ""
    return header + brief_toml(scenario(workloads, PAUSE, duration="20s"))


@pytest.mark.parametrize(
    ("version", "code"),
    [("0.1.0", "E_FREE_BAL"), ("0.4.0", "E_FREE_BAL"), ("0.5.0", "OK"), ("", "OK")],
)
def test_a_step_overtakes_its_funding_only_under_the_header_of_an_older_release(version, code):
    assert ("b", code) in executed(build(load_text(saved_by(version))).run(), "TRANSFER")


def test_the_header_counts_among_the_leading_comments_and_yields_to_a_stated_value():
    text = saved_by("0.4.0")
    assert load_text(f"# Our note.\n\n{text}".replace("\n", "\r\n")).ordered is False
    assert load_text(saved_by("") + text.partition("\n")[0]).ordered is None
    assert load_text(text.replace("schema =", "ordered = true\nschema =")).ordered is True


@pytest.mark.parametrize(
    ("name", "summary", "ordered"),
    [
        ("scenario.toml", {"version": "0.4.0", "digest": ""}, False),
        ("smallest.toml", {"version": "0.3.0", "digest": ""}, False),
        ("smallest.toml", {"version": "0.5.0", "digest": ""}, None),
        ("mine.toml", {"version": "0.4.0", "digest": ""}, None),
        ("scenario.toml", {"version": "0.4.0"}, None),
        ("scenario.toml", [], None),
    ],
)
def test_the_generated_files_of_an_older_run_folder_are_unordered(tmp_path, name, summary, ordered):
    (tmp_path / "summary.json").write_text(json.dumps(summary), "utf-8")
    (tmp_path / name).write_text(saved_by(""), "utf-8")
    assert load(str(tmp_path / name)).ordered is ordered


def test_an_older_failure_stays_unordered_when_it_is_extended_or_saved_again(tmp_path):
    (tmp_path / "old.toml").write_text(saved_by("0.4.0"), "utf-8")
    variant = load_text('extends = "old.toml"', folder=tmp_path)
    assert load_text(resolved_toml(variant)).ordered is False
    assert load(str(keep(variant, "agreement", "again", tmp_path))).ordered is False


@pytest.mark.parametrize(("rules", "days_wait"), [(2, False), (3, True)])
def test_an_older_failure_keeps_the_waits_that_its_release_had(rules, days_wait):
    text = saved_by(
        "0.4.0", script(pay("9s", "a", "b"), pay("10s", "b", "c", more=", wait = true"))
    )
    old = load_text(text)
    plan = build(under_rules(old, rules)).plan
    assert [it.ordering != "none" for it in plan] == [days_wait, days_wait, False, True]


def test_a_held_step_that_misses_its_expectation_names_wait_false():
    counted = 'expect.receipts=[{ tx = "TRANSFER", code = "E_FREE_BAL", count = 1 }]'

    def missed(*faults):
        result = run(STEPS, *faults, duration="20s", settings=[counted])
        return [row.got for row in result.expectations if not row.ok]

    advice = "step was held for earlier steps; wait = false sends it at its time"
    assert missed(PAUSE) == [f"0 (such a {advice})", f"OK (the {advice})"]
    assert missed() == ["0", "OK"]


def test_a_regression_that_an_older_release_saved_still_finds_its_bug():
    saved = load(str(STORED.parents[1] / FOLDER / "vote-forgotten-in-a-restart.toml"))
    with planted(Planted("tests.mutants", 4)):
        assert "one-signed-digest" in {it.check for it in run_scenario(saved).found}


def warnings_of(text):
    warned = []
    load_text(text, report=warned.append)
    return [text for text in warned if "may not repeat" in text]


@pytest.mark.parametrize(
    ("version", "warns"),
    [("0.9.0", True), ("0.15.0", True), ("0.16.0", False), ("0.17.0", True), ("0.18.0", False)],
)
def test_a_find_warns_if_its_release_ran_it_differently(version, warns):
    assert bool(warnings_of(saved_by(version))) == warns


def test_a_file_with_as_release_loads_as_without_it_and_warns():
    text = 'as_release = "0.14.0"\n' + saved_by("")
    assert load_text(text) == load_text(saved_by(""))
    [warning] = warnings_of(text)
    assert warning == (
        'as_release = "0.14.0" has no effect, so a failure that it showed may not repeat; '
        "confirm that it still fails with the flawed code"
    )


def test_a_find_of_0_13_0_that_no_longer_reaches_its_bug_does_not_pass_in_silence():
    path, warned = str(STORED / "696ca9d/unstored-proof-find.toml"), []
    load(path, ["consensus.protocol=tests.known_bugs.unstored_proofs:Qbft"], report=warned.append)
    assert [text for text in warned if "may not repeat" in text]
