"""Selects the parties and accounts with which the ``market`` workload plans its random deals.

They come from the genesis, the ledger's initial state. A ``dealer`` is a bank, and a ``vasp`` an
exchange; either can be the *custodian* that keeps an investor's accounts. The authorities are the
central bank (``sbp``), the ministry of finance (``mof``) and the licensor of exchanges (``pvara``).
"""

from collections.abc import Set
from typing import Final

import msgspec

from nodes.ledger.genesis import Genesis
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, LICENSOR, MINISTRY, Party, Series

TRADING_ROLES: Final = ("dealer", EXCHANGE, "investor")
MAX_NAME: Final = 64
"""The longest id that a transaction can name."""


class Trader(msgspec.Struct, frozen=True):
    """A party that may trade, with its accounts for cash and securities (possibly the same)."""

    id: str
    role: str
    cash: str
    securities: str
    custodian: str = ""
    exchange: str = ""
    """The exchange whose licence covers the trader; empty if it needs none."""


class Lot(msgspec.Struct, frozen=True):
    """An amount of a series, in minor units, in a trader's securities account."""

    holder: Trader
    series: Series
    amount: int


class Participants:
    """The genesis parties that may send generated transactions, and their unspent balances."""

    def __init__(self, genesis: Genesis, excluded: Set[str], signers: Set[str]) -> None:
        """``excluded`` parties are never used; the keys of ``signers`` must not be rotated."""
        owners = {account.owner for account in genesis.accounts}
        parties = [party for party in genesis.parties if party.id not in excluded]
        idle = [p.id for p in parties if p.role == "investor" and p.id not in owners]
        voters = {validator.id for validator in genesis.validators}  # none, in an invalid scenario
        self.idle: Final = [id_ for id_ in idle if id_ not in signers and id_ not in voters]
        """Investors without an account. No other deal uses them, so their keys may be rotated."""
        self.parties: Final = {party.id: party for party in parties if party.id not in idle}
        self.unspent: Final[dict[tuple[str, str], int]] = {}
        """Opening balances by (account, asset), less the amounts that generators have reserved."""
        for balance in (balance for balance in genesis.balances if not balance.frozen_by):
            key = (balance.account, balance.asset)
            self.unspent[key] = self.unspent.get(key, 0) + balance.amount
        home = self._currency = genesis.currency
        self._invested: Final = {account for account, asset in self.unspent if asset != home}
        """The accounts that hold anything other than the home currency."""
        self._accounts: Final[dict[str, list[str]]] = {}
        """The ids of each party's accounts."""
        for account in genesis.accounts:
            if len(account.id) <= MAX_NAME:
                self._accounts.setdefault(account.owner, []).append(account.id)
        self.traders: Final = [
            trader for party in self.parties.values() if (trader := self._trader(party))
        ]
        self.has_holding: Final = any(self.holders(series) for series in genesis.series)
        """Whether a trader has an opening balance of any series."""
        self.has_second_currency: Final = len(genesis.currencies) > 1
        self.sbp: Final = self.first(CENTRAL_BANK)
        self.mof: Final = self.first(MINISTRY)
        self.pvara: Final = self.first(LICENSOR)
        self.treasury: Final = next(iter(self._accounts.get(self.mof, ())), "")
        """The ministry's account for new series; empty if it has none."""

    def of_role(self, *roles: str) -> list[str]:
        """The ids of the parties with one of ``roles``, in genesis order."""
        return [party.id for party in self.parties.values() if party.role in roles]

    def first(self, role: str) -> str:
        """The first party with a role; empty if there is none."""
        return next(iter(self.of_role(role)), "")

    def trading(self, *roles: str) -> list[Trader]:
        """The traders with one of ``roles``."""
        return [trader for trader in self.traders if trader.role in roles]

    def holders(self, series: Series) -> list[Trader]:
        """The traders with an opening balance of a series that no generator has reserved."""
        return [t for t in self.traders if self.unspent.get((t.securities, series.id))]

    def _trader(self, party: Party) -> Trader | None:
        """Makes a party a trader; None if it may not trade or has no account."""
        accounts = self._accounts.get(party.id)
        firm = self.parties.get(party.custodian) if party.role == "investor" else party
        if party.role not in TRADING_ROLES or not accounts or not party.verified or firm is None:
            return None
        if firm.role == EXCHANGE and firm.licence != "LICENSED":
            return None
        # Cash goes through the richest account. Securities prefer an account that holds some, and
        # otherwise any account but that one.
        cash = max(accounts, key=lambda account: self.unspent.get((account, self._currency), 0))
        securities = max(accounts, key=lambda account: (account in self._invested, account != cash))
        exchange = firm.id if firm.role == EXCHANGE else ""
        return Trader(party.id, party.role, cash, securities, party.custodian, exchange)
