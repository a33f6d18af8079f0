"""Finds planned steps that set a price, an exchange rate or a claim for an unknown subject.

A step's *subject* is the commodity (``metal``), currency or *series* (security) that it is about. A
*claim* is a trusted party's statement about a trader, such as an approval to hold a series.

The ledger refuses an unknown subject only from version 12 of its rules on. Under earlier rules the
step succeeds without effect, and a later transaction fails for lack of the price or claim.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.compliance.claims import APPROVAL
from nodes.ledger.conventions.currencies import PKR
from scenarios.errors import ScenarioError, quoted, unknown
from scenarios.market.genesis import cheap_genesis, cheap_keys, make_genesis
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.workload.base import Context, Definition
from scenarios.workload.days import Days
from scenarios.workload.script import Script

_SUBJECT_FIELDS: Final = frozenset({"metal", "currency", "topic"})
"""A script without any of these fields names no subject, and so needn't be planned here."""


def subject_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report the steps of an otherwise valid scenario whose subject is unknown. A script's step
    that expects to be refused is exempt."""
    yield from _rupee_rate_problems(scenario)
    for index, script in enumerate(scenario.workload):
        if not isinstance(script, Script):
            continue
        if all(_SUBJECT_FIELDS.isdisjoint(step.body) for step in script.steps):
            continue
        keys = cheap_keys(scenario)
        context = context_of(scenario, make_genesis(scenario, keys), keys, index)
        for number, (step, body) in enumerate(script.transactions(context)):
            if step.may_succeed:
                path = f"workload[{index}].steps[{number}].body"
                yield from _problems(path, body, step.at, context)


def _rupee_rate_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    for index, days in enumerate(scenario.workload):
        if not isinstance(days, Days) or days.pkr_per_usd is None:
            continue
        if PKR not in cheap_genesis(scenario).currencies:
            message = f"{PKR} is not in genesis.currencies; remove this rate, or use per_usd"
            yield ScenarioError(f"workload[{index}].pkr_per_usd", message)


def _problems(path: str, body: tx.Body, at_us: int, context: Context) -> Iterator[ScenarioError]:
    match body:
        case tx.FxFixing(currency=str(currency)):
            yield from unknown(f"{path}.currency", "currency", currency, context.genesis.currencies)
        case tx.PriceFixing(metal=str(metal)):
            yield from _price_problems(f"{path}.metal", metal, at_us, context)
        case tx.PriceFixing(series=str(id_)):
            debts = {key: it for key, it in context.definitions().items() if not it.series.metal}
            yield from _unknown_by(f"{path}.series", "bond or bill", id_, debts, at_us, context)
        case tx.ClaimAdd() if body.topic != APPROVAL:
            if body.scope:
                yield ScenarioError(f"{path}.scope", "only an approval has a scope; remove it")
        case tx.ClaimAdd(scope=""):
            yield ScenarioError(path, "an approval is for one series; name that series in scope")
        case tx.ClaimAdd():
            series = context.definitions()
            yield from _unknown_by(f"{path}.scope", "series", body.scope, series, at_us, context)


def _price_problems(path: str, metal: str, at_us: int, context: Context) -> Iterator[ScenarioError]:
    """Report a price for an unknown commodity, or one that names a series instead of its metal."""
    first_of_metal: dict[str, Definition] = {}
    for definition in context.definitions().values():
        if definition.series.metal:
            first_of_metal.setdefault(definition.series.metal, definition)
    series = context.series(metal)
    if metal not in first_of_metal and series and series.metal:
        remedy = f"write the name of its metal, {quoted(series.metal)}"
        yield ScenarioError(path, f"{quoted(metal)} is the id of a series; {remedy}")
    else:
        yield from _unknown_by(path, "metal", metal, first_of_metal, at_us, context)


def _unknown_by(
    path: str, noun: str, name: str, known: Mapping[str, Definition], at_us: int, context: Context
) -> Iterator[ScenarioError]:
    """Report a name that is not in ``known``, or whose series is defined only after ``at_us``."""
    if name not in known:
        yield from unknown(path, noun, name, known)
    elif context.genesis.rules.known_subjects:
        defined = known[name]
        if at_us < defined.at_us:
            problem = f"{defined.series.id} is defined at {context.show_time(defined.at_us)}"
            yield ScenarioError(path, f"{problem}; move this step after that")
