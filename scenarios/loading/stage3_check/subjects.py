"""Finds scripted prices, rates and claims that nothing in the scenario could use.

The ledger refuses them only from rules version 12 on. Under earlier rules they succeed without
effect, and it is a later transaction that fails, for lack of a price or a claim.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.compliance.claims import APPROVAL
from scenarios.errors import ScenarioError, quoted, unknown
from scenarios.market.genesis import cheap_keys, make_genesis
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.workload.base import Context, Definition
from scenarios.workload.script import Script

_SUBJECT_FIELDS: Final = frozenset({"metal", "currency", "topic"})
"""A script without any of these fields names no subject, and so needn't be planned here."""


def subject_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report the steps of an otherwise valid scenario that name no commodity, currency or series
    of it. A step that expects a refusal may do so."""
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


def _problems(path: str, body: tx.Body, at_us: int, context: Context) -> Iterator[ScenarioError]:
    match body:
        case tx.FxFixing(currency=str(currency)):
            yield from unknown(f"{path}.currency", "currency", currency, context.genesis.currencies)
        case tx.PriceFixing():
            yield from _price_problems(f"{path}.metal", body.metal, at_us, context)
        case tx.ClaimAdd() if body.topic != APPROVAL:
            if body.scope:
                yield ScenarioError(f"{path}.scope", "only an approval has a scope; remove it")
        case tx.ClaimAdd(scope=""):
            yield ScenarioError(path, "an approval is for one series; name that series in scope")
        case tx.ClaimAdd():
            series = context.definitions()
            yield from _unknown_by(f"{path}.scope", "series", body.scope, series, at_us, context)


def _price_problems(path: str, metal: str, at_us: int, context: Context) -> Iterator[ScenarioError]:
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
    """Report a name that no series has, or that the ledger would not know yet at ``at_us``."""
    if name not in known:
        yield from unknown(path, noun, name, known)
    elif context.genesis.rules.known_subjects:
        defined = known[name]
        if at_us < defined.at_us:
            problem = f"{defined.series.id} is defined at {context.show_time(defined.at_us)}"
            yield ScenarioError(path, f"{problem}; move this step after that")
