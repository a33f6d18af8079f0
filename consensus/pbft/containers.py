"""The limits on what PBFT's own tables may hold, so that no peer can exhaust a replica's memory.

The check ``bounded-memory`` tests them during runs. Each ``Bound`` has three parts: the tables by
name, the limit in words for the failure message, and a predicate that each table ``t`` must pass.

The helpers from ``consensus.common.self_checks.containers`` build the common limits: ``in_window``
allows only sequence numbers within the log's window, ``per_node_bound`` only known nodes as keys,
and ``per_party_bound`` only the ledger's parties. ``inner`` yields the values of a nested table.
"""

from collections.abc import Iterator

from consensus.common.self_checks.containers import (
    Bound,
    LedgerFacts,
    in_window,
    inner,
    per_node_bound,
    per_party_bound,
)
from consensus.messages import NewView, ViewChange
from consensus.pbft.core import Core


def bounds(core: Core, ledger: LedgerFacts) -> Iterator[Bound]:
    """The limits on the contents of PBFT's log, view-change tables and deadlines."""
    epoch, window, timeouts = core.committee.epoch, core.parameters.window, core.timeouts

    def is_pending(message: ViewChange | NewView) -> bool:
        """Whether the message concerns a view of this epoch that the replica has yet to enter."""
        is_later = message.view > core.slot_view or (message.view == core.view and not core.active)
        return is_later and message.epoch == epoch

    yield in_window(core, {"slots": core.slots})
    yield Bound({"normal.held": core.normal._held}, "at most a window", lambda t: len(t) <= window)
    # Votes that are buffered for later must be for a later view, or lie above the high watermark.
    yield Bound(
        {"normal.future.kept": core.normal.future._kept},
        "only later views and windows",
        lambda t: (
            not core.active
            or all(
                vote.epoch == epoch and vote.slot() > (core.view, core.high) for vote in inner(t)
            )
        ),
    )
    yield Bound(
        {"views.received": core.views.received},
        "no other member's request for a view that was entered",
        lambda t: all(is_pending(change) for sender, change in t.items() if sender != core.id),
    )
    yield Bound(
        {"entrance.entries": core.entrance.entries},
        "no view that was entered",
        lambda t: all(is_pending(entry.new_view) for entry in t.values()),
    )
    yield per_node_bound(core, {"entrance.answers.given": core.entrance._answers._given})
    yield Bound(
        {"timeouts.deadlines": timeouts._deadlines},
        "no executed request",
        lambda t: not any(ledger.is_executed(client, n) for client, (n, _) in t.items()),
    )
    yield per_party_bound(ledger, {"timeouts.left_waiting": timeouts._left_waiting})
    yield per_party_bound(ledger, {"timeouts.served_us": timeouts._served_us})
    yield per_party_bound(ledger, {"timeouts.extended": timeouts._extended})
