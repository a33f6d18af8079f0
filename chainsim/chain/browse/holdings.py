"""Builds the account statements and lists of holders that ``chainsim show`` prints for a chain.

An asset is a currency or a *series* (a bond or a commodity token). A balance is split into
*partitions*, such as free and reserved. ``source.state`` is the ledger's final state. It may not
have been stored, and then details such as licences and custody are left out.

A statement's running balance is computed from the genesis and the blocks, whereas its closing
balance is read from the stored table. If they differ, the result gets a warning note. An asset's
supply is cross-checked in the same way.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property, partial
from typing import Any, Final

import msgspec
from msgspec.structs import asdict, replace

from chainsim.chain import lookup
from chainsim.chain.browse.entries import Entries
from chainsim.chain.browse.holder_limits import holder_limits_in, sellable_of, stored_history
from chainsim.chain.browse.programme import custody_in
from chainsim.chain.browse.reserves import (
    overdrawn_quantity,
    recorded_backing,
    refused_backing,
    stated_backing,
    stored_statements,
    uncovered_shares,
)
from chainsim.chain.browse.restrictions import Restrictions, pause_notes
from chainsim.chain.browse.statements import Statements
from chainsim.chain.browse.values import (
    Account,
    Amount,
    Asset,
    Balances,
    CustomerHolding,
    Holding,
    Statement,
)
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.instruments.quotes import fixing_at_rate
from nodes.ledger.outcomes.custody import Custody, custodian_of
from nodes.ledger.store import kinds
from nodes.ledger.succession import opening_balances
from nodes.ledger.values.records import EXCHANGE, Series, amounts_by_partition

_MISMATCH: Final = "The stored balances don't follow from the blocks; chainsim verify checks them."


class Holdings:
    """The accounts and assets of one chain."""

    def __init__(self, entries: Entries, *, for_screens: bool) -> None:
        self._entries: Final = entries
        self._source: Final = entries.source
        self._statements: Final = Statements(entries, for_screens=for_screens)
        self._restrictions: Final = Restrictions(entries)

    @cached_property
    def _opening(self) -> dict[str, Counter[str]]:
        """The opening balances by account and asset."""
        source = self._source
        balances = Counter(opening_balances(source.genesis))
        if source.missing_blocks or not source.origin:
            # Blocks are missing, or an old release stored no genesis (``origin``). So derive the
            # opening balances by undoing all stored postings, starting from the final balances.
            balances = Counter(lookup.balances(source.database))
            for row in lookup.postings(source.database):
                balances[row.account, row.asset, row.partition] -= row.delta
        opening: dict[str, Counter[str]] = defaultdict(Counter)
        for (account, asset, _), amount in balances.items():
            opening[account][asset] += amount
        return opening

    @cached_property
    def _accounts_by_owner(self) -> dict[str, list[str]]:
        """The ids of each party's accounts, in order."""
        accounts = defaultdict(list)
        for account, owner in sorted(self._source.subjects.owners.items()):
            accounts[owner].append(account)
        return accounts

    def account(self, name: str, *, is_party: bool) -> Account:
        """The statements of a party's accounts, or of one account."""
        source, owners = self._source, self._source.subjects.owners
        accounts, owner, sent = [name], owners.get(name), []
        if is_party:
            accounts = self._accounts_by_owner.get(name, [])
            owner, sent = name, self._entries.sent_by(name)
        statements: list[Statement] = []
        notes = source.state_notes
        for account in accounts:
            stored = self._group_into_holdings(lookup.balances(source.database, account=account))
            for statement, end in self._statements.of(account, self._opening[account], stored):
                statements.append(statement)
                if end != statement.closing.minor:
                    notes = (*source.state_notes, _MISMATCH)
        # A party and another party's account can have the same id.
        if source.is_shadowed(name):
            notes += (
                f'The "account {name}" belongs to {owners[name]}, not to the "party {name}".',
            )
        custody = self._custody_totals(name) if is_party else None
        # The investor's holdings that have a holding period, with the day on which each may be
        # sold.
        sellable = sellable_of(source.state, owner, source.amount) if source.state and owner else ()
        held = Counter[str]()
        for statement in statements:
            if statement.closing.minor:
                held[statement.asset] += statement.closing.minor
        values = (source.value(held[asset], asset) for asset in sorted(held))
        return Account(
            (
                *notes,
                *self._restrictions.of(owner or name, accounts),
                *self._restrictions.of_tokens(set(held)),
            ),
            id=name,
            owner=owner,
            name=source.parties.get(owner or "", ""),
            statements=tuple(statements),
            transactions=tuple(sent),
            licence=self._licence_state(owner or name),
            custody=custody,
            customer_holdings=tuple(self._customer_holdings(name)) if custody else (),
            sellable=tuple(sellable),
            country=source.countries.get(owner or ""),
            values=tuple(filter(None, values)),
        )

    def _custody_totals(self, id_: str) -> Custody[Amount] | None:
        """The totals that a bank or an exchange keeps for investors; None for other parties."""
        state = self._source.state
        party = state.get(kinds.PARTY, id_) if state else None
        if not (state and party) or party.role == "investor":  # This saves a scan of all balances.
            return None
        return self._custody.get(id_)

    @cached_property
    def _custody(self) -> dict[str, Custody[Amount]]:
        """The totals of each firm that keeps holdings for investors."""
        state = self._source.state
        return {firm.custodian: firm for firm in custody_in(state)} if state else {}

    def _customer_holdings(self, firm: str) -> Iterator[CustomerHolding]:
        """Yields the holdings in all accounts whose custodian is ``firm``."""
        state = self._source.state
        assert state is not None
        parties = {party.id: party for party in state.entries(kinds.PARTY).values()}
        accounts = state.entries(kinds.ACCOUNT)
        in_custody = []
        for (_, id_, asset), balance in state.entries(kinds.BALANCE).items():
            if custodian_of(accounts[kinds.ACCOUNT, id_], parties) == firm:
                in_custody.append((id_, asset, balance))
        for holding in self._group_into_holdings(amounts_by_partition(in_custody)):
            freeze = state.get(kinds.FROZEN, "account", holding.account)
            freeze = freeze or state.get(kinds.FROZEN, "party", holding.owner or "")
            yield CustomerHolding(**asdict(holding), is_frozen=freeze is not None)

    def _licence_state(self, id_: str) -> str | None:
        """The state of an exchange's licence; None for other parties, or if it is unknown."""
        party = self._source.state.get(kinds.PARTY, id_) if self._source.state else None
        # A VASP (virtual asset service provider) is an exchange.
        return party.licence if party and party.role == EXCHANGE else None

    def asset(self, name: str) -> Asset:
        """The supply and the holders of an asset. For a series, also its current terms and limits,
        and for a commodity token, the reserves that back it."""
        source, asset = self._source, self.holders(name)
        # A currency has no series, and so no terms.
        if (series := source.assets[name]) is None:
            return asset
        state, quantity = source.state, partial(source.amount, asset=name)
        # ``metal`` names the commodity of a token, and is empty for a bond. A vault reports
        # (attests) its stock of the commodity. The ledger refuses a report that is below the
        # tokens' supply.
        statements = stored_statements(source.database) if series.metal else {}
        asset = replace(asset, refused_backing=refused_backing(statements, name, quantity))
        if state and not series.metal:
            asset = replace(asset, redeemed=state.get(kinds.REDEEMED, name) is not None)
        elif state and (attestation := state.get(kinds.ATTESTATION, name)):
            reserves = quantity(attestation.fine_units)
            backing = recorded_backing(state, name, quantity)
            asset = replace(asset, reserves=reserves, attested=attestation.date, backing=backing)
            if excess := overdrawn_quantity(statements, name, attestation.redeemed or 0):
                asset = replace(asset, overdrawn=quantity(excess))
            if asset.refused_backing:
                backing = stated_backing(source.database, state, name, quantity)
            if backing and backing.is_short:
                price, currency = state.get(kinds.PRICE, series.metal), state.genesis.currency
                price = fixing_at_rate(price, state.get(kinds.FX)) if price else None
                shares = uncovered_shares(
                    asset.holders, backing.missing, price, source.amount, currency
                )
                asset = replace(asset, uncovered=shares, priced_on=price.date if price else None)
        if state and (halt := state.get(kinds.HALTED, name)):
            asset = replace(asset, is_halted=True, stops_redemptions=bool(halt.stops_redemptions))
        if state and (in_force := state.get(kinds.SERIES, name)):
            history = partial(stored_history, source.database)
            asset = replace(asset, limits=holder_limits_in(state, in_force, source.amount, history))
        notes = tuple(dict.fromkeys((*source.state_notes, *asset.notes, *pause_notes(state))))
        value = source.value(asset.supply.minor, name)
        traded = source.trades.prices(name)
        return replace(asset, notes=notes, terms=self._terms(series), value=value, traded=traded)

    def holders(self, name: str) -> Asset:
        """The supply and the holders of an asset. Unlike ``asset``, this doesn't read the state."""
        source = self._source
        holders = self._group_into_holdings(lookup.balances(source.database, asset=name))
        holders.sort(key=lambda holding: -holding.balance.minor)
        opening = sum(assets[name] for assets in self._opening.values())
        supply = opening + lookup.net_minted(source.database, name)
        notes = source.notes
        if supply != sum(holding.balance.minor for holding in holders):
            notes += (_MISMATCH,)
        total = source.amount(supply, name)
        return Asset(notes, id=name, terms={}, supply=total, holders=tuple(holders))

    def _terms(self, series: Series) -> dict[str, Any]:
        """A series' latest terms as plain data, from the state or else from the receipts."""
        if state := self._source.state:
            series = state.get(kinds.SERIES, series.id) or series
        terms: dict[str, Any] = msgspec.to_builtins(series)
        if not series.metal:
            terms["terms"] = terms.get("terms", {}) | msgspec.to_builtins(conventions(series))
        if state:
            return terms
        # The first auction of a sukuk (an Islamic bond) sets its coupon, so look for that receipt.
        for receipt in lookup.accepted(self._source.database, ["AUCTION_ALLOT"]):
            is_of_series = self._source.subjects.asset_of(receipt.body) == series.id
            if is_of_series and "coupon_e4" in receipt.data:
                terms["coupon_e4"] = int(receipt.data["coupon_e4"])
        return terms

    def balances(self) -> Balances:
        """All balances after the last block."""
        holdings = self._group_into_holdings(lookup.balances(self._source.database))
        return Balances(self._source.notes, height=self._source.height, holdings=tuple(holdings))

    def at_genesis(self) -> Balances:
        holdings = self._group_into_holdings(opening_balances(self._source.genesis))
        return Balances(self._source.notes, height=0, holdings=tuple(holdings))

    def _group_into_holdings(self, balances: Mapping[tuple[str, str, str], int]) -> list[Holding]:
        """Groups balances by (account, asset, partition) into a holding per account and asset."""
        grouped: dict[tuple[str, str], Counter[str]] = defaultdict(Counter)
        for (account, asset, partition), minor in sorted(balances.items()):
            if minor:
                grouped[account, asset][partition] = minor
        holdings = []
        for (account, asset), parts in grouped.items():
            owner = self._source.subjects.owners.get(account)
            total = self._source.amount(parts.total(), asset)
            country = self._source.countries.get(owner or "")
            partitions = self._source.amounts(parts, asset)
            holdings.append(Holding(account, owner, total, partitions, country))
        return holdings
