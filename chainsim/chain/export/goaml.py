"""Derives anti-money-laundering reports from a chain, in the format of the UN's goAML software.

They are meant for an authority such as Pakistan's Financial Monitoring Unit (FMU). A firm reports
on its own and its clients' accounts. It files a currency transaction report (CTR) for each deposit
or withdrawal of banknotes (a ``physical`` CASH_MINT or CASH_BURN) that reaches the threshold. It
files a suspicious transaction report (STR) when smaller ones on one account reach that sum within a
business day (structuring).

Reports go to ``private/fmu/`` beside the run folder, readable only by their owner. No block, trace,
summary, HTML report or ``chain.sqlite`` reveals that they exist. The rules are this simulator's;
``goaml_xml`` writes the format.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final
from urllib.parse import quote

import msgspec

from chainsim.chain.entries import ChainEntry, ReceiptChain
from chainsim.chain.export.goaml_settings import Settings, decimals
from chainsim.support.exit_codes import Refused
from chainsim.support.export_record import ExportRecord
from chainsim.support.output_files import write_private
from chainsim.support.output_kinds import refuse_replacing
from nodes.ledger.conventions.calendar import ONE_DAY
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.records import CENTRAL_BANK, UNKNOWN_COUNTRY

PHYSICAL: Final = ("CASH_MINT", "CASH_BURN")
_BANKS: Final = ("dealer", CENTRAL_BANK)
"""The roles of banks; ``sbp`` is the central bank, after the State Bank of Pakistan."""
PRIVATE: Final = Path("private") / "fmu"


class Client(msgspec.Struct, frozen=True):
    """An account that a report is about, its owner, and the firm that keeps it."""

    account: str
    owner: str
    firm: str
    firm_number: int
    """The firm's position in the list of all parties, from 1."""
    opened: str
    """The ISO date on which the account was opened."""
    is_person: bool = False
    country: str = "PK"
    at_bank: bool = True


class Report(msgspec.Struct, frozen=True):
    """A currency (CTR) or suspicious (STR) transaction report on one account's cash for one day."""

    client: Client
    code: str
    day: str
    entries: tuple[ChainEntry, ...]
    balance: int
    """The account's balance in minor units after the last reported transaction."""
    currency: str = "PKR"
    decimals: int = 2
    settings: Settings = Settings()

    @property
    def firm_number(self) -> int:
        return self.settings.firms.get(self.client.firm, self.client.firm_number)

    @property
    def name(self) -> str:
        first = self.entries[0]
        return f"{self.code}-{self.day or 'before'}-{first.height}-{first.position}.xml"


def reports(chain: ReceiptChain, genesis: Genesis, settings: Settings) -> list[Report]:
    """List the reports that firms must file: CTRs first, then STRs. Raises ``Refused`` if the run
    lacks the currency that ``settings`` names."""
    currency = settings.currency or genesis.currency
    if currency not in genesis.currencies:
        raise Refused(f"the run has no {currency}, only {', '.join(genesis.currencies)}")
    if currency not in cash_currencies(chain):
        return []
    places = decimals(currency, genesis)
    threshold = settings.threshold_in(currency).scaleb(places)
    new_report = partial(Report, currency=currency, decimals=places, settings=settings)
    clients = _Clients(genesis)
    balances = Counter(_cash(chain.opening().items(), currency))
    # By (account, day): a draft STR with the cash transactions that are too small for a CTR.
    below_threshold: dict[tuple[str, str], Report] = {}
    due = []
    for entry in chain.entries:
        clients.read(entry)
        # A posting is (account, asset, partition, change).
        balances.update(_cash((((p[0], p[1], p[2]), p[3]) for p in entry.postings), currency))
        if _cash_currency(entry) != currency:
            continue
        account = str(entry.body["account"])
        client, balance = clients.of(account), balances[account]
        if cash_amount_minor(entry) >= threshold:
            due.append(new_report(client, "CTR", entry.day, (entry,), balance))
        else:
            before = below_threshold.get((account, entry.day))
            so_far = (*(before.entries if before else ()), entry)
            draft = new_report(client, "STR", entry.day, so_far, balance)
            below_threshold[account, entry.day] = draft
    for report in below_threshold.values():
        if len(report.entries) > 1 and sum(map(cash_amount_minor, report.entries)) >= threshold:
            due.append(report)
    return due


def cash_currencies(chain: ReceiptChain) -> set[str]:
    """The currencies in which banknotes were paid in or out."""
    return set(map(_cash_currency, chain.entries)) - {""}


def _cash_currency(entry: ChainEntry) -> str:
    """The currency of a banknote deposit or withdrawal; "" for any other entry."""
    amount = entry.body.get("amount")
    is_cash = entry.type in PHYSICAL and entry.code == "OK" and entry.body.get("physical") is True
    return str(amount["asset"]) if is_cash and isinstance(amount, dict) else ""


def cash_amount_minor(entry: ChainEntry) -> int:
    """The amount of a cash deposit or withdrawal, in minor units."""
    return int(entry.body["amount"]["amount"])


def _cash(amounts: Iterable[tuple[tuple[str, str, str], int]], currency: str) -> dict[str, int]:
    """Sum the amounts of ``currency`` by account. The keys of ``amounts`` are (account, asset,
    partition), where a partition is a part of a balance, such as "free" or "frozen"."""
    totals: Counter[str] = Counter()
    for (account, asset, _), amount in amounts:
        if asset == currency:
            totals[account] += amount
    return totals


class _Clients:
    """Tracks the owner and custodian of each account while the chain is read."""

    def __init__(self, genesis: Genesis) -> None:
        self._parties = {
            party.id: (
                party.role == "investor",
                "-" if party.country == UNKNOWN_COUNTRY else party.country,
            )
            for party in genesis.parties
        }
        """Party id -> (whether it is a person, its country)."""
        self._banks = {party.id for party in genesis.parties if party.role in _BANKS}
        self._before = (genesis.first_business_day - ONE_DAY).isoformat()
        self._accounts = {
            account.id: (account.owner, account.custodian or account.owner, self._before)
            for account in genesis.accounts
        }
        """Account id -> (owner, the firm that keeps it, the date on which it was opened)."""

    def read(self, entry: ChainEntry) -> None:
        """Records the party or account that an entry creates, if any."""
        body = entry.body
        if (entry.type, entry.code) == ("PARTY_REGISTER", "OK"):
            country = str(body.get("country", "PK"))
            self._parties[str(body["id"])] = (body["role"] == "investor", country)
            if body["role"] in _BANKS:
                self._banks.add(str(body["id"]))
        elif (entry.type, entry.code) == ("ACCOUNT_OPEN", "OK"):
            opened = entry.day or self._before
            self._accounts[str(body["id"])] = (str(body["owner"]), entry.sender, opened)

    def of(self, account: str) -> Client:
        """The owner, custodian and opening date of an account."""
        owner, firm, opened = self._accounts[account]
        number = list(self._parties).index(firm) + 1
        return Client(
            account, owner, firm, number, opened, *self._parties[owner], firm in self._banks
        )


def write_reports(due: list[Report], folder: Path, as_xml: Callable[[Report], bytes]) -> list[Path]:
    """Write each goAML report into its firm's folder, with mode 0600. Raises ``OSError`` and
    ``Refused``."""
    # A firm's name is quoted, because it may be "a/../b".
    paths = [folder / quote(report.client.firm, safe="") / report.name for report in due]
    record = ExportRecord(folder, "goAML report")
    for path in paths:
        refuse_replacing(path, record.kind)
    for report, path in zip(due, paths, strict=True):
        path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        write_private(path, as_xml(report))
    record.add(paths)
    return paths
