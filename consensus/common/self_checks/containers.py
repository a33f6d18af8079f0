"""The bounds of the pools, caches and indexes that PBFT and QBFT share (PBFT rule 32).

No peer may be able to exhaust a replica's memory. The check ``bounded-memory`` therefore tests
these bounds between events. Besides limiting sizes, they forbid entries for work that is already
done. A leak thus shows at its first stale entry, long before a container is full. In the lambdas,
``t`` is the container under test.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sized
from typing import Any, NamedTuple

import msgspec

from consensus.common.catch_up import QUESTIONS_PER_FOLLOWER
from consensus.common.core import REPORTS_KEPT, Core
from consensus.common.state_transfer import ANSWERS_PER_INTERVAL
from consensus.parameters import Limits
from consensus.types import NodeId, Sequence


class Bound(msgspec.Struct, frozen=True):
    """A limit on the size or content of some containers."""

    containers: Mapping[str, Any]
    """The containers that must each keep the limit, by the names that a report uses."""
    text: str
    """The limit in words, for the report of a violation."""
    holds: Callable[[Any], object]
    """Tests one container; the result is true if that is within the limit."""
    when_pruned: bool = False
    """Whether the bound applies only once a checkpoint has become stable since the boot."""


class LedgerFacts(NamedTuple):
    """The facts about a validator's ledger that the bounds on containers depend on."""

    is_party: Callable[[NodeId], object]
    is_executed: Callable[[NodeId, int], bool]


def at_most(name: str, container: Sized, limits: Limits, limit: str) -> Bound:
    """Build a bound on a container's size; ``limit`` names a setting of ``[consensus.limits]``."""
    return Bound({name: container}, f"at most {limit}", lambda t: len(t) <= getattr(limits, limit))


def per_peer(name: str, table: Mapping[NodeId, Sized], count: int) -> Bound:
    """Build a bound that allows ``table`` at most ``count`` entries for each peer."""
    text = f"at most {count} per peer"
    return Bound({name: table}, text, lambda t: not t or max(map(len, t.values())) <= count)


def per_party_bound(ledger: LedgerFacts, tables: Mapping[str, Iterable[NodeId]]) -> Bound:
    """Build a bound that allows only the ledger's parties, or "", as keys of ``tables``."""
    text = "only entries for parties"
    return Bound(tables, text, lambda t: not t or all(map(ledger.is_party, filter(None, t))))


def per_node_bound(core: Core, tables: Mapping[str, Iterable[str]]) -> Bound:
    """Build a bound that requires each key of ``tables`` to begin with a known node's id."""
    known = {*core.directory, *core.observers, *core.committee.ids, core.id}

    def is_known(key: str) -> bool:
        # A validator that was admitted during the run is in no directory.
        node = key.split(" ", maxsplit=1)[0]
        return node in known or core.membership.is_known(node)

    text = "only entries for known nodes"
    return Bound(tables, text, lambda table: all(map(is_known, set(table) - known)))


def per_follower(core: Core, ledger: LedgerFacts, tables: Mapping[str, Iterable[str]]) -> Bound:
    """Build a bound for tables of followers, the nodes that have asked for blocks. Each key must
    name a known node or a party. A party may be a former candidate that is known no more."""
    known = per_node_bound(core, tables)

    def holds(table: Iterable[str]) -> object:
        return known.holds([key for key in table if not ledger.is_party(key.partition(" ")[0])])

    return Bound(tables, known.text, holds)


def in_window(core: Core, tables: Mapping[str, Iterable[Sequence]]) -> Bound:
    """Build a bound that allows only sequences between the watermarks as keys of ``tables``."""
    last = max(core.stable + core.parameters.window, core.executed)
    text = "only the window above the stable checkpoint"
    return Bound(tables, text, lambda t: not t or (core.stable < min(t) and max(t) <= last))


def inner[T](tables: Mapping[Any, Mapping[Any, T]]) -> Iterator[T]:
    """Iterate over the values of all inner mappings of ``tables``."""
    return (entry for table in tables.values() for entry in table.values())


def bounds(core: Core, ledger: LedgerFacts) -> Iterator[Bound]:
    """The limits on the containers of the components that PBFT and QBFT share."""
    yield from _transfer_bounds(core, ledger)
    yield per_peer("reported", core._reported, REPORTS_KEPT)
    # The sign guard's keys are (message type, epoch, view, sequence).
    signed = {"guard.signed": core.guard._signed}
    yield Bound(
        signed,
        "no vote at or below the stable checkpoint",
        lambda t: all(key[3] > core.stable for key in t if key[0] in ("commit", "checkpoint")),
        when_pruned=True,
    )
    yield Bound(
        signed,
        "the votes of one view",
        lambda t: len({key[1:3] for key in t if key[0] != "checkpoint"}) <= 1,
    )
    requests, interval_us = core.requests, core.parameters.status_interval_us
    yield at_most("requests.forwarded", requests._forwarded, core.limits, "forwards_kept")
    yield Bound(
        {"requests.forwarded": requests._forwarded},
        "the requests of one status interval",
        lambda t: not t or max(t.values()) - min(t.values()) < interval_us,
    )
    yield at_most("requests.repeated", requests._repeated, core.limits, "pool_total")
    yield from _checkpoint_bounds(core)
    yield from _catch_up_bounds(core, ledger)
    yield Bound(
        {"membership.early": core.membership.early},
        "only messages of the next epoch",
        lambda t: all(message.epoch == core.committee.epoch + 1 for message in inner(t)),
    )


def _transfer_bounds(core: Core, ledger: LedgerFacts) -> Iterator[Bound]:
    transfer, sources = core.transfer, core.transfer.sources
    yield only_in_transfer(
        core,
        {
            "transfer.later": transfer._later,
            "transfer.sources.asked": sources.asked,
            "transfer.sources.open": sources.open,
            "transfer.sources.refused": sources.refused,
            "transfer.sources.without": sources.without,
            "transfer.sources.silent": sources._silent,
            "transfer.sources.paces": sources._paces,
        },
    )
    yield Bound(
        {"transfer.sources.open": sources.open},
        "at most pieces_per_source open requests",
        lambda t: not t or max(Counter(t.values()).values()) <= core.limits.pieces_per_source,
    )
    yield per_follower(core, ledger, {"transfer.answers.given": transfer._answers._given})
    yield per_peer("transfer.answers.given", transfer._answers._given, ANSWERS_PER_INTERVAL)


def only_in_transfer(core: Core, containers: Mapping[str, object]) -> Bound:
    """Build a bound that requires ``containers`` to be empty outside a state transfer."""
    is_fetching = core.transferring or core.transfer.backlog
    return Bound(containers, "nothing outside a state transfer", lambda t: is_fetching or not t)


def _checkpoint_bounds(core: Core) -> Iterator[Bound]:
    checkpoints = core.checkpoints
    yield in_window(core, {"checkpoints.own": checkpoints.own})
    yield in_window(core, {"checkpoints.votes": checkpoints._votes})
    yield in_window(core, {"checkpoints.states": checkpoints._states})
    yield Bound(
        {"checkpoints.ahead": checkpoints._ahead},
        "only votes above the stable checkpoint",
        lambda t: all(vote.sequence > core.stable for vote in t.values()),
    )
    yield Bound(
        {"checkpoints.pending": checkpoints._pending},
        "no proof for an executed block",
        lambda t: not t or t[0].sequence > core.executed,
    )


def _catch_up_bounds(core: Core, ledger: LedgerFacts) -> Iterator[Bound]:
    # A fetched batch may be kept for one window below the stable checkpoint, but no longer.
    catch_up, floor = core.catch_up, min(core.executed, core.stable - core.parameters.window)
    yield Bound(
        {"catch_up.caught": catch_up._caught},
        "nothing long executed or beyond batches_ahead",
        lambda t: all(floor < n <= core.executed + core.limits.batches_ahead for n in t),
    )
    tables: dict[str, Iterable[str]] = {
        "catch_up.previous": catch_up._previous,
        "catch_up.attempts": catch_up._attempts,
        "catch_up.attempted": catch_up._attempted,
        "catch_up.followers.given": catch_up._followers._given,
        "catch_up.leases.held": catch_up.leases._held,
        "catch_up.feed.feeds": catch_up.feed._feeds,
        "membership.newcomers.heights": core.membership.newcomers._heights,
    }
    yield per_follower(core, ledger, tables)
    yield Bound(
        {"catch_up.heard_us": catch_up._heard_us},
        "the time of each stored STATUS",
        lambda t: t.keys() == catch_up._previous.keys(),
    )
    yield per_peer("catch_up.followers.given", catch_up._followers._given, QUESTIONS_PER_FOLLOWER)
