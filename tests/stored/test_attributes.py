"""The results of the API keep every attribute that a release gave them, at any depth."""

from __future__ import annotations

import json
from contextlib import chdir
from copy import deepcopy

import pytest

import chainsim
from tests.stored.attributes import API, SCENARIO, Graph, attribute_graph, missing_attributes
from tests.stored.releases import RELEASES, STORED, releases_with
from tests.stored.runs import QUIET, RUNS, VERBS

pytestmark = pytest.mark.slow

LAST_WITH_LOSSES = "0bd4a0e"
"""Release 0.15.0. Later ones have lost no attribute, and ``lost_attributes.txt`` doesn't apply."""
OVERTAKEN_FREEZE = """
schema = 6
name = "overtaken"
extends = "programme"
replace = ["workload", "expect", "steps"]
duration = "20s"
faults = ["crash node=central-bank.desk at=1s for=6s"]
steps = [
  { at = "2s", freeze = "gulf-fund" },
  { at = "3s", pay = "10 USD", from = "gulf-fund", to = "bank-b", expect_code = "any" },
]
"""


def released(commit: str) -> Graph:
    return json.loads((STORED / commit / "attributes.json").read_bytes())


def known_losses() -> set[str]:
    lines = (STORED / "lost_attributes.txt").read_text("utf-8").splitlines()
    return {line for line in lines if line.startswith(API)}


@pytest.fixture(scope="module")
def current(tmp_path_factory: pytest.TempPathFactory) -> Graph:
    with chdir(tmp_path_factory.mktemp("attributes")):
        return attribute_graph()


@pytest.mark.parametrize("commit", RELEASES[RELEASES.index(LAST_WITH_LOSSES) + 1 :])
def test_results_keep_every_attribute_of_a_recent_release(current: Graph, commit: str) -> None:
    assert missing_attributes(released(commit), current) == []


def test_results_of_older_releases_have_lost_only_the_listed_attributes(current: Graph) -> None:
    missing = set()
    for commit in releases_with("attributes.json"):
        missing.update(missing_attributes(released(commit), current))
    assert missing == known_losses()


def test_pin_reports_what_0_17_0_removed() -> None:
    assert missing_attributes(released("26b127c"), released("0b9e5db")) == [
        "chainsim.run.result.has_untested_order",
        "chainsim.run.summary.has_untested_order",
    ]


def test_pin_reports_a_nested_property_of_a_value_that_the_sample_run_lacks(current: Graph) -> None:
    changed = deepcopy(current)
    del changed["chainsim.results.values.fork:Fork"]["ledgers"]
    assert missing_attributes(current, changed) == ["chainsim.run.result.fork.ledgers"]


def test_pin_follows_a_renamed_class_and_tells_the_members_of_a_union_apart() -> None:
    old = {API: {"run": ["m:A", "m:B"]}, "m:A": {"x": []}, "m:B": {"x": []}}
    renamed = {API: {"run": ["m:A", "n:C"]}, "m:A": {"x": []}, "n:C": {"x": []}}
    assert missing_attributes(old, renamed) == []
    assert missing_attributes(old, renamed | {"m:A": {}}) == ["chainsim.run.x"]


def test_fresh_and_stored_runs_say_whether_an_order_was_untested() -> None:
    fresh = chainsim.run(OVERTAKEN_FREEZE)
    assert fresh.summary.has_untested_order is True
    assert fresh.result.has_untested_order is True
    assert chainsim.open_run(RUNS[VERBS]).summary.has_untested_order is True
    assert chainsim.open_run(RUNS[QUIET]).summary.has_untested_order is False


def test_period_blames_the_validators_that_its_reason_names() -> None:
    run = chainsim.run(SCENARIO, {"duration": "9s", "faults": ["crash nodes=v2,v3 at=1s for=3s"]})
    origin = run.summary.service.outages()[0].origin
    assert origin.blames(["v0", "v2"])
    assert not origin.blames(["v0", "v1"])
