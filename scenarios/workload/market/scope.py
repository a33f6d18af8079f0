"""Says which kinds of deal the ``market`` workloads of a scenario can and can't generate.

A ``market`` workload fuzzes the ledger with random deals. Each kind of deal (*feature*) needs
certain parties in the genesis, the ledger's initial state. A sweep, which runs a scenario under
many seeds, uses these functions to report what it could not test.
"""

from scenarios.workload.base import Context
from scenarios.workload.market import Market, participants_of
from scenarios.workload.market.choose_deals import default_features
from scenarios.workload.market.features import FEATURES, excluded, unmet


def excluded_features(context: Context) -> tuple[str, ...]:
    """Describe the kinds of activity that ``market`` workloads omit because of genesis."""
    participants = participants_of(context)
    return tuple(text for name in _wanted(context) for text in excluded(name, participants))


def drawn_kinds(context: Context) -> list[str]:
    """The transaction kinds that can succeed in the ``market`` workloads, sorted."""
    participants = participants_of(context)
    drawn = [FEATURES[name] for name in _wanted(context) if not unmet(FEATURES[name], participants)]
    return sorted({kind for feature in drawn if feature.succeeds for kind in feature.kinds.split()})


def _wanted(context: Context) -> list[str]:
    """The features that any ``market`` workload lists or uses by default, in planning order."""
    markets = [load for load in context.workloads if isinstance(load, Market)]
    wanted = {name for market in markets for name in market.features or default_features(context)}
    return [name for name in FEATURES if name in wanted]
