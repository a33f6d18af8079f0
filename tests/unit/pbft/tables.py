"""The size limit of every container in a replica (rule 32).

``held`` finds containers by introspection, so a new one fails the tests until it has a limit.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

from sortedcontainers import SortedDict, SortedList

from consensus.common.core import REPORTS_KEPT
from consensus.common.state_transfer import ANSWERS_PER_INTERVAL
from consensus.parameters import DEFAULT_LIMITS
from consensus.pbft.core import Core
from consensus.pbft.future import MESSAGES_PER_SLOT, WINDOWS_KEPT
from consensus.pbft.timeouts import MAX_SERVED

CONTAINERS = (dict, list, set, deque, tuple, SortedDict, SortedList)


def components(core: Core) -> dict[str, Any]:
    """The objects that hold a replica's state, by name."""
    found = {
        name: value
        for name, value in vars(core).items()
        if type(value).__module__.startswith(("consensus.common", "consensus.pbft"))
    }
    found["future"] = core.normal.future
    found["answers"] = core.entrance._answers
    found["sources"], found["feed"] = core.transfer.sources, core.catch_up.feed
    found["newcomers"] = core.membership.newcomers
    found["leases"] = core.catch_up.leases
    found["pieces"] = core.transfer._answers
    return {"core": core, **found, "pool": core.pool}


def held(core: Core) -> dict[str, int]:
    """The number of innermost entries of each container, by name."""
    sizes = {}
    for component, owner in components(core).items():
        for name, value in vars(owner).items():
            if isinstance(value, CONTAINERS):
                sizes[f"{component}.{name.lstrip('_')}"] = entries(value)
    return sizes


def entries(table: Any) -> int:
    """Leaves of nested dicts and sets; messages and certificates are one each."""
    if isinstance(table, dict):
        return sum(
            entries(value) if isinstance(value, dict | set) else 1 for value in table.values()
        )
    return len(table)


Limit = Callable[[Core], int]
"""Computes a container's maximum size from a replica's parameters and progress."""


def n(core: Core) -> int:
    return core.committee.n


def window(core: Core) -> int:
    return core.parameters.window


def boundaries(core: Core) -> int:
    """The number of checkpoints in the window, plus any that execution reached beyond it."""
    beyond = max(0, core.executed - core.high)
    return (window(core) + beyond) // core.parameters.checkpoint_interval


LIMITS: dict[str, Limit] = {
    "core.slots": window,
    "core.reported": lambda c: n(c) * REPORTS_KEPT,
    "core.out": lambda c: 1_000_000,  # recreated for each event
    "guard.signed": lambda c: 3 * window(c) + 2 + boundaries(c),
    "requests.forwarded": lambda c: DEFAULT_LIMITS.forwards_kept,
    "requests.repeated": lambda c: DEFAULT_LIMITS.pool_total,
    "normal.held": window,
    "future.kept": lambda c: n(c) * MESSAGES_PER_SLOT * WINDOWS_KEPT * window(c),
    "checkpoints.votes": lambda c: n(c) * boundaries(c),
    "checkpoints.ahead": n,
    "checkpoints.own": boundaries,
    "checkpoints.states": boundaries,
    "checkpoints.pending": n,
    "views.received": n,
    "entrance.entries": n,
    "answers.given": lambda c: 2 * n(c) * (n(c) + window(c)),
    "catch_up.previous": lambda c: 2 * n(c),
    "catch_up.heard_us": lambda c: 2 * n(c),
    "catch_up.caught": lambda c: DEFAULT_LIMITS.batches_ahead,
    "catch_up.attempts": n,
    "catch_up.attempted": n,
    "sources.asked": lambda c: DEFAULT_LIMITS.pieces_per_source * n(c) * n(c),
    "sources.open": lambda c: DEFAULT_LIMITS.pieces_per_source * n(c),
    "sources.refused": n,
    "sources.without": n,
    "sources.silent": n,
    "sources.paces": n,
    "feed.feeds": lambda c: 2 * n(c),
    "newcomers.heights": lambda c: 2 * n(c),
    "leases.held": lambda c: 2 * n(c),
    "pieces.given": lambda c: 2 * n(c) * ANSWERS_PER_INTERVAL,
    "timeouts.deadlines": lambda c: DEFAULT_LIMITS.pool_total,
    "timeouts.left_waiting": lambda c: DEFAULT_LIMITS.pool_total,
    "timeouts.served_us": lambda c: MAX_SERVED,
    "timeouts.extended": lambda c: DEFAULT_LIMITS.pool_total,
    "membership.early": lambda c: n(c) * MESSAGES_PER_SLOT * window(c),
    "pool.queues": lambda c: DEFAULT_LIMITS.pool_total,
    "pool.ready": lambda c: DEFAULT_LIMITS.pool_total,
    "pool.digests": lambda c: DEFAULT_LIMITS.pool_total,
    "pool.proposed": lambda c: DEFAULT_LIMITS.pool_proposed,
    "pool.oldest": lambda c: DEFAULT_LIMITS.pool_total,
}
"""The maximum size of each container under any input."""

FIXED = frozenset(
    {
        "core.others",
        "catch_up.ticks_us",
        "core.keys",
        "core.own_keys",
        "core.observers",
        "core.directory",
        "core.kinds",
        "guard.stage",
        "pacer.first_slow",
        "pool.arrangers",
        "proposer.executing",
        "catch_up.progress",
    }
)
"""Containers whose size is constant or set by the configuration."""


def over(core: Core) -> list[str]:
    """Tables that hold more than they may, and tables without a limit."""
    found = []
    for name, size in held(core).items():
        if name in FIXED:
            continue
        if name not in LIMITS:
            found.append(f"{name} has no limit")
        elif size > LIMITS[name](core):
            found.append(f"{name} holds {size}")
    return found
