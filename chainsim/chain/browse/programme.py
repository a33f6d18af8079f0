"""Sums up the *programme*: everything that has been issued on a ledger, and who holds it.

Each *series* (a bill, a bond, a sukuk or a commodity) is a token. A cap in USD may limit their
total. The programme also lists the exchanges (role ``vasp``), and what banks and exchanges keep in
custody for investors. It is computed from a ledger's state, so it works for a live run and for a
stored chain.
"""

from collections import Counter, defaultdict
from decimal import Decimal
from functools import partial

import msgspec
from msgspec.structs import replace

from chainsim.chain.browse.deal_prices import DealPrices
from chainsim.chain.browse.gains import Gain
from chainsim.chain.browse.holder_limits import holder_limits_in, stored_history
from chainsim.chain.browse.programme_history import (
    CapPeak,
    ProgrammeHistory,
    ValueHistory,
    ValuePeak,
)
from chainsim.chain.browse.reserves import (
    LastStatements,
    recorded_backing,
    refused_backing,
    stored_statements,
)
from chainsim.chain.browse.restrictions import pause_notes
from chainsim.chain.browse.token_order import series_in_order
from chainsim.chain.browse.token_values import TokenValue, token_value, total_value
from chainsim.chain.browse.trades import TradedPrices, TradeLog
from chainsim.chain.browse.values import Amount, Shown
from chainsim.chain.database import Database
from chainsim.chain.state import LedgerState
from chainsim.results.values.reserves import Backing
from chainsim.support.text.amounts import unit_of
from nodes.ledger.conventions.currencies import USD, decimal_places_of
from nodes.ledger.limit_use import History, HolderLimit
from nodes.ledger.outcomes.custody import Custody, custody_by_firm
from nodes.ledger.store import kinds
from nodes.ledger.values.cap_parts import cents_by_series
from nodes.ledger.values.records import EXCHANGE, UNKNOWN_COUNTRY, Series, Supply


class Token(msgspec.Struct, frozen=True, kw_only=True):
    """A series in the programme. Amounts are exact, and percentages have two decimals."""

    id: str
    """The series' id."""
    unit: str
    """The currency of its face value, or the unit of a commodity."""
    outstanding: Amount
    """The face value or quantity issued and not redeemed, including any that the issuer holds."""
    cap_used: Amount | None
    """Its value in USD at the rates and prices of its days of issue, as the ledger counts it; None
    without a cap."""
    cap_percent: Decimal | None
    """``cap_used`` as a percentage of the cap, to the nearest hundredth; pages round it up."""
    holders: int
    """The number of parties that own any of it, however many accounts they have."""
    abroad: Amount | None
    """The amount whose owners have another country than the issuer; None if the issuer has none.
    Built-in markets put parties in ``PK``, unless ``genesis.country`` says otherwise."""
    abroad_percent: Decimal | None
    """``abroad`` as a percentage of ``outstanding``."""
    unknown_country: Amount
    """The amount whose owners have no country. It doesn't count as held abroad."""
    trades: int
    """The number of settled secondary trades: those between two parties other than the issuer."""
    turnover: tuple[Amount, ...]
    """The cash paid in its settled ``trades``, in each currency."""
    limits: tuple[HolderLimit[Amount], ...] = ()
    """Its limits on holders. Unlike ``abroad``, ``max_abroad`` counts ``unknown_country``."""
    backing: Backing[Amount] | None = None
    """A commodity's ``stock`` as the ledger records it, the quantities ``outstanding`` and
    ``missing``, and the share ``backed_ppm``."""
    refused_backing: Backing[Amount] | None = None
    """The same by the vault's last attestation, if the ledger refused that as too small."""
    is_halted: bool = False
    """Whether an authority has halted the series."""
    value: TokenValue | None = None
    """Its price, its yield and the market value of ``outstanding``; None if blocks are missing."""
    traded: tuple[TradedPrices, ...] = ()
    """The prices of its ``trades`` in each currency, beginning with that of the last trade."""


class Exchange(msgspec.Struct, frozen=True):
    """An exchange with the state of its licence."""

    id: str
    name: str
    licence: str


class Programme(Shown, frozen=True, kw_only=True):
    """The cap on issuance, if there is one, and all series and exchanges after block ``height``."""

    height: int
    """The height of the last block."""
    cap: Amount | None
    """The cap on issuance, in USD."""
    cap_used: Amount | None
    """The part of the cap that is used after that block, at issue prices."""
    cap_unused: Amount | None
    """The rest of the cap."""
    tokens: tuple[Token, ...]
    """Every series, by id."""
    order: tuple[str, ...]
    """Their ids as tables list them: the short or halted, then the largest, and the repaid last."""
    exchanges: tuple[Exchange, ...]
    """Every exchange, with the state of its ``licence``."""
    custody: tuple[Custody[Amount], ...]
    """The investors' assets in custody at each exchange, and at each bank that has any. A holding
    counts at its account's custodian, even if its owner has moved to another. A firm's own accounts
    don't count."""
    cap_peak: CapPeak | None = None
    """The highest use of the cap up to that block; None without a cap, or if blocks are missing."""
    market_value: Amount | None = None
    """The sum of the tokens' market values that are known; None if blocks are missing, or if no
    outstanding token has a known value."""
    value_peak: ValuePeak | None = None
    """The highest market value up to that block; None if blocks are missing, or if no outstanding
    token ever had a known value."""
    outside: tuple[str, ...] = ()
    """The series of the instrument ``token`` or of a private issuer. They count neither towards the
    cap, nor in ``market_value`` and ``value_peak``."""
    gains: tuple[Gain, ...] = ()
    """The holders' gains and losses, for each token that has any; empty if blocks are missing."""

    @property
    def counted_values(self) -> list[TokenValue]:
        """The values that add up to ``market_value``."""
        return [value for value in self.values if value.quantity.asset not in self.outside]

    @property
    def values(self) -> list[TokenValue]:
        return [token.value for token in self.tokens_in_order if token.value]

    @property
    def tokens_in_order(self) -> list[Token]:
        by_id = {token.id: token for token in self.tokens}
        return [by_id[id_] for id_ in self.order]

    @property
    def limits(self) -> list[HolderLimit[Amount]]:
        return [limit for token in self.tokens_in_order for limit in token.limits]

    @property
    def units(self) -> dict[str, str]:
        return {token.id: token.unit for token in self.tokens}


class _Sums:
    """The holdings of one series, in minor units."""

    def __init__(self) -> None:
        self.owners: set[str] = set()
        self.by_country: dict[str, int] = defaultdict(int)
        """The amount held, by the country of its owners."""
        self.cap_cents = 0
        """The series' use of the cap, in US cents."""


def programme_of(
    state: LedgerState,
    notes: tuple[str, ...] = (),
    history: History | None = None,
    statements: LastStatements | None = None,
    by_day: ProgrammeHistory | None = None,
    trades: TradeLog | None = None,
) -> Programme:
    """Scans all balances and parties. The ``history`` explains any exceeded limits, and the
    vaults' ``statements`` show the attestations that the ledger refused. ``by_day`` gives the
    prices and the peaks. ``trades`` are those up to the state's block."""
    sums, stated = _sums_by_series(state), statements or {}
    log = trades or TradeLog(DealPrices(state.genesis))
    cap = used = unused = None
    if (cap_cents := state.genesis.policies.programme_cap_cents) is not None:
        counted = state.get(*kinds.PROGRAMME)
        used_cents = counted.locked_cents if counted else 0
        cap, used = _amount(state, cap_cents, USD), _amount(state, used_cents, USD)
        unused = _amount(state, cap_cents - used_cents, USD)
    firms = [party for party in state.entries(kinds.PARTY).values() if party.role == EXCHANGE]
    firms.sort(key=lambda firm: firm.id)
    listed = sorted(state.entries(kinds.SERIES).values(), key=lambda series: series.id)
    programme = Programme(
        (*notes, *pause_notes(state)),
        height=state.height,
        cap=cap,
        cap_used=used,
        cap_unused=unused,
        tokens=tuple(
            _token(state, series, sums[series.id], history, stated, log) for series in listed
        ),
        order=tuple(series.id for series in series_in_order(state, stated)),
        exchanges=tuple(Exchange(firm.id, firm.name, firm.licence) for firm in firms),
        custody=custody_in(state),
        cap_peak=by_day.cap_use.peak if by_day and by_day.cap_use else None,
        outside=tuple(sorted(state.genesis.outside_programme)),
        gains=by_day.gains() if by_day else (),
    )
    if by_day is None or by_day.market_value is None:
        return programme
    return _with_values(programme, by_day.market_value, state.genesis.currency)


def _with_values(programme: Programme, history: ValueHistory, home_currency: str) -> Programme:
    tokens = tuple(
        replace(token, value=token_value(history.prices, token.outstanding, home_currency))
        for token in programme.tokens
    )
    programme = replace(programme, tokens=tokens, value_peak=history.peak)
    return replace(programme, market_value=total_value(programme.counted_values))


def stored_programme(
    database: Database,
    state: LedgerState,
    notes: tuple[str, ...],
    by_day: ProgrammeHistory | None,
    trades: TradeLog,
) -> Programme:
    """The programme of a stored chain whose last block left this ``state``."""
    history = partial(stored_history, database)
    return programme_of(state, notes, history, stored_statements(database), by_day, trades)


def custody_in(state: LedgerState) -> tuple[Custody[Amount], ...]:
    """The holdings that each exchange and bank keeps for investors."""
    parties = {party.id: party for party in state.entries(kinds.PARTY).values()}
    accounts = {account.id: account for account in state.entries(kinds.ACCOUNT).values()}
    # A balance's key is (kind, account, asset).
    balances = ((key[1], key[2], held.total) for key, held in state.entries(kinds.BALANCE).items())
    return custody_by_firm(parties, accounts, balances, partial(_amount, state))


def _sums_by_series(state: LedgerState) -> dict[str, _Sums]:
    by_series = {series.id: _Sums() for series in state.entries(kinds.SERIES).values()}
    accounts, parties = state.entries(kinds.ACCOUNT), state.entries(kinds.PARTY)
    cap_parts = Counter[str]()
    for (_, account, asset), balance in state.entries(kinds.BALANCE).items():
        if sums := by_series.get(asset):
            owner = parties[kinds.PARTY, accounts[kinds.ACCOUNT, account].owner]
            sums.owners.add(owner.id)
            sums.by_country[owner.country] += balance.total
            cap_parts[asset] += balance.cap_parts
    for asset, cents in cents_by_series(cap_parts).items():
        by_series[asset].cap_cents = cents
    return by_series


def _token(
    state: LedgerState,
    series: Series,
    sums: _Sums,
    history: History | None,
    statements: LastStatements,
    trades: TradeLog,
) -> Token:
    supply = state.get(kinds.SUPPLY, series.id) or Supply()
    outstanding = supply.issued - supply.redeemed
    account = state.get(kinds.ACCOUNT, series.issuer_account)
    issuer = state.get(kinds.PARTY, account.owner) if account else None
    unknown, abroad = sums.by_country[UNKNOWN_COUNTRY], None
    if issuer and issuer.country != UNKNOWN_COUNTRY:
        abroad = _amount(state, outstanding - sums.by_country[issuer.country] - unknown, series.id)
    cap_cents = state.genesis.policies.programme_cap_cents
    quantity = partial(_amount, state, asset=series.id)
    paid = trades.turnover[series.id]
    return Token(
        id=series.id,
        unit=unit_of(series),
        outstanding=_amount(state, outstanding, series.id),
        cap_used=None if cap_cents is None else _amount(state, sums.cap_cents, USD),
        cap_percent=percent(sums.cap_cents, cap_cents),
        holders=len(sums.owners),
        abroad=abroad,
        abroad_percent=percent(abroad.minor, outstanding) if abroad else None,
        unknown_country=_amount(state, unknown, series.id),
        trades=trades.counts[series.id],
        turnover=tuple(_amount(state, paid[asset], asset) for asset in sorted(paid)),
        limits=holder_limits_in(state, series, partial(_amount, state), history),
        backing=recorded_backing(state, series.id, quantity),
        refused_backing=refused_backing(statements, series.id, quantity),
        is_halted=state.get(kinds.HALTED, series.id) is not None,
        traded=trades.prices(series.id),
    )


def asset_class_of(series: Series) -> str:
    """``bill``, ``bond``, ``sukuk``, ``commodity`` or ``token``."""
    # MTB is a Market Treasury Bill, and PIB a Pakistan Investment Bond.
    return {"mtb": "bill", "pib": "bond"}.get(series.instrument, series.instrument)


def percent(part: int, whole: int | None) -> Decimal | None:
    """A share with two decimals; None if there is no whole."""
    return round(Decimal(100 * part) / whole, 2) if whole else None


def _amount(state: LedgerState, minor: int, asset: str) -> Amount:
    series = state.get(kinds.SERIES, asset)
    places = decimal_places_of(unit_of(series) if series else asset, dict(state.genesis.decimals))
    return Amount(minor, Decimal(f"{minor:d}E-{places}"), asset)
