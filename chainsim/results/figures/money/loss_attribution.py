"""Decides which of a run's failed, late or delayed settlements to blame on the injected faults.

Each settlement is a *row* of the run's table. It is *late* if it missed its deadline, and *delayed*
if it was only slow. For the summary, rows that went wrong in the same way are grouped into a
``Setback``, such as "12 payments failed for lack of cash". A group has two separate explanations:

- Its *origin* is ``faults``, or ``anyway`` if it also happens without them. This is decided by
  comparing each row with its *counterpart*, the same settlement in a second run without faults.
- Its *ground* is the reason that the row itself records, such as a refusal or a wait in the queue.
  It needs no second run, and never names a fault.

The *plan* is the scenario's list of actions (*steps*) with their times.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from datetime import date
from typing import Final, NamedTuple, cast, get_args

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.figures.money.worst_rows import limit_of
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.changes import Cause, merge_causes
from chainsim.results.values.money.obligations import BREACHES, DECLARED_PREFIX, Comparison, Kind
from chainsim.results.values.money.orders import merge_orders
from chainsim.results.values.money.setbacks import (
    Business,
    Ground,
    Lack,
    Origin,
    Parties,
    Result,
    Setback,
)
from chainsim.results.values.money.totals import COLUMN_OF
from chainsim.support.text.prose import MAX_NAMED
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_DEADLINE, E_DUP, E_FREE_BAL, E_FUNDS

COLLECTIVE: Final = ("coupon", "redemption", "allotment", "auction", "buy-back")
"""The kinds of settlement that have a row for each holder or bidder."""


class Portion(NamedTuple):
    """The part of a row's value that has one origin; the fields are those of ``Setback``."""

    row: Movement
    account: str
    result: Result
    origin: Origin
    value: int | None
    longest_us: int
    cause: Cause | None = None
    baseline_us: int = 0
    is_extra: bool = False
    is_offset: bool = False


def setbacks_of(table: SettlementTable) -> tuple[Setback, ...]:
    """The setbacks of a run: the worst result first, and then the largest value."""
    groups = defaultdict[object, list[Portion]](list)
    for row in table.rows:
        if row.is_routine_refund or (row.outcome not in BREACHES and not row.is_delayed):
            continue
        for account in row.amounts:
            for part in split_by_origin(row, account, table):
                order = row.blocked_by.get(account)
                reason = _ground_of_portion(part, table), limit_of(row), order and order.family
                cause = part.cause and part.cause.family
                marks = part.is_extra, part.is_offset
                groups[part.result, part.origin, reason, cause, row.asset, marks].append(part)
    if not groups:
        return ()
    day_values = Counter[tuple[int | None, str]]()
    for row in table.rows:
        is_delayed_supply = row.changes_cash_supply and row.is_delayed
        if row.outcome in COLUMN_OF and (row.is_value_due or is_delayed_supply):
            value = sum(row.value(account) or 0 for account in row.amounts)
            day_values[table.day_of(row), row.asset] += value
    setbacks = [_setback(group, table, day_values) for group in groups.values()]
    setbacks.sort(key=lambda setback: (get_args(Result).index(setback.result), -setback.value))
    return tuple(setbacks)


def banks_short_of_cash(table: SettlementTable) -> tuple[str, ...]:
    """The banks whose payments waited or failed for lack of cash, despite a credit line."""
    loans = {(day.party, day.currency, day.date) for day in table.credit if day.line}
    if not loans:
        return ()
    banks = set[str]()
    for row in table.rows:
        if row.outcome not in BREACHES and not row.is_delayed:
            continue
        ground, code = ground_of(row, table)
        if ground == "queued" or code == E_FUNDS:
            payers = (table.owner(row.sides(account)[0]) for account in row.amounts)
            banks.update(bank for bank in payers if (bank, row.currency, _day(row, table)) in loans)
    return tuple(sorted(banks))


def split_by_origin(row: Movement, account: str, table: SettlementTable) -> Iterator[Portion]:
    """Split a row that failed, was late or was delayed into what the faults added and the rest.

    The first case that applies decides.

        case                                                origin
        1. No run without faults was made.                  unknown
        2. The comparison recorded nothing for the row.     anyway
        3. The row was only delayed, and met its deadline.  faults if it is later, or else anyway
        4. Without the faults it doesn't settle at all.     anyway, marked as extra
        5. Its counterpart didn't go wrong in that way.     faults
        6. The faults increased the value that was hit.     faults for the increase; the rest anyway
        7. Both are late, and the row is later.             faults, with the result "later"
        8. Otherwise, both went wrong alike.                anyway

    "Later" means after its counterpart, by more than the longest normal wait.

    In cases 6 and 8, a row may fail only with faults while another takes its place, as when another
    order in a sale is served instead. That is no net loss, so the portion is marked as *offset*.
    """
    value = row.value(account)
    if row.outcome in BREACHES:
        anyway = Portion(row, account, cast(Result, row.outcome), "anyway", value, row.lateness.us)
    else:
        anyway = Portion(row, account, "delayed", "anyway", value, row.delay_us or 0)
    if row.settled_us is None:
        anyway = anyway._replace(cause=row.cause)
    if table.baseline_liquidity is None:
        yield anyway._replace(origin="unknown")
        return
    comparison = row.comparisons.get(account)
    if comparison is None:
        yield anyway
        return

    cause = _cause_of_harm(row, comparison)
    caused = anyway._replace(origin="faults", cause=cause)
    if comparison.is_offset(row.outcome):
        anyway = anyway._replace(cause=cause, is_offset=True)
    added_us, is_later = 0, False
    if row.settled_us is not None and comparison.settled_us is not None:
        added_us = row.settled_us - comparison.settled_us
        is_later = table.normal_wait.is_exceeded(comparison.settled_us, row.settled_us)
    if anyway.result == "delayed":
        yield caused._replace(longest_us=added_us) if is_later else anyway
    elif comparison.effect == "extra" and comparison.harm == 0:
        yield anyway._replace(is_extra=True)  # without the faults it doesn't settle at all
    elif not comparison.shares(row.outcome):
        yield caused
    elif comparison.harm and value:  # ``harm`` is the value that only the faults hit
        yield caused._replace(value=comparison.harm)
        if value > comparison.harm:
            yield anyway._replace(value=value - comparison.harm)
    elif is_later and comparison.outcome == "late":
        yield caused._replace(result="later", baseline_us=max(0, row.lateness.us - added_us))
    else:
        yield anyway


def _cause_of_harm(row: Movement, comparison: Comparison) -> Cause | None:
    cause = simplify_cause(comparison.cause)
    if cause and cause.move and row.settled_us is not None:
        # ``move`` is an investor's change of custodian. It explains no delay, so skip it.
        cause = simplify_cause(cause.delay or None)
    if comparison.cause and comparison.prolonged_by:
        # An absent party explains the delay. Keep any outage too.
        outage = comparison.cause.outage or comparison.prolonged_by.outage
        cause = replace(comparison.prolonged_by, outage=outage)
    return cause


def simplify_cause(cause: Cause | None) -> Cause | None:
    """Simplifies a cause: a deadline missed or a step unfinished in an outage becomes just
    "outage". None if the cause is unknown."""
    if cause is None or cause.kind == "unknown":
        return None
    if cause.outage and cause.kind in ("outage", "deadline", "unfinished"):
        return Cause("outage")
    return cause


def ground_of(row: Movement, table: SettlementTable) -> tuple[Ground, str]:
    """The reason that a row has on record for its setback, and the code of any refusal.

    What the ledger recorded outranks what the plan suggests. The first case that applies decides.

        case                                                  ground
        1. The row ended without settling.                    its ending, or queued if it expired
                                                              in the ledger's queue
        2. Its agreement, or an earlier attempt, was refused. refused
        3. It waited in the ledger's queue.                   queued
        4. It was only delayed, or the run has no plan.       unknown
        5. No step was planned for it.                        no-step if it is collective and has no
                                                              ending; otherwise unknown
        6. Its step was planned after its deadline.           planned-late
        7. A single step would have settled it.               not-received
        8. Otherwise.                                         unknown
    """
    ending = row.ending
    if ending and ending.kind != "settled":
        if ending.kind == "expired" and _has_queued(row, table):
            return "queued", ""
        return cast(Ground, ending.kind), ending.code
    if row.plan.refused_agreement:  # any attempt to settle failed only as a result
        return "refused", row.plan.refused_agreement.code
    attempt = row.plan.attempt
    if attempt and attempt.code.startswith("E_") and attempt.code != E_DUP:
        # An attempt that came after the settlement explains nothing.
        is_earlier = row.settled_us is None or (attempt.executed_us or 0) < row.settled_us
        if is_earlier:
            return "refused", attempt.code
    if _has_queued(row, table):
        return "queued", ""
    if row.outcome not in BREACHES or not table.clock.timed:  # a deployment has no plan
        return "unknown", ""
    if row.plan.at_us is None:
        return "no-step" if ending is None and row.kind in COLLECTIVE else "unknown", ""
    if row.due.at_us is not None and row.plan.at_us > row.due.at_us:
        return "planned-late", ""
    # A trade or a sale takes several steps, and the table doesn't show which one held it up.
    if row.kind in ("payment", "transfer", "mint", "burn", "coupon", "redemption"):
        return "not-received", ""
    return "unknown", ""


def _ground_of_portion(part: Portion, table: SettlementTable) -> tuple[Ground, str]:
    """The ground of a portion, as ``ground_of`` gives it. "Not received" suggests an outage, so it
    becomes "unknown" if the row also goes wrong in the run without faults."""
    ground, code = ground_of(part.row, table)
    if part.origin == "anyway" and ground == "not-received":
        return "unknown", ""
    return ground, code


def _has_queued(row: Movement, table: SettlementTable) -> bool:
    """Whether the ledger's queue held a payment up. A late or failed payment must have entered the
    queue before its deadline. A delayed one must have spent over half of its delay there."""
    entered_us = row.plan.origin.executed_us if row.plan.origin else None
    if row.kind != "payment" or entered_us is None:
        return False
    if row.outcome in BREACHES:
        return entered_us < (row.due.at_us or table.until_us)
    return 2 * ((row.settled_us or 0) - entered_us) > (row.delay_us or 0)


def _day(row: Movement, table: SettlementTable) -> date | None:
    return row.due.date or table.clock.today(row.plan.at_us or row.ended_us or 0)


def _setback(
    group: Sequence[Portion], table: SettlementTable, day_values: Counter[tuple[int | None, str]]
) -> Setback:
    """Sum up a group of portions. ``day_values`` has the value of all rows by (day, asset)."""
    first = group[0]
    payers = Counter[str]()
    payees = Counter[str]()
    for part in group:
        payer, payee = part.row.sides(part.account)
        payers[table.owner(payer)] += part.value or 0
        payees[table.owner(payee)] += part.value or 0
    days = {table.day_of(part.row) for part in group}
    day = days.pop() if len(days) == 1 else None
    ground, code = _ground_of_portion(first, table)
    orders = list(filter(None, (part.row.blocked_by.get(part.account) for part in group)))
    is_due_later = all((part.row.due.at_us or 0) > table.end_us for part in group)
    is_unexplained = first.origin == "unknown" and (ground == "not-received" or code == E_DEADLINE)
    from_us = min(part.row.plan.at_us or 0 for part in group)
    until_us = max(part.row.due.at_us or table.until_us for part in group)
    return Setback(
        result=first.result,
        origin=first.origin,
        ground=ground,
        code=code,
        limit=limit_of(first.row),
        lack=_lack(group, code, table) or UNSET,
        order=merge_orders(orders) if orders else UNSET,
        cause=merge_causes(part.cause for part in group),
        window_us=(from_us, until_us) if is_unexplained and from_us < until_us else UNSET,
        asset=first.row.asset,
        count=len(group),
        value=sum(part.value or 0 for part in group),
        unknown=sum(part.value is None for part in group),
        business=_deal_totals(group),
        payers=_top_parties(payers),
        payees=_top_parties(payees),
        longest_us=max(part.longest_us for part in group),
        baseline_us=max(part.baseline_us for part in group),
        day_value=0 if day is None else day_values[day, first.row.asset],
        day=day if day is not None and any(other != day for other, _ in day_values) else UNSET,
        is_foreseen=(first.result == "unpaid" and is_due_later) or UNSET,
        is_extra=first.is_extra or UNSET,
        is_offset=first.is_offset or UNSET,
        lacks_retry=(code == E_FUNDS and _lacks_retry(group, table)) or UNSET,
    )


def _lacks_retry(group: Sequence[Portion], table: SettlementTable) -> bool:
    """Whether the rows are unpaid coupons or redemptions that their issuers could pay at the end.
    A declared payment doesn't count, because it is sent again on every business day."""
    owed = Counter[tuple[str, str]]()
    for part in group:
        row = part.row
        is_payout = row.kind in ("coupon", "redemption")
        if part.result != "unpaid" or not is_payout or row.reference.startswith(DECLARED_PREFIX):
            return False
        payer, _ = row.accounts(part.account)
        owed[payer, row.currency] += row.amounts[part.account] or 0
    return all(
        0 < amount <= table.closing.get((payer, currency, "free"), 0)
        for (payer, currency), amount in owed.items()
    )


def _lack(group: Sequence[Portion], code: str, table: SettlementTable) -> Lack | None:
    """Reads from the ledger's refusals who lacked what. None unless every row has such a refusal.

    The rows alone don't tell: either side of a trade may be short, and not only its payer."""
    if code not in (E_FUNDS, E_FREE_BAL):
        return None
    needs = Counter[str]()
    refusals: dict[bytes, details.Detail] = {}
    for part in group:
        plan = part.row.plan
        steps = filter(None, (plan.refused_agreement, plan.attempt, plan.order, plan.origin))
        step = next((step for step in steps if step.code == code), None)
        refusal = step and details.parse(step.detail)
        if not (step and refusal and refusal.template == details.ONLY_FREE):
            return None
        refusals[step.digest] = refusal
        account, asset = refusal.fields.name, refusal.fields.asset
        legs = (leg for leg in part.row.legs(part.account) if leg.asset == asset)
        needs[table.owner(account)] += sum(leg.amount for leg in legs if leg.source == account)
    first, *others = refusals.values()
    asset, free = first.fields.asset, first.fields.amount
    if any(other.fields.asset != asset for other in others):
        return Lack(_top_parties(needs))
    lack = Lack(_top_parties(needs), asset, table.units.get(asset, ""))
    if others or needs.total() <= free:
        return lack  # The balance differed between refusals, or was needed for more than the rows.
    return replace(lack, needed=needs.total(), free=None if first.is_private else free)


def _deal_totals(group: Sequence[Portion]) -> tuple[Business, ...]:
    """The number of deals and their value, by kind and series. All rows of one coupon or auction
    count as one deal."""
    values = Counter[tuple[Kind, str, bool, bool]]()
    deals = defaultdict[tuple[Kind, str, bool, bool], set[object]](set)
    for number, part in enumerate(group):
        row = part.row
        key = row.kind, row.series, row.is_declared and row.kind == "coupon", row.is_bid
        values[key] += part.value or 0
        deals[key].add(row.reference if row.kind in COLLECTIVE else number)
    totals = []
    for key, value in values.most_common():
        kind, series, is_income, is_bid = key
        count = len(deals[key])
        totals.append(Business(kind, series, count, value, is_income or UNSET, is_bid or UNSET))
    return tuple(totals)


def _top_parties(values: Counter[str]) -> Parties:
    ranked = [party for party, _ in values.most_common() if party]
    return Parties(tuple(ranked[:MAX_NAMED]), len(ranked))
