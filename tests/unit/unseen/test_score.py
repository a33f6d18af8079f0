"""The measurements that the manual publishes count finds and alarms rightly, and are saved."""

import json
import sys

import pytest

import chainsim
from tools.acceptance import __main__ as acceptance
from tools.acceptance import false_alarms, unseen
from tools.acceptance.command import Scale
from tools.journal import Journal, Step

LONGEST_LOG = "tests.known_bugs.vr:LongestLog"


@pytest.mark.slow
def test_a_fork_counts_as_found_only_within_the_time_limit():
    in_time = unseen.search(LONGEST_LOG, 20_000, limit_s=600)
    assert "agreement" in in_time["found_by"]
    finding_seed = 20_000 + in_time["seeds"] - 1
    assert unseen.search(LONGEST_LOG, finding_seed, limit_s=0)["found_by"] == []


def test_the_score_counts_sweeps_and_the_bugs_found_always_or_never():
    journal, scale = Journal(), Scale(3)
    for step, is_found in zip(unseen.steps(scale), (1, 1, 1, 0, 1, 0, 0, 0, 0), strict=True):
        journal.add(step.name, {"found_by": ["agreement"] * is_found})
    assert [it.got for it in unseen.verdicts(journal, scale)] == ["4 of 9", "1 of 3", "1 of 3"]


def test_one_failed_seed_fails_only_its_own_kind_of_run():
    journal, scale = Journal(), Scale()
    for step in false_alarms.steps(scale):
        is_bad = step.name == "QBFT/50"
        journal.add(step.name, {"seeds": 50, "failed": int(is_bad), "not_judged": 2 * is_bad})
    failed = [(it.figure, it.got) for it in false_alarms.verdicts(journal, scale) if not it.ok]
    assert failed == [("QBFT", "1 of 300; liveness not judged in 2")]


def test_saved_figures_name_their_version_and_have_no_result_of_older_code(tmp_path, monkeypatch):
    def steps(_scale):
        return [Step("text", lambda: {"text": source.read_text()})]

    def verdicts(journal, _scale):
        return [acceptance.Verdict.without_target("source", journal["text"]["text"])]

    source = tmp_path / "nodes/rule.py"
    source.parent.mkdir()
    (tmp_path / "tests/measured").mkdir(parents=True)
    monkeypatch.setattr(acceptance, "ROOT", tmp_path)
    monkeypatch.setattr(acceptance, "commit", lambda: "abc")
    monkeypatch.setitem(acceptance.AREAS, "rule", (steps, verdicts))
    monkeypatch.setattr(sys, "argv", ["acceptance", "rule", "--save"])
    for text in ("old", "new"):
        source.write_text(text)
        assert acceptance.main() == 0
    saved = json.loads((tmp_path / "tests/measured/rule.json").read_bytes())
    assert (saved["version"], saved["commit"]) == (chainsim.__version__, "abc")
    assert saved["figures"] == {"source": "new"}
