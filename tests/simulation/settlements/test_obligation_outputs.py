"""Tax, a second currency and metal in the summary, the report, the Python table and the exports."""

import csv
from decimal import Decimal
from pathlib import Path

import pytest
from beancount import loader
from rich.console import Console

from chainsim.api.ledger_tables import Ledger
from chainsim.chain.entries import read_chain
from chainsim.chain.export.beancount import journal
from chainsim.chain.export.tables import write_tables
from chainsim.report.pages.page import page
from chainsim.report.replay.observed import observe
from chainsim.report.terminal.summary import print_summary
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary, from_json, to_json
from chainsim.runs.folder_writing.recorded import run_recorded
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.simulation.stories.money_stories import BOND, MARKET, offer, step, trade

pytestmark = pytest.mark.slow

TAX = 'terms = { tax = { account = "sbp/tax", rate = 15%s } }'
MORE_SERIES = f"""{BOND}, {TAX % ""} }},
{{ id = "T", instrument = "bill", denomination = "100.00 USD", issuer_account = "mof/cash", \
issue_date = 2025-12-04, maturity_date = 2026-03-04, {TAX % ", issue_price = 96"} }},
{{ id = "G", instrument = "commodity", denomination = "0.001 G", issuer_account = "mof/cash", \
issue_date = 2026-03-02, metal = "gold", currency = "USD"
""".strip()
COUPON = 'series = "B", number = 1'


def market(commodity: str = "gold") -> Scenario:
    """A paid coupon of 300 and an unpaid bill of 1,000 with a discount of 40, both taxed at 15 %;
    1.5 ounces of gold sold at 4,000; a token sold for euros."""
    text = (MARKET % MORE_SERIES).replace(
        '"10000.00 USD B"', '"10000.00 USD B", "1000.00 USD T", "2000 USDC"'
    )
    text = text.replace('"EUR"]', '"EUR", "USDC"]\ndecimals = { USDC = 6 }')
    text = text.replace("parties = [", 'parties = [{ id = "vault", role = "vault" },')
    steps = (
        step(1, "sbp", "PRICE_FIX", 'date = 2026-03-02, metal = "gold", price = 4000'),
        step(
            1, "vault", "VAULT_ATTEST", 'series = "G", bars = [{serial="b", fine_units="1.500 G"}]'
        ),
        offer(12).replace("10000.00 USD B", "1.500 G").replace("price = 100", "price = 4000"),
        trade("1000.000001 USDC", "900.00 EUR", 3, 12),
        step(22, "sbp", "COUPON_DECLARE", COUPON),
        step(23, "sbp", "COUPON_PAY", COUPON),
    )
    return load_text((text + "".join(steps)).replace("gold", commodity), "story")


@pytest.fixture(scope="module")
def summary(tmp_path_factory: pytest.TempPathFactory) -> RunSummary:
    found = run_recorded(market(), tmp_path_factory.mktemp("runs"), "off")
    assert found.exit_code == 0
    return from_json(to_json(found).encode())


def chain_of(summary: RunSummary) -> Path:
    return Path(summary.run_dir) / run_folder.CHAIN


ROWS = {
    "coupon": (30_000, "USD", 4_500, 25_500, 0, ""),
    "redemption": (100_000, "USD", 600, 99_400, 0, ""),
    "allotment": (600_000, "USD", 0, 600_000, 1_500, "fine ounces"),
    "trade": (90_000, "EUR", 0, 90_000, 1_000_000_001, "USDC"),
}
COLUMNS = ("amount", "currency", "tax", "net", "quantity", "unit")
WORDS = (
    *("tax 45.00 USD", "net 255.00 USD", "tax 6.00 USD", "net 994.00 USD"),
    *("for 1.500 fine ounces", "for 1,000.000001 USDC"),
)


def test_json_and_csv_list_gross_tax_and_net_amounts_and_both_legs_of_a_trade(
    summary: RunSummary, tmp_path: Path
) -> None:
    totals = summary.obligations.totals
    assert {it.kind: tuple(getattr(it, name) for name in COLUMNS) for it in totals} == ROWS
    write_tables(chain_of(summary), tmp_path)
    rows = csv.DictReader((tmp_path / "obligations.csv").read_text().splitlines())
    found = {row["kind"]: [row[name] for name in COLUMNS] for row in rows}
    assert found == {kind: list(map(str, row)) for kind, row in ROWS.items()}


def test_the_python_table_has_major_units(summary: RunSummary) -> None:
    table = Ledger(chain_of(summary), market()).obligations()
    columns = (table[it] for it in ("tax_major", "net_major", "quantity_major"))
    found = dict(zip(table["kind"], zip(*columns, strict=True), strict=True))
    assert found["coupon"] == (45, 255, None)
    assert (found["allotment"][2], found["trade"][2]) == (Decimal("1.5"), Decimal("1000.000001"))


def test_the_terminal_and_the_report_show_tax_and_both_legs(summary: RunSummary) -> None:
    console = Console(width=80, record=True)
    print_summary(console, summary)
    for text in (console.export_text(), page(observe(market(), Path(summary.run_dir)))):
        assert [words for words in WORDS if words not in text] == []
    print_summary(console, summary, brief=True)
    words = " ".join(console.export_text().split())
    assert "3 of 4 settled, 1 late; together 900.00 EUR, 6,300.00 USD" in words
    assert "late 900.00 EUR and 1,000.000001 USDC (1 settlement)" in words


def test_wheat_is_shown_and_exported_in_plain_units(tmp_path: Path) -> None:
    scenario = market("wheat")
    summary = from_json(to_json(run_recorded(scenario, tmp_path, "off")).encode())
    assert "fine ounces" not in to_json(summary)
    write_tables(chain_of(summary), tmp_path)
    rows = csv.DictReader((tmp_path / "obligations.csv").read_text().splitlines())
    assert [row["unit"] for row in rows if row["kind"] == "allotment"] == ["units"]
    table = Ledger(chain_of(summary), scenario).obligations()
    assert str(table["quantity_major"][table["unit"].index("units")]) == "1.500"
    console = Console(width=200, record=True)
    print_summary(console, summary)
    for text in (console.export_text(), page(observe(scenario, Path(summary.run_dir)))):
        assert "for 1.500 units" in text
        assert "1 allotment in o" in text
        assert "fine ounces" not in text


def test_beancount_journal_balances_and_has_gross_tax_and_net_amounts(summary: RunSummary) -> None:
    scenario, chain = market(), read_chain(chain_of(summary))
    text = journal(chain, "story", scenario.calendar.start, ("USD", "EUR", "USDC"), {"USDC": 6})
    entries, errors, _ = loader.load_string(text)
    taxed = [it.meta for it in entries if "tax" in it.meta]
    assert not errors
    assert [(it["outcome"], *(it[n].number for n in ("gross", "tax", "net"))) for it in taxed] == [
        ("on-time", 300, 45, 255),
        ("unpaid", 1000, 6, 994),
    ]
