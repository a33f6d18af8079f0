"""Chooses the random deals of a ``market`` workload, and adds their transactions to its plan.

The workload is a fuzzer for the ledger. A *feature* is a kind of deal, such as auctions, and a
*cycle* is one deal from start to finish. The plan is a list of *rounds*, the instants at which
transactions are sent.
"""

from collections.abc import Sequence

from scenarios.workload.base import Context
from scenarios.workload.market.cycle import Cycle
from scenarios.workload.market.envelopes import add_envelopes
from scenarios.workload.market.features import FEATURES, open_days, unmet
from scenarios.workload.market.governed import plan_governed_series
from scenarios.workload.market.plan import Plan


def draw_deals(plan: Plan, features: Sequence[str], cycles: int, *, opens_days: bool) -> None:
    """Add ``cycles`` deals of the kinds in ``features``; if that is empty, of a random half of
    all."""
    names = _drawn_features(plan, features, cycles)
    if "holidays" in names:  # the dates of all other steps depend on them
        _plan_deal(plan, "holidays")
    if opens_days:
        open_days(plan)
    for name in names:
        if name != "holidays":
            _plan_deal(plan, name)
    plan_governed_series(plan)
    # Finally, give some transactions idempotency keys or advance approvals.
    add_envelopes(plan)


def _drawn_features(plan: Plan, features: Sequence[str], cycles: int) -> list[str]:
    """Choose the feature of each deal at random, by weight; sorted in the order of ``FEATURES``."""
    names = [
        name
        for name in features or default_features(plan.context)
        if not unmet(FEATURES[name], plan.participants)
    ]
    if not features:
        names = plan.stream.sample(names, (len(names) + 1) // 2)
    weighted = [name for name in names for _ in range(FEATURES[name].weight)]
    drawn = [plan.stream.pick(weighted) for _ in range(cycles if names else 0)]
    return sorted(drawn, key=list(FEATURES).index)


def default_features(context: Context) -> list[str]:
    """The names of the features that exist under the scenario's version of the ledger's rules."""
    version = context.genesis.rules_version
    return [name for name, feature in FEATURES.items() if feature.since <= version]


def _plan_deal(plan: Plan, name: str) -> None:
    """Plan one transaction sequence of the kind ``name``, starting in a random round."""
    feature = FEATURES[name]
    latest = max(1, len(plan.rounds) - feature.rounds)
    feature.draw(Cycle(plan, plan.stream.between(1, latest)))
