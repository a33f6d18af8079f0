"""Untrusted text from scenarios and clients is sanitised in every output format."""

import csv
import json
import re
import tomllib
from pathlib import Path

import pytest

from chainsim.support.text.foreign import sanitise_cell, sanitise_json, sanitise_text
from tests.unit.cli.conftest import Chainsim

TITLE = "\x1b[31mred\x1b]0;title\x07 \u202eabc\x9b2J [/x] [bold]:smile: </script><b>&"
SHOWN = "[31mred]0;title abc2J [/x] [bold]:smile: </script><b>&"
SCENARIO = """
schema = 6
name = "foreign"
title = "\\u001b[31mred\\u001b]0;title\\u0007 \\u202eabc\\u009b2J [/x] [bold]:smile: </script><b>&"
duration = "10s"
validators = 4
consensus.signatures = "fast"
genesis.include = "market"
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "bank-a"
tx = "ACCOUNT_OPEN"
expect_code = "E_UNVERIFIED"
body = { id = "x1", owner = "=1+1 [/x] \\u001b[2J \\u202e" }
"""
CONTROL_CHARACTERS = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u200e\u200f\u2028-\u202e\u2066-\u2069]"
)


@pytest.mark.slow
def test_untrusted_text_is_sanitised_in_terminal_html_and_csv(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    (tmp_path / "foreign.toml").write_text(SCENARIO, encoding="utf-8")
    for command in (["show"], ["run", "--verbose"]):
        done = chainsim(*command, "./foreign.toml")
        assert done.returncode == 0, done.stderr
        assert SHOWN in done.stdout
        assert not CONTROL_CHARACTERS.search(done.stdout + done.stderr)
    written = chainsim("show", "./foreign.toml", "--toml").stdout
    assert not CONTROL_CHARACTERS.search(written)
    assert tomllib.loads(written)["title"] == TITLE
    assert chainsim("report", "@last", "-o", "report.html").returncode == 0
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert "abc2J [/x] [bold]:smile: &lt;/script&gt;&lt;b&gt;&amp;" in page
    own = re.sub(r"<script>.*?</script>", "", page, flags=re.DOTALL)
    assert not CONTROL_CHARACTERS.search(own)
    assert chainsim("export", "@last", "--format", "csv", "-o", "tables").returncode == 0
    with (tmp_path / "tables" / "receipts.csv").open(encoding="utf-8", newline="") as file:
        [receipt] = csv.DictReader(file)
    assert receipt["detail"].startswith("'=1+1 [/x]")
    assert not CONTROL_CHARACTERS.search(receipt["detail"])


@pytest.mark.slow
def test_chart_labels_have_no_control_characters() -> None:
    from chainsim.report.drawing.figure_files import (
        escape_for_matplotlib,  # the quick tests have no Matplotlib
    )

    assert escape_for_matplotlib(TITLE) == SHOWN
    encoded = json.dumps([TITLE, "a\\b\\u001b\r\n"], ensure_ascii=False)
    assert json.loads(sanitise_json(encoded)) == [SHOWN, "a\\b\\u001b\n"]


@pytest.mark.slow
def test_name_keeps_its_script_in_the_summary_and_exports(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    rows = (
        'file = "t", text = "Time,From,To,Amount\\n00:01,bank-a,করিম,5", defaults.role = "dealer"'
    )
    text = SCENARIO.partition('kind = "script"')[0] + f'kind = "log"\nrows = {{ {rows} }}'
    # With such short days, the payment is delayed, and so the summary lists it.
    (tmp_path / "log.toml").write_text(f'calendar.day = "20s"{text}', encoding="utf-8")
    assert "to করিম (party/cash)" in chainsim("run", "./log.toml", "--verbose").stdout
    chainsim("export", "@last", "--format", "csv", "-o", "tables")
    assert "party,করিম" in (tmp_path / "tables" / "party_names.csv").read_text("utf-8")
    chainsim("export", "@last", "--format", "beancount", "-o", "journal")
    assert 'Party:Cash:Free\n  holder: "করিম"' in (tmp_path / "journal").read_text("utf-8")


@pytest.mark.parametrize("text", ["=1+1", "+1", "-1", "@SUM(1)", "\t=1", "\r=1", "\x1b=1"])
def test_csv_cell_that_looks_like_a_formula_is_escaped(text: str) -> None:
    assert sanitise_cell(text) == "'" + text.lstrip("\r\x1b")


@pytest.mark.parametrize("value", [-5, 0, None, "1-1", "", "a=b"])
def test_csv_cell_that_is_not_a_formula_is_unchanged(value: object) -> None:
    assert sanitise_cell(value) == value


def test_sanitising_keeps_printable_unicode_tabs_and_newlines() -> None:
    text = "مرحبا, 🏦, ünï\tcode\n"
    assert sanitise_text(text) == text
