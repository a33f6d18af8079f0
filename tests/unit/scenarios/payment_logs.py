"""A market of three banks that loads payment logs and account statements."""

from pathlib import Path

from scenarios.loader import load_text
from scenarios.schema import Scenario
from scenarios.workload.log import Log, LogRow

BANKS = ("north", "south", "east")
BOND = "DE0001102580"
SCENARIO = """
schema = 6
name = "log"
duration = "48s"
validators = 4
calendar = { start = 2026-03-27, day = "24s" }
consensus.signatures = "fast"

[genesis]
include = "none"
currencies = ["EUR", "JPY", "KWD"]
parties = [
  { id = "treasury", role = "mof" },
  { id = "central", role = "sbp" },
  { id = "north", role = "dealer", name = "Crédit Nord" },
  { id = "south", role = "dealer" },
  { id = "east", role = "dealer" },
]
accounts = [{ id = "treasury/cash", owner = "treasury" }, ACCOUNTS]

[[genesis.series]]
id = "BUND"
isin = "DE0001102580"
instrument = "bond"
issue_date = 2026-01-01
maturity_date = 2031-01-01
denomination = "100.00 EUR"
issuer_account = "treasury/cash"
coupon = 3.65
terms = { frequency = 1, day_count = "ACT/ACT-ICMA" }

[[workload]]
kind = "log"
""".replace(
    "ACCOUNTS",
    ", ".join(
        f'{{ id = "{bank}/cash", owner = "{bank}", balance = ["1000000 EUR", "1000000 JPY", '
        f'"1000000 KWD"] }}, {{ id = "{bank}/bonds", owner = "{bank}", '
        'balance = ["1000000.00 BUND"] }'
        for bank in BANKS
    ),
)
"""Friday and Monday, with summer time beginning in between; an hour takes a second."""
PAY = "time,from,to,amount,currency\n"
OWN = 'defaults = { from = "north" }'
SIGNED = 'Time,Counterparty,Amount\n09:00,south,"{}"\n10:00,east,7.00\n'
OUT_THEN_IN = [("north", "south", "5.00 EUR"), ("east", "north", "7.00 EUR")]


def loaded(folder: Path, content: str, options: str = "", more: str = "") -> Scenario:
    (folder / "log.csv").write_text(content, encoding="utf-8")
    rows = f'rows = {{ file = "log.csv"{options and ", "}{options} }}\n'
    return load_text(SCENARIO + rows + more, folder=folder)


def rows_of(scenario: Scenario) -> tuple[LogRow, ...]:
    assert isinstance(scenario.workload[0], Log)
    return scenario.workload[0].rows


def payments(folder: Path, text: str, options: str) -> list[tuple[str, str, str]]:
    rows = rows_of(loaded(folder, text, options))
    return [(it.from_, it.to, str(it.amount)) for it in rows]
