"""The notes with which ``run --real`` begins."""

import re

import pytest

from chainsim.api.loading import load
from chainsim.cli.write_and_run.real_run import first_transaction_note, length_note
from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from scenarios.syntax.changes import Changes, Purpose

pytestmark = pytest.mark.slow


@pytest.fixture
def template(chainsim, tmp_path) -> str:
    path = str(tmp_path / "bill.toml")
    chainsim("new", path)
    return path


def note(source: str, *overrides: str) -> str:
    return length_note(load(source, overrides), source, Changes.of(overrides), Purpose.RUN)


def test_the_template_gets_advice_that_shortens_it(chainsim, template):
    assert "about 3 d 10 h. Half of that is a second run" in note(template)
    assert "to 205 s, add --set calendar.day=1m." in note(template)
    assert "about 205 s" in note(template, "calendar.day=1m")
    assert "shorten" not in note(template, "calendar.day=1m")
    shortened = chainsim("run", template, "--set", "calendar.day=1m")
    assert re.search(r"settled +([1-9]\d*) of \1\b", shortened.stdout)


def test_a_duration_in_hours_is_shortened_with_the_days(template):
    assert "add --set calendar.day=1m --set duration=120s." in note(template, "duration=48h")


def test_shorter_days_are_not_advised_where_they_do_not_work(template):
    assert "To shorten it, lower duration" in note(template, "faults[0].at=10h")


def test_the_opening_of_a_day_is_not_the_beginning_of_business(template):
    said = first_transaction_note(build(load(template), Recorder()))
    assert said == "Business begins after 9 h 30 min, at 2027-03-01 09:30 in the scenario."


def test_advice_warns_of_a_fault_that_would_outlast_the_short_days(template):
    assert "A fault of 30 min would then span 30 days" in note(template)
    assert "would then span" not in note(template, "faults[0].for=5s")
