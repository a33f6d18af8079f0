"""Writes a find of the search of calls as an ordinary scenario, whose verbs are its moves."""

from decimal import Decimal
from typing import Final

from chainsim.explore.calls.moves import (
    SEIZURE_ORDER,
    TRAVEL_DATA,
    Action,
    Call,
    Fixing,
    Freeze,
    Halt,
    Seizure,
    Transfer,
)
from chainsim.explore.calls.results import RawFind
from chainsim.explore.calls.starts import scenario_until, stated_steps
from chainsim.explore.sweep.call_report import DrawnStep, OwnStep
from nodes.ledger.contracts.money import Money
from scenarios.loader import brief_toml
from scenarios.syntax.toml_writer import Rows, to_toml
from scenarios.values.units import SECOND_US, show_duration
from scenarios.verbs.call_text import call_text
from scenarios.verbs.spec import ANY_CODE, Verb
from scenarios.workload.script import Step

LAST_STEP_US: Final = 5 * SECOND_US
"""The least time that a run gets for its last step."""


def own_steps_of(find: RawFind) -> tuple[OwnStep, ...]:
    """The scenario's own steps up to a find's last move. A script may go on after that."""
    timed = stated_steps(find.start)
    if find.moves:
        last_us = find.start.times_us(find.moves)[-1]
        timed = [(at_us, step) for at_us, step in timed if at_us <= last_us]
    return tuple(OwnStep(at_us, _step_text(step)) for at_us, step in timed)


def _step_text(step: Verb | Step) -> str:
    if isinstance(step, Step):
        return f"{step.tx} by {step.from_}"
    return f"{step} by {step.by}" if step.by else str(step)


def steps_of(find: RawFind) -> tuple[DrawnStep, ...]:
    """The moves of a find, as the steps that a reader needs to see."""
    timed = zip(find.start.times_us(find.moves), find.moves, strict=True)
    return tuple(DrawnStep(at_us, verb_of(move.action)) for at_us, move in timed)


def verb_of(action: Action) -> dict[str, str]:
    """The keys of the verb that an action stands for, without those that never vary."""
    match action:
        case Call(contract, method, arguments, by, cosigner):
            verb = {"call": call_text(f"{contract}.{method}", arguments), "by": by}
            return verb | ({"cosigner": cosigner} if cosigner else {})
        case Transfer(amount, source, target):
            return {"pay": _amount_text(amount), "from": source, "to": target}
        case Seizure(amount, source, target):
            return {"seize": _amount_text(amount), "from": source, "to": target}
        case Freeze(subject, amount, is_lifted):
            verb = {"unfreeze" if is_lifted else "freeze": subject}
            return verb | ({} if amount is None else {"amount": _amount_text(amount)})
        case Halt(series, is_lifted):
            return {"resume" if is_lifted else "halt": series}
        case Fixing(series, price):
            return {"fix": series, "price": f"{price:f}"}


def _amount_text(money: Money) -> str:
    """Beside a series, a whole number would count minor units. Trailing zeros are left out, since
    an amount with more decimals than its asset is refused."""
    whole, _, decimals = f"{money.amount:f}".partition(".")
    return f"{whole}.{decimals.rstrip('0') or '0'} {money.asset}"


def scenario_text(find: RawFind) -> str:
    """The TOML of the scenario's own steps up to the find's start, followed by its moves."""
    steps = steps_of(find)
    last_us = steps[-1].at_us if steps else find.start.time_us
    end_us = last_us + max(LAST_STEP_US, find.start.pace_us)
    text = brief_toml(scenario_until(find.start, end_us - end_us % SECOND_US + SECOND_US))
    if not steps:
        return text
    workload = {"kind": "verbs", "steps": Rows(map(_row, steps))}
    return f"{text}\n# The steps that the search drew.\n{to_toml({'workload': [workload]})}"


def _row(step: DrawnStep) -> dict[str, object]:
    row: dict[str, object] = {"at": show_duration(step.at_us), **step.verb}
    if "call" in row or "pay" in row:
        row["travel_data"] = TRAVEL_DATA
    if "seize" in row:
        row["order"] = SEIZURE_ORDER
    if "price" in row:
        row["price"] = Decimal(step.verb["price"])
    # A repair may refuse one of the steps, and the scenario should then pass.
    return row | {"expect_code": ANY_CODE}
