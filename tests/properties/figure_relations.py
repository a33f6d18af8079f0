"""Metamorphic relations of scenarios in real days, which keep the figures and the money."""

import re
from contextlib import AbstractContextManager
from datetime import date, timedelta
from functools import partial
from unittest.mock import patch

import msgspec
from msgspec.structs import replace

from consensus.raft import core as raft
from scenarios.faults.network import Mangle
from scenarios.loader import load_text, resolved_toml
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.workload.coupons import Coupons
from scenarios.workload.offer import Offer
from tests.properties.generated import Run
from tests.properties.real_days import PARTIES

NEW_NAMES = {
    "renamed-parties": ("zelko", "maple", "aspen", "reserve", "borrower"),
    "renamed-in-order": ("aspen", "beech", "carob", "charter", "republic"),
}
"""Each new name is as long as the old one, since a message's size takes time."""
OF_THE_SIMULATION = ("virtual_time", "messages_sent", "messages_delivered", "messages_dropped")
"""A run lasts until its last fault has ended, so an idle fault may raise these figures."""


def with_idle_period(scenario: Scenario) -> Scenario:
    """At any time of the run, drop the messages of a sequence number that no run reaches."""
    draw = Stream(scenario.seed, "idle-period")
    at_us = draw.below(scenario.duration)
    for_us = min(10 ** draw.between(3, 10), scenario.duration - at_us)
    idle = Mangle(sequence=10**9, drop=True, at=at_us, for_=for_us)
    return replace(scenario, faults=(*scenario.faults, idle))


def with_renamed_parties(scenario: Scenario, names: tuple[str, ...]) -> Scenario:
    """Rename the parties, and with them their clients and accounts."""
    return load_text(renamed_in(resolved_toml(scenario), names))


def renamed_in(text: str, names: tuple[str, ...]) -> str:
    """Replace the quoted ids of the parties and of their accounts."""
    new = dict(zip(PARTIES, names, strict=True))
    return re.sub(rf'(?<=")({"|".join(new)})(?=["/])', lambda it: new[it[0]], text)


def weeks_later(scenario: Scenario) -> Scenario:
    """Move every date by whole weeks. Interest depends on the lengths of the coupon periods, so
    the dates stay in their months, or move by the 28 years after which the calendar repeats."""
    shift = timedelta(weeks=Stream(scenario.seed, "weeks").pick((1, 2, 1461, 1462)))

    def moved(found: re.Match[str]) -> str:
        return str(date.fromisoformat(found[0]) + shift)

    return load_text(re.sub(r"(?<=[ \[])\d{4}-\d\d-\d\d", moved, resolved_toml(scenario)))


FIGURE_RELATIONS = {
    "idle-period": with_idle_period,
    **{name: partial(with_renamed_parties, names=it) for name, it in NEW_NAMES.items()},
    "shifted": weeks_later,
}


def applies(relation: str, scenario: Scenario, before: Run) -> bool:
    """Whether to compare a run under a relation; each run gets one of the two renamings.

    Names must keep their order where a rule uses it: for the senders within a block, the holders
    on the pages of a coupon, and equal remainders in an offer.
    """
    uses_order = before.has_shared_block or any(
        isinstance(it, Offer) or (isinstance(it, Coupons) and it.page) for it in scenario.workload
    )
    return relation != ("renamed-parties" if uses_order else "renamed-in-order")


def same_elections(before: Run) -> AbstractContextManager[object]:
    """Give Raft the random election time-outs of an earlier run. It draws them from the hash of
    the genesis, which names and dates change."""
    digest_of = raft.digest_of

    def drawn(purpose, _chain, node, term):
        return digest_of(purpose, before.genesis_hash, node, term)

    return patch.object(raft, "digest_of", drawn)


def differences(relation: str, before: Run, after: Run) -> list[str]:
    """One phrase for each figure or amount of money that the relation wrongly changes."""
    old, new = _facts(before), _facts(after)
    if relation in NEW_NAMES:
        old = {renamed_in(name, NEW_NAMES[relation]): value for name, value in old.items()}
    free = OF_THE_SIMULATION if relation == "idle-period" else ()
    return [
        f"{name} {old.get(name)} becomes {new.get(name)}"
        for name in old | new
        if old.get(name) != new.get(name) and name not in free
    ]


def _facts(outcome: Run) -> dict[str, object]:
    """All figures, and the settlements of each asset: in total, by payer and by payee."""
    facts: dict[str, object] = dict(outcome.figures)
    for table in ("totals", "payers", "payees"):
        for line in getattr(outcome.money, table):
            columns = msgspec.structs.asdict(line)
            subject = f'{table} "{columns.pop("party")}" {columns.pop("asset")}'
            facts |= {f"{subject} {name}": value for name, value in columns.items()}
    return facts
