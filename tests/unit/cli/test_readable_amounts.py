"""Text for people gives amounts separators and units; output for programs keeps its notation."""

import html
import io
import json
import re
import shutil
from pathlib import Path

import pytest
from msgspec.structs import replace
from rich.console import Console

import chainsim as api
from chainsim.dashboard.app import App
from chainsim.explore.shrink.listing import step_lines
from chainsim.report.terminal.summary import print_summary
from scenarios.loader import load, load_text
from scenarios.workload.script import Script, Step
from tests.cases import sized
from tests.unit.dashboard.support import finish, in_view, live, screen

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

RAW = re.compile(r"(?<![\w.,/#-])(?:\d{5,}(?![\w-])|\d{4}\.\d+|\d{4} [A-Z]{3})")
"""Matches a long number without separators, but no part of a name, a date or a digest."""

MARKET = """
schema = 6
name = "yen"
duration = "5s"
validators = 4
calendar = { start = 2026-03-02 }
consensus = { signatures = "fast" }

[genesis]
include = "none"
currencies = ["KWD", "JPY"]
parties = [
  { id = "mof", role = "ministry" },
  { id = "sbp", role = "central-bank" },
  { id = "a", role = "dealer" },
]
accounts = [
  { id = "mof/cash", owner = "mof", balance = ["1234567 JPY"] },
  { id = "a/bonds", owner = "a", balance = ["25000.000 KWD B"] },
]

[[genesis.series]]
id = "B"
instrument = "bond"
issue_date = 2025-09-04
maturity_date = 2028-03-04
denomination = "1000 KWD"
issuer_account = "mof/cash"
coupon = 6.5

[expect]
balance = [
  { account = "mof/cash", amount = "1234567 JPY" },
  { account = "a/bonds", amount = "26000.000 KWD B" },
]
metric = [{ name = "transactions_offered", op = "<=", value = 20000 }]
"""
WANTED, GOT = "26,000.000 KWD of B", "25,000.000 KWD of B"
"""A dinar has three decimals, so 25,000,000 minor units are a face value of 25,000 dinars."""


def words(text: str) -> str:
    return " ".join(text.split())


def raw_lines(text: str) -> list[str]:
    """The lines with a raw number, except those that name a run folder or a digest."""
    lines = (it for it in text.splitlines() if not re.search("runs/|digest|state root", it))
    return [words(it) for it in lines if RAW.search(it)]


def visible(page: Path) -> str:
    """The text of a report, without its scripts and its copy of the scenario file."""
    text = re.sub(r"(?s)<(script|style|pre)\b.*?</\1>", "", page.read_text("utf-8"))
    return html.unescape(re.sub(r"<[^>]*>", " ", text))


@pytest.fixture
def market(tmp_path: Path) -> str:
    (tmp_path / "yen.toml").write_text(MARKET)
    return "./yen.toml"


def test_unmet_balance_reads_as_a_face_value_in_every_text(chainsim, market, tmp_path) -> None:
    summary = words(chainsim("run", market, "--junit", "junit.xml", "--verbose").stdout)
    assert f"balance a/bonds: wanted {WANTED}, got {GOT}" in summary
    assert "balance mof/cash: 1,234,567 JPY" in summary
    assert "transactions offered: <= 20,000, got 0" in summary
    assert f"wanted {WANTED}, got {GOT}" in (tmp_path / "junit.xml").read_text()
    assert f"balance a/bonds: {WANTED}" in chainsim("show", market).stdout
    (folder,) = (tmp_path / "runs").glob("yen-*")
    run = api.open_run(folder)
    assert f"wanted {WANTED}, got {GOT}" in repr(run)
    assert "a/bonds B free 25,000,000 25,000.000" in words(repr(run.balances))
    compared = words(chainsim("compare", str(folder), str(folder), "--all", COLUMNS="250").stdout)
    assert f"expect.balance[1].amount {WANTED}" in compared
    assert f"FAILS: {WANTED}, got {GOT}" in compared


def test_json_keeps_the_notation_of_scenario_files(chainsim, market) -> None:
    summary = json.loads(chainsim("run", market, "--json").stdout)
    lines = {it["name"]: it for it in summary["expectations"]}
    bonds = lines["balance a/bonds"]
    assert (bonds["wanted"], bonds["got"]) == ("26000000 B", "25000000 B")
    assert bonds["readable"] == {"wanted": WANTED, "got": GOT}
    assert lines["metric transactions_offered"]["wanted"] == "<= 20000"
    rows = json.loads(chainsim("compare", *[summary["run_dir"]] * 2, "--json").stdout)["rows"]
    values = {it["name"]: it["values"][0] for it in rows}
    assert values["expect.balance[1].amount"] == "26000.000 KWD B"
    assert values["balance a/bonds"] == "FAILS: 26000000 B, got 25000000 B"
    assert list(rows[0]) == ["section", "name", "values", "change", "equal"]


def test_listed_bid_is_a_face_value_of_the_series_of_its_auction() -> None:
    steps = (
        Step(at=0, from_="sbp", tx="AUCTION_OPEN", body={"id": "x", "series": "B"}),
        Step(at=0, from_="a", tx="BID", body={"auction": "x", "amount": 25_000_000}),
        Step(at=0, from_="a", tx="BID", body={"auction": "y", "amount": 25_000_000}),
    )
    _, known, unknown = step_lines(replace(load_text(MARKET), workload=(Script(steps=steps),)))
    assert known.endswith(f"amount={GOT}")
    assert unknown.endswith("amount=25,000,000 (in minor units)")


@pytest.mark.parametrize(
    "name",
    [
        "euro-retail-bond",
        "stale-vault-attestation",
        "gridlock",
        *sized([], ["sovereign-day", "cap-race"]),
    ],
)
def test_no_output_of_a_shipped_scenario_has_a_raw_amount(chainsim, shipped_run, name: str) -> None:
    pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
    run = shipped_run(name)
    folder = Path(shutil.copytree(run.run_dir, f"runs/{name}"))
    console = Console(file=io.StringIO(), width=80, color_system=None)
    print_summary(console, replace(run, run_dir=str(folder)), scenario=load(name))
    summary = console.file.getvalue()
    assert chainsim("report", str(folder)).returncode == 0
    expected = chainsim("show", name).stdout.partition("\nExpected")[2]
    assert expected
    assert raw_lines(summary + expected + visible(folder / "report.html")) == []
    assert not re.search(r"\d…", summary), "a table has cut a number"


def test_dashboard_gives_each_abbreviated_amount_its_unit() -> None:
    app = in_view(
        App(live(load("stale-vault-attestation", ["consensus.signatures=fast"])), 1_000),
        "consensus",
    )
    finish(app.run)
    wide = screen(app, 200, 60)
    assert re.search(r"✓ [\d,]+\.\d{3} fine ounces", wide)
    assert re.search(r"✓ \d+\.\d\d (m|b)illion PKR", wide)
    assert raw_lines(re.sub(r"\b[0-9a-f]{8}\b", "HASH", wide + screen(app, 80, 24))) == []
