"""Audits the limits on who may hold a series (a bond or token), for the check ``eligibility``.

The audit replays each transaction on its own ``Books``, independently of the ledger. The functions
here yield *objections*, reasons why the ledger should have refused a transaction.

A series may limit the share held abroad, the share of one investor and the number of investors, and
may set a holding period. The current figures are in its ``Census``, which is None without limits.

A series can lawfully be above a limit, for example after the limit was lowered or the supply fell.
So a movement is forbidden only if it raises a figure, and leaves that figure above its limit.
"""

from fractions import Fraction
from typing import Final

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from chainsim.checks.money import terms
from chainsim.checks.money.audit_step import (
    ELIGIBILITY,
    SECURITIES,
    UNDECIDED,
    AuditStep,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books
from chainsim.checks.money.census import LIMIT_FIELDS, Census
from chainsim.checks.money.entries import Security
from nodes.ledger.transactions import SeriesRestrict
from nodes.ledger.values.records import UNKNOWN_COUNTRY, Series


def may_deliver(
    books: Books, security: Security, seller: str, buyer: str, amount: int
) -> Objections:
    """Yield an objection for each limit that a delivery to another owner breaks."""
    before = security.census
    if before is None:
        return
    after = before.trial()
    after.add(books.party(seller), -amount)
    after.add(books.party(buyer), amount)
    series = security.terms
    yield from _worsened(books, series, before, after, buyer, books.supply[series.id])


def check_veto(step: AuditStep, series: Series) -> Objections:
    """Accept a refusal by the contract that governs a series; only its code knows the reason."""
    if series.contract and step.receipt.code == "E_CONTRACT":
        yield UNDECIDED


def vetoed_allotments(step: AuditStep, series: Series) -> set[str]:
    """The numbers of the bids, or the paying accounts of the orders, whose allotments the receipt
    says that the series' contract has refused."""
    if not series.contract:
        return set()
    return {
        name.removeprefix("veto.")
        for name, contract in step.receipt.data
        if name.startswith("veto.") and contract == series.contract
    }


def check_holding_period(books: Books, security: Security, seller: str, amount: int) -> Objections:
    """Yield an objection if a sale takes securities that are still in their holding period."""
    if security.census is None:
        return
    locked = sum(books.running_periods(security, seller).values())
    if locked and security.census.owned.get(seller, 0) - amount < locked:
        what = "{} must keep {} until the end of its holding period"
        yield Objection(ELIGIBILITY, what, seller, books.shown(locked, security.terms.id))


class Issue:
    """Judges the allotments of one issue in turn, each on top of those delivered before it.

    From rules version 14, an allotment that ``settles_last`` must also fit ``max_abroad`` of what
    is really outstanding. The first that doesn't closes the issue to the remaining ones.
    """

    def __init__(
        self, books: Books, security: Security, base: int, *, is_closed_abroad: bool = False
    ) -> None:
        """``base`` is the amount that counts as 100 % for the limits on shares."""
        self.is_closed_abroad = is_closed_abroad
        self._outstanding = books.supply[security.terms.id]
        self._books: Final = books
        self._series: Final = security.terms
        self._base: Final = base
        self._census: Final = security.census.trial() if security.census else None

    def objections(self, account: str, amount: int) -> Objections:
        """Yield an objection for each limit that an allotment to ``account`` breaks."""
        if self._census is None:
            return
        buyer, after = self._books.owner_of(account), self._census.trial()
        after.add(buyer, amount)
        yield from _worsened(self._books, self._series, self._census, after, buyer.id, self._base)

    def settles_last(self, account: str) -> bool:
        """Whether allotments to the owner of ``account`` wait for all those at home."""
        is_limited = self._series.rules.max_abroad_e4 not in (UNSET, terms.PAR_E4)
        if self._census is None or not (is_limited and self._books.rules.abroad_as_settled):
            return False
        return self._books.owner_of(account).country != self._census.home

    def try_to_deliver(self, account: str, amount: int) -> bool:
        """Count an allotment as delivered if the limits allow it; return whether they do."""
        if self._census is None:
            return True
        if any(self.objections(account, amount)):
            return False
        if self.settles_last(account):
            share = Fraction(self._census.abroad + amount, self._outstanding + amount)
            if share > Fraction(self._series.rules.max_abroad_e4 or 0, terms.PAR_E4):
                self.is_closed_abroad = True
            if self.is_closed_abroad:
                return False
        self._census.add(self._books.owner_of(account), amount)
        self._outstanding += amount
        return True


def _worsened(
    books: Books, series: Series, before: Census, after: Census, buyer: str, base: int
) -> Objections:
    """Yield an objection for each figure that grows from ``before`` to ``after``, and ends above
    its limit. ``base`` is the amount that counts as 100 %."""
    rules = series.rules

    def exceeds(amount: int, limit_e4: int | UnsetType) -> bool:
        if limit_e4 is UNSET:
            return False
        # A limit of 100 % (PAR_E4) always passes. A holding can exceed ``base``, because an offer
        # fixes that amount early, and other sales may raise the supply afterwards.
        return limit_e4 < terms.PAR_E4 and amount > base * Fraction(limit_e4, terms.PAR_E4)

    def part(amount: int) -> str:
        return f"{books.shown(amount, series.id)} (100 % is {books.shown(base, series.id)})"

    if after.abroad > before.abroad and exceeds(after.abroad, rules.max_abroad_e4):
        yield Objection(ELIGIBILITY, "leaves {} abroad, above max_abroad", part(after.abroad))
    if books.party(buyer).role == "investor" and exceeds(after.owned[buyer], rules.max_share_e4):
        what = "leaves {} with {}, above max_share"
        yield Objection(ELIGIBILITY, what, buyer, part(after.owned[buyer]))
    adds_investor = after.investors > before.investors
    if adds_investor and rules.max_investors is not UNSET and after.investors > rules.max_investors:
        what = "makes {} investor number {} of {}, above max_investors"
        yield Objection(ELIGIBILITY, what, buyer, after.investors, series.id)


def check_issuer_country(books: Books, series: Series) -> Objections:
    """Yield an objection to a limit on foreign holdings if the issuer's country is unknown."""
    home = books.owner_of(series.issuer_account).country
    if series.rules.max_abroad_e4 is not UNSET and home == UNKNOWN_COUNTRY:
        yield Objection(SECURITIES, "{} has max_abroad, but its issuer has no country", series.id)


def _restrict(step: AuditStep, body: SeriesRestrict) -> Objections:
    """Audit SERIES_RESTRICT, which changes a series' limits, and apply it if it succeeded."""
    books = step.books
    security = books.security(body.series)
    if security.redeemed:
        yield Objection(SECURITIES, "{} is redeemed", body.series)
    rules = security.terms.rules
    # The transaction leaves a limit unchanged with UNSET, and lifts it with None.
    for name in LIMIT_FIELDS:
        stated = getattr(body, name)
        if stated is None:
            rules = replace(rules, **{name: UNSET})
        elif stated is not UNSET:
            rules = replace(rules, **{name: stated})
    series = replace(security.terms, rules=rules)
    if not terms.are_valid_limits(rules):
        yield Objection(SECURITIES, "a limit on the holders of {} is out of range", series.id)
    yield from check_issuer_country(books, series)
    if step.succeeded:
        security.terms = series
        books.take_census(security)
        if not rules.hold_days:  # lifting the holding period frees all holders for good
            security.holding_periods.clear()


RULES: Final[dict[type, Rule]] = {SeriesRestrict: _restrict}
