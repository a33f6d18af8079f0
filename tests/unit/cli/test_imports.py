"""Runs with imported balances and bids: what is printed, and the round trip of an export."""

import csv
import json
import shutil
from pathlib import Path

import pytest

from tests.unit.cli.conftest import Chainsim
from tests.unit.scenarios.registers import AUCTION, BOND, MARKET

pytestmark = pytest.mark.slow

SCRIPT = f"""
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "pvara"
tx = "FREEZE"
body = {{ account = "bank-a/bonds", amount = "100000.00 PKR {BOND}", order = "court 7" }}
[[workload.steps]]
at = "1s"
from = "bank-b"
tx = "TRANSFER"
body = {{ source = "bank-b/cash", target = "bank-a/cash", amount = "2000000000.00 PKR" }}
"""
THAW = """
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "bank-a"
tx = "TRANSFER"
body = { source = "bank-a/cash", target = "bank-b/cash", amount = "1.00 PKR" }
expect_code = "E_FROZEN"
[[workload.steps]]
at = "2s"
from = "pvara"
tx = "UNFREEZE"
body = { account = "bank-a/cash", amount = "100.00 PKR", order = "opening" }
expect_code = "OK"
"""
ONE_DAY = MARKET.replace("count = 3", "count = 1")


def final_balances(chainsim: Chainsim, text: str, *settings: str) -> list[list[str]]:
    """Run a scenario, which must pass, and return the rows of its exported balances."""
    Path("s.toml").write_text(text, encoding="utf-8")
    done = chainsim("run", "s.toml", "--json", *(f"--set={it}" for it in settings))
    assert done.returncode == 0, done.stderr + done.stdout
    folder = json.loads(done.stdout)["run_dir"]
    shutil.rmtree("out", ignore_errors=True)  # An export doesn't replace the run's own input.
    for form, target in (("csv", "out"), ("xlsx", "out/chain.xlsx")):
        assert chainsim("export", folder, "--format", form, "-o", target).returncode == 0
    return list(csv.reader(Path("out/balances.csv").read_text("utf-8").splitlines()))[1:]


@pytest.mark.parametrize("file", ["out/balances.csv", "out/chain.xlsx"])
def test_exported_balances_round_trip_with_frozen_and_emptied_accounts(
    chainsim: Chainsim, file: str
) -> None:
    first = final_balances(chainsim, ONE_DAY + SCRIPT)
    assert ["bank-a/bonds", BOND, "frozen", "10000000", "amount", "PK"] in first
    assert ["bank-b/cash", "PKR", "free", "0", "", "PK"] in first
    again = final_balances(chainsim, ONE_DAY, f"genesis.balances={file}")
    assert again == [row for row in first if row[3] != "0"]


def test_imported_freeze_blocks_payments_until_its_authority_lifts_it(chainsim: Chainsim) -> None:
    Path("b.csv").write_text("account,asset,partition,amount\nbank-a/cash,PKR,frozen,12345\n")
    rows = final_balances(chainsim, ONE_DAY + THAW, "genesis.balances=b.csv")
    held = [row[2:] for row in rows if row[0] == "bank-a/cash"]
    assert held == [["free", "10000", "", "PK"], ["frozen", "2345", "amount", "PK"]]


@pytest.mark.parametrize("quote", ["Price\nCrédit,100,98.38", "Yield\nCrédit,100,8.38"])
def test_auction_settles_for_a_new_dealer_and_a_non_competitive_bid(
    chainsim: Chainsim, quote: str
) -> None:
    Path("b.csv").write_text(f"Dealer,Amount (Rs m),{quote}\nbank-b,10,NC\n", encoding="utf-8")
    rows = final_balances(chainsim, MARKET + AUCTION, "workload[1].bids=b.csv")
    assert ["credit/bonds", BOND, "free", "10000000000", "", "PK"] in rows
    assert ["client-of-bank-b-bid-2/main", BOND, "free", "1000000000", "", "PK"] in rows


@pytest.mark.parametrize("command", ["validate", "show"])
def test_command_prints_rows_totals_and_ignored_columns(chainsim: Chainsim, command: str) -> None:
    Path("b.csv").write_text("Account,Balance,[Notes]\nbank-a/cash,5,x\nbank-b/cash,6.5,y\n")
    Path("s.toml").write_text(ONE_DAY.replace("[genesis]", '[genesis]\nbalances = "b.csv"'))
    assert chainsim(command, "s.toml").stdout.splitlines()[:2] == [
        "read b.csv (genesis.balances): 2 rows; total 11.50 PKR",
        '  ignored columns: "[Notes]"',
    ]


@pytest.mark.parametrize(("start", "warns"), [("2026-01-05", True), ("2026-02-02", False)])
def test_run_warns_only_of_holidays_within_it_and_prints_no_notes(
    chainsim: Chainsim, start: str, warns: bool
) -> None:
    """Some German regions close on 6 January."""
    Path("s.toml").write_text(
        'schema = 6\nname = "s"\nvalidators = 4\nduration = "90s"\ncalendar.day = "20s"\n'
        f'calendar.start = {start}\ngenesis = {{ include = "cash", calendar = "country:DE" }}\n'
    )
    done = chainsim("run", "s.toml")
    assert done.returncode == 0
    assert "closed days" not in done.stdout + done.stderr
    assert ("warning: country:DE: some regions" in done.stderr) == warns
    assert "warning: some regions" in chainsim("validate", "s.toml").stdout


def test_report_shows_a_dealer_s_name_as_text(chainsim: Chainsim) -> None:
    Path("b.csv").write_text("Dealer,Amount (m),Price\n=<b>Crédit</b>,100,98\n", encoding="utf-8")
    rows = final_balances(chainsim, MARKET + AUCTION, "workload[1].bids=b.csv")
    assert not [row for row in rows if row[0].startswith("=")]
    assert chainsim("report", "@last", "-o", "page.html").returncode == 0
    page = Path("page.html").read_text(encoding="utf-8")
    assert ">=&lt;b&gt;Crédit&lt;/b&gt;</td>" in page
    assert "<b>Crédit" not in page


@pytest.mark.parametrize("command", ["validate", "run", "run --vary validators=4,5 --jobs 1"])
def test_doubt_about_a_file_is_shown_with_its_place(chainsim: Chainsim, tmp_path: Path, command):
    (tmp_path / "t.csv").write_text("Dalam jutaan\nHolder,Amount\nbank-a,5")
    # Old version: schema 5 reads a doubtful file with a warning, where schema 6 refuses it.
    market = MARKET.replace("schema = 6", "schema = 5")
    (tmp_path / "t.toml").write_text(market.replace("[genesis]", '[genesis]\nbalances = "t.csv"'))
    done = chainsim(*command.split(), str(tmp_path / "t.toml"))
    assert 'warning: t.csv: line 1: "Dalam jutaan" is not understood' in done.stdout + done.stderr
