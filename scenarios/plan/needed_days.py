"""Detects a scenario that needs a calendar date, but never opens a business day.

The ledger has no date until a DAY_OPEN transaction gives it one, and refuses dated business with
``E_DATE``. A *workload* is a source of planned transactions (*steps*). If one needs a date, the
scenario loader adds a ``days`` workload, which opens the days, or else warns.

A workload declares that need with ``NEEDS_DAYS``, and a transaction type with the trait "dated".
Other transactions need a date only if they involve a trade's settlement date, a credential's expiry
(``ClaimAdd``), a bond's limit on transfers within some days, or its minimum holding period.
Contracts need one if a day ends within the run.
"""

from collections.abc import Iterator
from datetime import date
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import E_DATE, E_FX_STALE, E_LATE, E_STALE_ATTEST, OK
from nodes.ledger.values.records import CENTRAL_BANK
from scenarios.market.raw_genesis import RawGenesis
from scenarios.plan.context import cheap_context
from scenarios.plan.openings import planned_timetable
from scenarios.plan.order import body_of
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.syntax.raw import Raw, table_at, tables
from scenarios.tables.genesis_spec import PARTY_ROLES
from scenarios.values.units import CLOCK_DAY_US, show_duration
from scenarios.verbs.spec import Verb
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.commodity import Commodity
from scenarios.workload.coupons import Coupons
from scenarios.workload.log import Log, LogRow
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs

_DATED: Final = tx.types_with_trait("dated")
_DATE_FIELDS: Final = frozenset({"expires", "hold_days", "settlement_date"})
_CODES_NEEDING_DAY: Final = ("", OK, E_LATE, E_FX_STALE, E_STALE_ATTEST)
"""The values of a step's ``expect_code`` that can come true only on an open day; "" expects
nothing. A step that expects any other refusal can get it without a date."""


def opens_days(document: Raw) -> bool:
    """Whether a workload of an unvalidated scenario opens business days."""
    for workload in tables(document, "workload"):
        is_scripted = any(step.get("tx") == "DAY_OPEN" for step in tables(workload, "steps"))
        if is_scripted or workload.get("kind") in ("days", "market"):
            return True
    return False


def unmet_need(document: Raw, scenario: Scenario, *, is_valid: bool) -> str:
    """The path of the first workload or step that lacks a business day; empty if there is none.

    A file that expects ``E_DATE`` lacks days on purpose. ``is_valid`` says whether the scenario
    passed validation. If not, it can't be planned, so only the usual causes are looked for.
    """
    if opens_days(document) or _expects_no_day(document):
        return ""
    for path, workload in entries("workload", scenario.workload, Workload):
        if workload.NEEDS_DAYS:
            return path
        # A vault's attestation and a holding period fail validation if there are no days.
        if isinstance(workload, Verbs) and not is_valid:
            for place, verb in entries(f"{path}.steps", workload.steps, Verb):
                if (verb.attest or isinstance(verb.hold_days, int)) and not verb.typed:
                    return place
        # So does a logged trade that settles on a later day.
        if isinstance(workload, Log) and not is_valid:
            rows = entries("rows", workload.rows, LogRow)
            if any(row.is_trade and row.settlement_date not in (None, row.date) for _, row in rows):
                return path
    return next(_dated_steps(scenario), "") if is_valid else ""


def days_to_add(document: Raw, scenario: Scenario) -> Raw | None:
    """The TOML table of a ``days`` workload to add; None if there is no central bank to open
    days."""
    parties = RawGenesis(document).merged("parties").values()
    if all(PARTY_ROLES.get(str(party.get("role"))) != CENTRAL_BANK for party in parties):
        return None
    start_us = 0
    # Compressed days must begin together with those of a daily workload.
    if is_fully_converted(scenario.calendar) and scenario.calendar.day != CLOCK_DAY_US:
        workloads = (load for _, load in entries("workload", scenario.workload, Workload))
        daily = (load for load in workloads if isinstance(load, Coupons | Commodity))
        start_us = min((load.start for load in daily if is_fully_converted(load.start)), default=0)
    return {"kind": "days", "start": show_duration(start_us)}


def evident_days(document: Raw) -> Raw | None:
    """The result of ``days_to_add``, if a workload ``prices`` makes it plain before validation.
    That spares a second reading of its file."""
    has_prices = any(table.get("kind") == "prices" for table in tables(document, "workload"))
    if not has_prices or opens_days(document) or "day" in table_at(document, "calendar"):
        return None
    return {"kind": "days", "start": show_duration(0)}


def _expects_no_day(document: Raw) -> bool:
    """Whether a step or an entry of ``expect.receipts`` expects E_DATE."""
    for receipts in tables(document, "expect", "receipts"):
        if receipts.get("code") == E_DATE and 0 not in (receipts.get("count"), receipts.get("max")):
            return True
    steps = (step for table in tables(document, "workload") for step in tables(table, "steps"))
    return any(step.get("expect_code") == E_DATE for step in steps)


def _dated_steps(scenario: Scenario) -> Iterator[str]:
    """Yield the paths of the planned steps that need a business day."""
    context = cheap_context(scenario)
    timetable = planned_timetable(scenario)
    last_day = timetable.date_at(scenario.duration - 1)
    # Without days, a contract's date would stand still, and a debt with a date would never be due.
    if scenario.contracts and (last_day > timetable.first or scenario.calendar.hours):
        yield f"contracts.{next(iter(scenario.contracts))}"
    owners = {account.id: account.owner for account in context.genesis.accounts}
    known = context.definitions()
    rules = {id_: definition.series.rules for id_, definition in known.items()}
    limited = {id_ for id_ in rules if rules[id_].window_limit or rules[id_].hold_days}
    for index, workload in enumerate(scenario.workload):
        for step in _candidates(workload, replace(context, index=index), bool(limited)):
            if step.expect_code not in _CODES_NEEDING_DAY:
                continue
            if step.type in _DATED or _rule_needs_day(body_of(step), last_day, limited, owners):
                yield f"workload[{index}].{step.path}".removesuffix(".")


def _candidates(workload: Workload, context: Context, has_limits: bool) -> Iterator[Submission]:
    """A workload's transactions, if any may need a day. Planning is costly, so a workload other
    than a script is planned only if some series has a limit that depends on the date."""
    steps = workload.steps if isinstance(workload, Script) else ()
    if has_limits or any(step.tx in _DATED or _DATE_FIELDS & step.body.keys() for step in steps):
        yield from workload.submissions(context)


def _rule_needs_day(
    body: tx.Body | None, last_day: date, limited: set[str], owners: dict[str, str]
) -> bool:
    """Whether a transaction is subject to a rule that depends on the date. ``limited`` are the
    series with a transfer window or a holding period, and ``owners`` maps accounts to their
    owners."""

    def is_limited(leg: tx.Leg) -> bool:
        has_one_owner = owners.get(leg.source, leg.source) == owners.get(leg.target, leg.target)
        return leg.amount.asset in limited and not has_one_owner

    match body:
        case tx.ClaimAdd(expires=date() as expires):  # Without days, it would stay valid.
            return expires < last_day
        case tx.SeriesRestrict(hold_days=int()):  # Without days, the period would never end.
            return True
        case tx.DvpPropose():
            return bool(body.settlement_date) or any(map(is_limited, body.legs()))
        case tx.Body() if tx.deal_kind(body) == "transfer":
            return any(map(is_limited, body.legs()))
    return False
