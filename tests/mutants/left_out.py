"""Mutants that starve a member or a client, or cause spurious view changes.

Each is an edit of the source of one or two functions, in memory. Most follow mistakes that other
BFT systems had.
"""

from typing import Final

from consensus.common.catch_up import CatchUp
from consensus.common.requests import Requests
from consensus.common.sources import Sources
from consensus.common.state_transfer import StateTransfer
from consensus.pbft.timeouts import Timeouts
from consensus.pbft.view_change import ViewChanger
from consensus.pbft.view_entrance import Entrance
from nodes.client_retries import RetrySchedule
from nodes.ledger.governance import validators
from nodes.mempool import Mempool
from nodes.responder import Responder
from tests.mutants.edits import Row, table

FIRST: Final = 301
"""The first mutant number of this table."""

_IDLE = "self._disarm_if_idle()"
_RESTARTED = f"""due = self.core.now_us + self.request_timeout_us
    self._deadlines = {{client: (n, due) for client, (n, _) in self._deadlines.items()}}
    {_IDLE}"""
_CACHED = "result = self._ledger.cached_reply(request.sender, request.number)"
_SEATED = "if all(member.id != id_ for member in (*current.members, *coming)):"
_NEW = "if request not in core.pool:"
_UNFORGIVING = (Timeouts, "request_timer_fired", "self._forgives(client, number)", "False")

UNSEEN: Final = {
    "a piece of a state is asked of one member alone": "the reason is unknown",
    "each batch begins with the same client": "few seeds have the load for it",
    "a STATUS with less progress than before is never answered": (
        "it starves only a validator that has lost its disk, to which no check owes progress"
    ),
    "who returns asks the committee that it knew alone": (
        "all members that it knew must leave office while it is away, and each change takes a "
        "dozen blocks"
    ),
}
"""The reason why exploring misses a mutant, by name."""

_ROWS: Final[tuple[Row, ...]] = (
    (
        "a piece of a state is asked of one member alone",
        "liveness",
        ((Sources, "ask", "if source not in asked_at_us]", "if source in asked_at_us]"),),
    ),
    (
        "a transfer that blocks overtake never ends",
        "liveness",
        ((StateTransfer, "_stop", "core.transferring = False", "pass"),),
    ),
    (
        "CHECKPOINTs of blocks executed during a transfer are never signed",
        "liveness",
        ((StateTransfer, "_stop", "core.checkpoints.sign_missing()", "pass"),),
    ),
    (
        "VIEW-CHANGEs are held against the first committee's quorum",
        "liveness",
        (
            (
                ViewChanger,
                "_make_new_view",
                "if len(voters) < core.committee.quorum",
                "if len(voters) < core.configurations.at(0).quorum",
            ),
        ),
    ),
    (
        "any executed block restarts all deadlines",
        "liveness",
        ((Timeouts, "executed", _IDLE, _RESTARTED),),
    ),
    (
        "time-outs never fall back",
        "liveness",
        ((Timeouts, "_fall_back", "if needed >= self.doublings", "if needed >= 0"),),
    ),
    (
        "time-outs double only if no NEW-VIEW came",
        "liveness",
        (
            (
                Timeouts,
                "give_up",
                " or self._still_waits() or self._needed_doublings() > self.doublings",
                "",
            ),
        ),
    ),
    (
        "time-outs fall back below what a block takes",
        "liveness",
        (
            (
                Timeouts,
                "_needed_doublings",
                "(needed_us // max(1, shortest_us)).bit_length()",
                "0",
            ),
        ),
    ),
    (
        "the timer of a view that failed judges the next one",
        "liveness",
        ((Timeouts, "view_left", "self.stop_new_view()", "pass"),),
    ),
    (
        "an invalid NEW-VIEW ends the awaited view, whichever it is for",
        "liveness",
        (
            (
                Entrance,
                "_refuse",
                "not core.active and message.view == core.view",
                "not core.active",
            ),
        ),
    ),
    (
        "a NEW-VIEW displaces that of another primary",
        "liveness",
        (
            (
                Entrance,
                "on_new_view",
                "entry = self.entries[message.sender] = PendingNewView(message)",
                "entry = PendingNewView(message)\n    self.entries = {message.sender: entry}",
            ),
        ),
    ),
    (
        "requests of a failed view's proposals are never fresh again",
        "liveness",
        ((Mempool, "release_selected", "self._proposed.clear()", "pass"),),
    ),
    (
        "each batch begins with the same client",
        "liveness",
        ((Mempool, "select", "bisect_right(self._ready, self._cursor)", "0"),),
    ),
    (
        "a REPLY is sent once",
        "liveness",
        ((Responder, "_answer_again", _CACHED, f"{_CACHED}\n    if result: return None, []"),),
    ),
    (
        "clients wait ever longer before they send again",
        "liveness",
        ((RetrySchedule, "take_due", "min(pending.sent, MAX_DOUBLINGS)", "pending.sent"),),
    ),
    (
        "a lost licence may leave three validators",
        "agreement",
        ((validators, "schedule_queued_removal", "<= FEWEST", "< FEWEST"),),
    ),
    (
        "a lost licence is forgotten if another change is in progress",
        "authority",
        ((validators, "queue_removal", _SEATED, _SEATED.replace("if ", "if coming or ")),),
    ),
    (
        "a STATUS with less progress than before is never answered",
        "liveness",
        ((CatchUp, "on_status", "None and was_heard_lately and", "None and"),),
    ),
    (
        "who returns asks the committee that it knew alone",
        "liveness",
        ((CatchUp, "_listeners", "listeners |= dict.fromkeys(core.directory)", "pass"),),
    ),
    ("a request that can't execute any more costs a view", "liveness", (_UNFORGIVING,)),
    (
        "a request has a deadline before it is checked",
        "liveness",
        (
            _UNFORGIVING,
            (Requests, "on_request", _NEW, f"{_NEW}\n        core.request_waiting(request)"),
        ),
    ),
    (
        "any executed request of a client restarts its deadline",
        "liveness",
        ((Timeouts, "executed", "if waiting == entry[0]:", "if False:"),),
    ),
)

MUTANTS: Final = table(FIRST, _ROWS, UNSEEN)
