"""Draws the deals of a ``market`` workload into its plan."""

from __future__ import annotations

from collections.abc import Sequence

from scenarios.workload.base import Context
from scenarios.workload.market.cycle import Cycle
from scenarios.workload.market.envelopes import add_envelopes
from scenarios.workload.market.features import FEATURES, open_days, unmet
from scenarios.workload.market.plan import Plan


def draw_deals(plan: Plan, features: Sequence[str], cycles: int, *, opens_days: bool) -> None:
    """Add ``cycles`` deals to a plan; without ``features``, of a random half of the kinds."""
    names = _drawn_features(plan, features, cycles)
    if "holidays" in names:  # the dates of all other steps depend on them
        _draw(plan, "holidays")
    if opens_days:
        open_days(plan)
    for name in names:
        if name != "holidays":
            _draw(plan, name)
    add_envelopes(plan)


def _drawn_features(plan: Plan, features: Sequence[str], cycles: int) -> list[str]:
    """Choose at random the kind of each transaction sequence, sorted in planning order."""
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
    """The kinds of activity that the rules of the genesis know."""
    version = context.genesis.rules_version
    return [name for name, feature in FEATURES.items() if feature.since <= version]


def _draw(plan: Plan, name: str) -> None:
    """Plan one transaction sequence of the kind ``name``, starting in a random round."""
    feature = FEATURES[name]
    latest = max(1, len(plan.rounds) - feature.rounds)
    feature.draw(Cycle(plan, plan.stream.between(1, latest)))
