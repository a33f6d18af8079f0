"""Finds sales of a bond or bill that would settle on or after its maturity.

By then the series is being repaid, so such a trade fails, or only exchanges the proceeds for cash.
"""

from collections.abc import Iterator

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import OK
from scenarios.loading.checking.phase import Valid
from scenarios.loading.slips.slip import Slip
from scenarios.plan.order import body_of
from scenarios.verbs.spec import Verb
from scenarios.workload.verbs import Verbs, surroundings_of


def late_sale_slips(valid: Valid) -> Iterator[Slip]:
    """Find the verbs ``sell`` whose planned day of settlement is not before the maturity."""
    for index, workload in enumerate(valid.scenario.workload):
        if isinstance(workload, Verbs) and any(map(_is_sale_that_must_succeed, workload.steps)):
            yield from _late_sales(valid, workload, index)


def _is_sale_that_must_succeed(verb: Verb) -> bool:
    # A verb that was typed into a running network has already happened.
    return verb.sell is not None and verb.expect_code in (None, "", OK) and not verb.typed


def _late_sales(valid: Valid, workload: Verbs, index: int) -> Iterator[Slip]:
    context = valid.context
    date_at = surroundings_of(context).date_at
    debts = (definition.series for definition in context.definitions().values())
    maturities = {series.id: series.maturity_date for series in debts if not series.metal}
    last_day = date_at(context.end_us)
    if all(maturity > last_day for maturity in maturities.values()):
        return  # Planning the verbs is slow.
    for step in workload.plan(context, index).submissions:
        if not (step.verb and _is_sale_that_must_succeed(step.verb.spec)):
            continue
        if not isinstance(proposal := body_of(step), tx.DvpPropose):
            continue
        id_, day = proposal.delivery.amount.asset, proposal.settlement_date or date_at(step.at_us)
        if id_ in maturities and day >= maturities[id_]:
            field = "at" if step.verb.spec.settle_at is None else "settle_at"
            yield Slip(
                (f"workload[{index}].{step.path}.{field}",),
                f"this sale settles on {day}, but {id_} matures on {maturities[id_]}; "
                'settle it before that day, or add expect_code = "any" to see what happens',
            )
