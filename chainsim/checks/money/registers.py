"""Parties, keys, accounts, licences, business days and rates change only as the rules allow.

No id, key or legal entity identifier (LEI) is registered twice, so a registration never replaces an
owner. An account is opened only by its owner or custodian, or by a new custodian with the client's
signature. Licences follow their state diagram. Business days follow the calendar, and a rate is
fixed once, on its day. At the end of a simulated run, these records must match the chain, as must
identity claims, orders, series, backing, trades and auctions.

Each function in ``RULES`` audits one transaction type. It yields *objections* (reasons why the
ledger should have refused it), and updates the audit's own *books* if the transaction succeeded.
"""

import re
from datetime import date
from typing import Final

from msgspec.structs import asdict, replace

from chainsim.checks.context import RunEnd
from chainsim.checks.money import authority, coupon_books, eligibility, stored, terms
from chainsim.checks.money.audit_step import (
    AUTHORITY,
    REGISTERS,
    AuditStep,
    MoneyProperty,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.entries import Numbering
from chainsim.checks.money.rates import full_rate_e4
from nodes.ledger.conventions.currencies import CURRENCIES
from nodes.ledger.transactions import (
    AccountOpen,
    DayOpen,
    FxFixing,
    GoamlAttest,
    HolidaysAdd,
    KeyRecover,
    KeyRotate,
    LicenceSet,
    Noop,
    PartyRegister,
    Pause,
    PriceFixing,
    RegulationsCommence,
    SecpIncorporate,
    Unpause,
)
from nodes.ledger.values.records import EXCHANGE, MINISTRY, Account, Party

LEI: Final = "[A-Z0-9]{18}[0-9]{2}"
LAST_YEAR: Final = 2200
"""The last year for which holidays may be added."""
CUSTODIANS: Final = (EXCHANGE, "dealer")
"""The roles that keep investors' accounts: exchanges and banks."""
LICENCE_BEFORE: Final = {
    "NOC_GRANTED": ("NONE",),
    "LAPSED": ("NOC_GRANTED",),
    "APPLIED": ("NOC_GRANTED",),
    "LICENSED": ("APPLIED", "SUSPENDED"),
    "SUSPENDED": ("LICENSED",),
    "REVOKED": ("SUSPENDED",),
}
"""The states from which a licence may reach each state. NOC is a no-objection certificate."""


class Registers(MoneyProperty):
    """Checks the changes of the records on which ownership and permissions rest."""

    name = REGISTERS
    phrase = "a party, account, licence, date or rate was recorded against the rules"

    def at_end(self, end: RunEnd) -> None:
        """Compare the audit's books with the final state of each ledger at the same height."""
        if not self.context.genesis:
            return
        for node, entries in end.entries.items():
            height = end.ledgers[node].height
            if height == self.books.counts["blocks"]:
                for what in stored.state_differences(self.books, entries):
                    self.fail(end.at_us, node, height, what)

    def empty(self) -> str:
        return "" if self.books.counts[REGISTERS] else "no register changed"

    def held(self) -> str:
        return f"{self.books.counts[REGISTERS]:,} changes of parties, accounts, days and rates"


def _register(step: AuditStep, body: PartyRegister) -> Objections:
    books = step.books
    by_custodian = books.party(step.sender).role in CUSTODIANS
    if by_custodian != (body.role == "investor"):
        yield Objection(AUTHORITY, "the sender may not register a party of role {}", body.role)
    yield from authority.admitted(step, body.role)
    yield from authority.check_strong_key(step, body.public_key)
    is_known_entity = bool(body.lei) and body.lei in books.leis
    if body.id in books.parties or body.public_key in books.keys or is_known_entity:
        yield Objection(REGISTERS, "{}, its key or its LEI is registered already", body.id)
    # An LEI's check digits make it 1 modulo 97.
    if body.lei and not (re.fullmatch(LEI, body.lei) and int(terms.digits(body.lei)) % 97 == 1):
        yield Objection(REGISTERS, "{} is not a valid LEI", body.lei)
    is_plain = re.fullmatch(r"[^/\n]+", body.id)
    if books.rules.protected_names and (not is_plain or body.id.casefold() in books.names):
        yield Objection(REGISTERS, "{} looks like another party or an account", body.id)
    if step.succeeded:
        books.names.add(body.id.casefold())
        custodian = step.sender if by_custodian else ""
        books.parties[body.id] = Party(**asdict(body), custodian=custodian)
        books.keys.add(body.public_key)
        books.leis.add(body.lei)


def _change_key(step: AuditStep, party: Party, key: bytes) -> Objections:
    books = step.books
    yield from authority.check_strong_key(step, key)
    if key in books.keys:
        yield Objection(REGISTERS, "the new key is in use")
    if step.succeeded:
        books.keys.discard(party.public_key)
        books.keys.add(key)
        # Remember the request numbers used under the old key, in case a recovery restores that key.
        books.old_numbering[party.id, party.public_key] = books.numbering[party.id]
        books.parties[party.id] = replace(party, public_key=key)


def _rotate_key(step: AuditStep, body: KeyRotate) -> Objections:
    return _change_key(step, step.books.party(step.sender), body.new_public_key)


def _recover_key(step: AuditStep, body: KeyRecover) -> Objections:
    books, party = step.books, step.books.party(body.party)
    if books.party(step.sender).role in CUSTODIANS and party.custodian != step.sender:
        yield Objection(AUTHORITY, "{} is not a client of the sender", party.id)
    yield from _change_key(step, party, body.public_key)
    if step.succeeded:
        earlier = books.old_numbering.get((party.id, body.public_key))
        books.numbering[party.id] = earlier or Numbering(restarted=True)


def _open_account(step: AuditStep, body: AccountOpen) -> Objections:
    books, owner = step.books, step.books.party(body.owner)
    if body.id in books.accounts:
        yield Objection(REGISTERS, "account {} exists", body.id)
    is_named = any(body.id.startswith(f"{party}/") for party in (owner.id, step.sender))
    if books.rules.protected_names and not is_named:
        yield Objection(REGISTERS, "{} is named after neither its owner nor its custodian", body.id)
    if not eligibility.is_verified(books, owner):
        yield Objection(REGISTERS, "{} is not verified", owner.id)
    if books.party(step.sender).role == MINISTRY and not books.rules.ministry_accounts:
        yield Objection(AUTHORITY, "the ministry may not open an account under these rules")
    if step.sender not in (owner.id, owner.custodian):
        may_move = owner.role == "investor" and books.party(step.sender).role in CUSTODIANS
        if not may_move or owner.id not in step.signers:
            yield Objection(REGISTERS, "{} has not made the sender its custodian", owner.id)
        if step.succeeded:
            books.parties[owner.id] = replace(owner, custodian=step.sender)
            # The owner's queued payments and trades now count towards the new custodian's total.
            books.customers_waiting[owner.custodian] -= books.waiting[owner.id]
            books.customers_waiting[step.sender] += books.waiting[owner.id]
    if step.succeeded:
        custodian = "" if owner.id == step.sender else step.sender
        books.accounts[body.id] = Account(id=body.id, owner=owner.id, custodian=custodian)
        books.accounts_of[owner.id].append(body.id)
        books.names.add(body.id.casefold())


def _commence(step: AuditStep, body: RegulationsCommence) -> Objections:
    if step.books.regulated:
        yield Objection(REGISTERS, "the regulations are in force already")
    step.books.regulated |= step.succeeded


def _set_licence(step: AuditStep, body: LicenceSet) -> Objections:
    books, firm = step.books, step.books.party(body.party)
    if firm.role != EXCHANGE or firm.licence not in LICENCE_BEFORE.get(body.state, ()):
        yield Objection(REGISTERS, "{} can't go from {} to {}", firm.id, firm.licence, body.state)
    if body.state == "APPLIED" and not (books.regulated and firm.goaml and firm.incorporated):
        yield Objection(REGISTERS, "applying needs regulations, goAML and incorporation")
    if step.succeeded:
        books.parties[firm.id] = replace(firm, licence=body.state)
        if body.state == "REVOKED":
            books.revoked.add(firm.id)


def _prepare_licence(step: AuditStep, body: GoamlAttest | SecpIncorporate) -> Objections:
    """Audit a step that an exchange needs before it applies for a licence: registering with goAML
    (for reports of money laundering), or incorporating with the securities regulator (SECP)."""
    firm = step.books.party(body.party)
    if firm.licence != "NOC_GRANTED":
        yield Objection(REGISTERS, "{} holds no no-objection certificate", firm.id)
    if step.succeeded:
        done = "goaml" if isinstance(body, GoamlAttest) else "incorporated"
        step.books.parties[firm.id] = replace(firm, **{done: True})


def _pause(step: AuditStep, body: Pause) -> Objections:
    if step.books.paused_since_us is not None:
        yield Objection(REGISTERS, "the ledger is paused already")
    elif step.succeeded:
        step.books.paused_since_us = step.books.now_us


def _unpause(step: AuditStep, body: Unpause) -> Objections:
    books = step.books
    if books.paused_since_us is None:
        yield Objection(REGISTERS, "the ledger is not paused")
    elif step.succeeded:
        books.paused_total_us += books.now_us - books.paused_since_us
        books.paused_since_us = None


def _open_day(step: AuditStep, body: DayOpen) -> Objections:
    books = step.books
    following = books.day(1) if books.today else books.genesis.first_business_day
    if body.date != following:
        what = "opens {}, but the next business day is {}"
        yield Objection(REGISTERS, what, body.date, following)
    if books.genesis.holidays and all(day.year != following.year for day in books.closed.holidays):
        yield Objection(REGISTERS, "the calendar doesn't cover {}", following.year)
    if not step.succeeded:
        return
    # A coupon is owed to those who held the bond on its record date, so take a snapshot of the
    # holders once that date has passed. ``record_days`` has (day to check next, series), sorted.
    for entry in list(books.record_days.irange(maximum=(body.date,))):
        books.record_days.remove(entry)
        security = books.securities[entry[1]]
        if day := coupon_books.record_due(books, security, body.date, body.date):
            books.record_days.add((day, entry[1]))
    books.today = body.date
    if books.genesis.contracts and books.rules.debts_carry_claims:
        books.day_openings[body.date] = books.now_us


def _add_holidays(step: AuditStep, body: HolidaysAdd) -> Objections:
    books = step.books
    new = set(body.dates) - books.closed.holidays
    today = books.today or books.genesis.first_business_day
    if not new:
        yield Objection(REGISTERS, "adds no holiday")
    for day in sorted(new):
        if day <= today or day.year > LAST_YEAR:
            yield Objection(REGISTERS, "{} can't become a holiday on {}", day, today)
    calendars = books.closed, books.closed.union(new)
    for series in (
        security.terms for security in books.securities.values() if security.terms.terms
    ):
        for number in range(1, len(terms.periods(series))):
            before, after = (terms.record_day(series, number, calendar) for calendar in calendars)
            if before != after and min(before, after) < today:
                yield Objection(REGISTERS, "moves the record date {} of {}", before, series.id)
    step.results["added"] = len(new)
    if step.succeeded:
        books.closed = books.closed.union(new)
        # New holidays can move record dates, so the next day's opening examines every series again.
        books.record_days.clear()
        books.record_days.update((date.min, id_) for id_ in books.securities)


def _fix(step: AuditStep, body: FxFixing | PriceFixing) -> Objections:
    """Audit the daily fixing of an exchange rate or of a metal's price."""
    books = step.books
    if isinstance(body, FxFixing):
        currency = body.currency or books.genesis.currency
        name, value = books.rate_name(currency), full_rate_e4(body.rate_e4, body.exact_rate)
        if currency == "USD" or currency not in (*CURRENCIES, *books.genesis.currencies):
            yield Objection(REGISTERS, "{} has no rate against the dollar", currency)
        is_used = currency in books.genesis.currencies
    else:
        name, value = body.metal or "", body.price_e4 or 0
        is_used = any(security.terms.metal == name for security in books.securities.values())
    if books.rules.known_subjects and not is_used:
        yield Objection(REGISTERS, "fixes a rate or price of nothing that the ledger has")
    if body.date != books.day():
        yield Objection(REGISTERS, "fixes a rate for {} on {}", body.date, books.day())
    if (name, body.date) in books.fixings and not books.rules.market_prices:
        yield Objection(REGISTERS, "the rate of {} is fixed already", body.date)
    if step.succeeded:
        books.fixings[name, body.date] = value
        books.latest_fixing[name] = body.date
        if isinstance(body, PriceFixing):
            books.dollar_prices[name, body.date] = body.usd_price_e4 or 0


def _fix_price(step: AuditStep, body: PriceFixing) -> Objections:
    """Audit the fixing of a price. A bond or bill can have one until it matures."""
    if not body.series:
        yield from _fix(step, body)
        return
    books = step.books
    series = books.security(body.series).terms
    if series.metal or body.date >= series.maturity_date:
        yield Objection(REGISTERS, "prices {}, which is no live bond or bill", series.id)
    if body.date != books.day():
        yield Objection(REGISTERS, "fixes a price for {} on {}", body.date, books.day())
    if step.succeeded:
        books.debt_fixings[series.id] = body.date, body.price_e4, body.yield_e4


RULES: Final[dict[type, Rule]] = {
    PartyRegister: _register,
    KeyRotate: _rotate_key,
    KeyRecover: _recover_key,
    AccountOpen: _open_account,
    RegulationsCommence: _commence,
    LicenceSet: _set_licence,
    GoamlAttest: _prepare_licence,
    SecpIncorporate: _prepare_licence,
    Pause: _pause,
    Unpause: _unpause,
    DayOpen: _open_day,
    HolidaysAdd: _add_holidays,
    FxFixing: _fix,
    PriceFixing: _fix_price,
    Noop: lambda step, body: iter(()),
}
