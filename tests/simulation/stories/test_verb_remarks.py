"""A verb's success is never a warning, and what a move left behind always is."""

import msgspec
import pytest

import chainsim
from chainsim.results.values.summary import ExpectationLine
from tests.unit.cli.printed import brief

pytestmark = pytest.mark.slow

PROGRAMME = """
schema = 6
name = "remarks"
extends = "programme"
replace = ["workload", "expect"]
consensus.signatures = "fast"
steps = [{}]
"""
SEATS = """
  { at = "1s", admit = "bank-a" },
  { at = "10s", admit = "bank-b" },
  { at = "15s", expel = "exchange-b" },
"""
FREEZE = """
  { at = "20s", from = "regulator", tx = "FREEZE", body = { account = "gulf-fund/cash", amount = "30m USD SUKUK", order = "o1" } },
"""  # noqa: E501


def run(steps):
    return chainsim.run(PROGRAMME.format(steps)).summary


def kinds(summary):
    return [remark.kind for line in summary.expectations for remark in line.remarks or ()]


def test_verbs_that_do_what_they_ask_for_give_no_warning():
    summary = run('{ license = "exchange-c" }, { admit = "exchange-c" }')
    assert kinds(summary) == ["success"]
    assert "warning" not in brief(summary)
    assert "caught up" not in brief(summary)


@pytest.mark.parametrize("expected", ["", ', expect_code = "any"', ', expect_code = "E_FROZEN"'])
def test_what_a_move_left_behind_is_a_warning_whatever_its_step_expects(expected):
    move = f'{{ at = "30s", move = "gulf-fund", to = "exchange-b"{expected} }}'
    summary = run(SEATS + FREEZE + move)
    assert kinds(summary) == ["success", "success", "success", "left-behind"]
    text = " ".join(brief(summary).split())
    assert "left behind: 30,000,000.00 USD of SUKUK frozen in gulf-fund/cash" in text
    assert "caught up" not in text


def test_untyped_remark_of_an_older_run_stays_a_warning():
    stored = {"name": "move", "ok": True, "wanted": "OK", "got": "OK", "subject": "verb"}
    line = msgspec.convert(stored | {"covered": "left behind: 5.00 USD"}, ExpectationLine)
    assert [remark.text for remark in line.warnings] == ["left behind: 5.00 USD"]
    assert msgspec.convert(stored, ExpectationLine).warnings == []
