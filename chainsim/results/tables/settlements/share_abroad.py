"""Measures the highest share of any token that was held abroad during a run.

A holding is *abroad* if its owner has another country than the token's issuer. If either has no
country, the holding may be abroad or not, so the share is only known to lie between two bounds.
``Books`` is the checks' own copy of the ledger's state.
"""

from collections import Counter, defaultdict
from typing import Final, NamedTuple

from chainsim.checks.money.books import Books
from chainsim.results.tables.settlements.cap_use import share_ppm_up
from chainsim.results.values.peak_abroad import PeakAbroad
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.ledger.values.codes import OK
from nodes.ledger.values.contract_records import PAID_NOTE, DeclaredPage, notes_in
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import UNKNOWN_COUNTRY
from scenarios.values.units import PPM


class ShareAbroad(NamedTuple):
    """The bounds of a share in millionths, rounded up."""

    known_ppm: int
    possible_ppm: int
    """The share if all holdings of unknown country are abroad too."""
    reached: PeakAbroad | None = None
    """The token and time of ``known_ppm``; None if that is zero."""


class AbroadMeter:
    """Tracks the highest share abroad of any token, at the start or after any block."""

    def __init__(self, books: Books) -> None:
        self._books: Final = books
        self._held: Final = defaultdict[str, Counter[str]](Counter)
        """Token -> country -> the amount that its owners hold."""
        self._changed: Final[set[str]] = set()
        """The tokens whose holdings have changed since ``_peak`` was brought up to date."""
        self._repaid: Final[set[str]] = set()
        self._peak = ShareAbroad(0, 0)
        self._height = self._at_us = 0
        for (account, asset, _), amount in books.balances.items():
            if asset in books.securities:
                self._post(account, asset, amount)

    def on_receipt(self, record: Executed, receipt: Receipt, _request: Request | None) -> None:
        securities = self._books.securities
        if not securities:
            return
        # A block takes effect as a whole, so its holdings count once the next block begins.
        if self._changed and record.sequence != self._height:
            self._peak = self._peak_so_far()
            self._changed.clear()
        self._height, self._at_us = record.sequence, record.at_us
        # A repayment can take several blocks, and its last holder would seem to own everything.
        if receipt.type == "REDEEM" and receipt.code == OK:
            self._repaid.update(asset for asset, _ in receipt.minted)
        elif receipt.type == "PAY_DUE":
            self._follow_declared_redemptions(receipt)
        for posting in receipt.postings:
            if posting.asset in securities:
                self._post(posting.account, posting.asset, posting.delta)

    def _follow_declared_redemptions(self, receipt: Receipt) -> None:
        """Leave out a series while a redemption has reached only some of its holders."""
        for page in notes_in(receipt.data, PAID_NOTE, DeclaredPage):
            if page.declared.kind == "redemption" and page.is_last:
                self._repaid.discard(page.declared.series)
            elif page.declared.kind == "redemption":
                self._repaid.add(page.declared.series)

    def peak(self, blocks: int) -> ShareAbroad | None:
        """The peak in a chain of so many ``blocks``. Returns None if no token has an issuer with a
        country, or if the checks have not seen all blocks."""
        books = self._books
        issuers = (security.terms.issuer_account for security in books.securities.values())
        has_home = any(self._country(account) != UNKNOWN_COUNTRY for account in issuers)
        return self._peak_so_far() if has_home and books.counts["blocks"] >= blocks else None

    def _post(self, account: str, token: str, change: int) -> None:
        self._held[token][self._country(account)] += change
        self._changed.add(token)

    def _country(self, account: str) -> str:
        # A faulty ledger may post to an account that doesn't exist; the checks report that.
        record = self._books.accounts.get(account)
        owner = self._books.parties.get(record.owner) if record else None
        return owner.country if owner else UNKNOWN_COUNTRY

    def _peak_so_far(self) -> ShareAbroad:
        known_ppm, possible_ppm, reached = self._peak
        for token in sorted(self._changed - self._repaid):
            share = self._present_share(token)
            possible_ppm = max(possible_ppm, share.possible_ppm)
            if share.known_ppm > known_ppm:
                known_ppm, reached = share.known_ppm, PeakAbroad(token=token, at_us=self._at_us)
        return ShareAbroad(known_ppm, possible_ppm, reached)

    def _present_share(self, token: str) -> ShareAbroad:
        held = self._held[token]
        outstanding = held.total()
        if outstanding <= 0:
            return ShareAbroad(0, 0)
        home = self._country(self._books.securities[token].terms.issuer_account)
        if home == UNKNOWN_COUNTRY:
            return ShareAbroad(0, PPM)
        possible = outstanding - held[home]
        known = possible - held[UNKNOWN_COUNTRY]
        return ShareAbroad(share_ppm_up(known, outstanding), share_ppm_up(possible, outstanding))
