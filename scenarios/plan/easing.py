"""Makes later planned transactions (*steps*) wait for one that eases a limit on a security's
holders.

Nobody waits for a stricter limit: like a freeze, it takes its targets by surprise. But purchases
that follow a looser limit may need it. Both are the same type of transaction, so this module tracks
the limits to tell them apart.
"""

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import LIMITS
from scenarios.plan.order import body_of
from scenarios.workload.base import Submission


def with_easings_announced(plan: Iterable[Submission], genesis: Genesis) -> Iterator[Submission]:
    """Yield the steps of a plan. A step that eases a limit gets the ordering "round", for which all
    later steps wait, unless it is exempt from all ordering."""
    limits = {series.id: series.rules.limits for series in genesis.series}
    for step in plan:
        is_easing = False
        if step.type in ("SERIES_DEFINE", "SERIES_RESTRICT") and step.expect_code in ("", OK):
            match body_of(step):
                case tx.SeriesDefine() as definition:
                    limits.setdefault(definition.id, definition.rules.limits)
                case tx.SeriesRestrict() as order:
                    is_easing = _apply(order, limits.setdefault(order.series, {}))
        yield replace(step, ordering="round") if is_easing and step.ordering != "none" else step


def _apply(order: tx.SeriesRestrict, limits: dict[str, int]) -> bool:
    """Change the limits of a series, and return whether the order eases any of them."""
    is_easing = False
    for name, new in order.changes.items():
        if new is None:
            is_easing |= limits.pop(name, None) is not None
        else:
            old = limits.get(name, new)
            is_easing |= new < old if LIMITS[name].eased_by == "less" else new > old
            limits[name] = new
    return is_easing
