"""Decides when a replica gives up on the primary and starts a view change (rules 18 and 20).

Each client's oldest waiting request has a deadline, so a primary that ignores even one client is
replaced. One timer serves all deadlines, which are kept in order of expiry. A second timer limits
how long a new view may take to execute its first request.

No replica knows how slow the network is. So time-outs double while views fail (*back-off*), until
an honest primary has enough time, and fall back once the waiting requests are executed.

A client is *served* when one of its requests is executed. The *window* is the range of sequence
numbers that may be proposed before the next stable checkpoint. Before the committee changes, the
primary must *fill* the epoch's remaining slots. Rule numbers are those of this package's README.
"""

from bisect import bisect_right
from typing import Final

from consensus.causes import Cause
from consensus.common.timeouts import CROWD, MAX_DOUBLINGS, min_timeout_us
from consensus.effects import TimerKey
from consensus.messages import Batch, Request
from consensus.pbft.core import Core
from consensus.types import NodeId

REQUEST: Final[TimerKey] = ("request",)
NEW_VIEW: Final[TimerKey] = ("new-view",)
FILL: Final[NodeId] = ""
"""Pseudo client id for the deadline of the next slot to fill at the end of an epoch (rule 27)."""
MAX_SERVED: Final = 65_536
"""Limit on the clients that are remembered as served."""


class Timeouts:
    """Decides when to give up on a primary."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.doublings = 0
        """How often the configured time-outs are currently doubled."""
        self._before_full: int | None = None
        """The value of ``doublings`` before the first time-out that a full window caused; None if
        there was none since the window last moved."""
        self.block_us = 0
        """Time from proposal to execution of the last block that this replica decided."""
        self._left_waiting: dict[NodeId, int] = {}
        """Each client's newest waiting request number at the time of the last view change."""
        self._deadlines: dict[NodeId, tuple[int, int]] = {}
        """Client -> (number of its oldest waiting request, time at which that is due)."""
        self._served_us: dict[NodeId, int] = {}
        """When each client was last served, while more than ``CROWD`` clients wait."""
        self._extended: dict[NodeId, tuple[int, int]] = {}
        """Client -> (when its extended deadline first began, clients served between then and the
        last extension)."""
        self._armed = False
        """Whether the request timer is running."""
        self._new_view_running = False

    @property
    def request_timeout_us(self) -> int:
        """The time a request may wait in the active view, including back-off."""
        parameters = self.core.parameters
        return parameters.capped(parameters.request_timeout_us << self.doublings)

    @property
    def view_change_timeout_us(self) -> int:
        """The time a new view has to execute a request, including back-off."""
        parameters = self.core.parameters
        return parameters.capped(parameters.view_change_timeout_us << self.doublings)

    # -- request deadlines (rule 18) --------------------------------------------------

    def request_waiting(self, request: Request) -> None:
        """Start a request's deadline, unless its client has one or this replica is no member."""
        if not self.core.may.set_deadlines or request.sender in self._deadlines:
            return
        self._deadlines[request.sender] = (
            request.number,
            self.core.now_us + self.request_timeout_us,
        )
        self._arm()

    def fill_waiting(self) -> None:
        """While a committee change is pending, set a deadline for the epoch's next slot, so that a
        primary that doesn't fill the remaining slots is replaced."""
        core = self.core
        if core.active and core.membership.must_fill:
            due = core.now_us + self.request_timeout_us
            self._deadlines.pop(FILL, None)
            self._deadlines[FILL] = (core.executed + 1, due)
            self._arm()

    def executed(self, batch: Batch, fresh: bool) -> None:
        """Update the deadlines after executing ``batch``. ``fresh`` means that the batch shows
        progress in the new view, which stops the new-view timer."""
        if fresh and self._new_view_running and self.core.active:
            self.stop_new_view()
        if not self.core.active:
            return
        if self.doublings and not self._still_waits():
            self._fall_back()
        if not self._deadlines and not self._armed:
            return
        if self._deadlines.pop(FILL, None) is not None:
            self.fill_waiting()
        oldest = self.core.pool.oldest()
        self._note_served(batch)
        # A deadline ends only when the very request that it watches is gone. Otherwise a primary
        # could starve that request by serving the client's later ones.
        for request in batch.requests:
            entry = self._deadlines.get(request.sender)
            if entry is None:
                continue
            waiting = oldest.get(request.sender)
            if waiting == entry[0]:
                continue
            del self._deadlines[request.sender]
            self._extended.pop(request.sender, None)
            if waiting is not None:
                due = self.core.now_us + self.request_timeout_us
                self._deadlines[request.sender] = (waiting, due)
        self._disarm_if_idle()

    def _note_served(self, batch: Batch) -> None:
        """Record when clients were served, which tells a busy primary from a faulty one."""
        if len(self._deadlines) <= CROWD:
            self._served_us.clear()
            return
        for request in batch.requests:
            if request.sender in self._served_us or len(self._served_us) < MAX_SERVED:
                self._served_us[request.sender] = self.core.now_us

    def view_entered(self) -> None:
        """Restart the deadlines of all waiting requests."""
        if self.doublings and self._left_waiting and not self._still_waits():
            self._fall_back()  # The delayed requests were executed during the view change.
        due = self.core.now_us + self.request_timeout_us
        self._deadlines = {
            client: (number, due) for client, number in self.core.pool.oldest().items()
        }
        self._extended.clear()
        self._served_us.clear()
        self._armed = False
        self.fill_waiting()
        self._disarm_if_idle(cancel=True)
        self._arm()

    def epoch_entered(self) -> None:
        """Reset to the configured time-outs for a new committee."""
        self.doublings = 0
        self._left_waiting.clear()
        self.stop_new_view()
        self.view_entered()

    def jumped(self) -> None:
        """Restart the deadlines of all waiting requests after a state transfer."""
        if self.core.active:
            self.stop_new_view()
            self.view_entered()
        self.core.views.count_again()

    def stable_moved(self) -> None:
        """The stable checkpoint has moved: undo any back-off that a full window caused (rule 20).

        No primary could propose while the window was full, so those time-outs say nothing about the
        network. Earlier doublings stay, or a slow request could starve if windows fill often.
        """
        core, doublings = self.core, self.doublings
        if self._before_full is None:
            return
        self._fall_back(keep=self._before_full)
        self._before_full = None
        if self.doublings == doublings:
            return
        if self._new_view_running:
            core.set_timer(NEW_VIEW, self.view_change_timeout_us)
        # The primary must get the requests before their shorter deadlines expire (rule 21).
        core.requests.forward_waiting()

    def view_left(self) -> None:
        """Suspend request deadlines until the next view is entered."""
        self._left_waiting = self.core.pool.newest()
        if self.core.membership.must_fill:
            self._left_waiting[FILL] = self.core.executed + 1
        self._deadlines.clear()
        self._disarm_if_idle(cancel=True)
        self.stop_new_view()

    def request_timer_fired(self, *, is_forced: bool = False) -> None:
        """Leave the view if a deadline has passed, else wait for the next one. If a fault has
        forced the expiry, the earliest deadline counts as passed."""
        core = self.core
        self._armed = False
        if not core.active or not self._deadlines:
            return
        if not is_forced:
            self._extend_overdue()
        client, (number, due) = next(iter(self._deadlines.items()))
        if due > core.now_us and not is_forced:
            self._arm()
            return
        if client != FILL and self._forgives(client, number):
            return
        cause = Cause.EPOCH_FILL_TIMEOUT if client == FILL else Cause.REQUEST_TIMEOUT
        self.give_up(cause.text(number=number, client=client))

    def _extend_overdue(self) -> None:
        """Extend overdue request deadlines if this replica is the primary, or the primary is busy
        serving many other clients. New deadlines count from the last block, so a primary that stops
        under a backlog is still replaced after one time-out."""
        core, timeout_us = self.core, self.request_timeout_us
        later = core.pacer.executed_us + timeout_us
        served_us = sorted(self._served_us.values())
        for client, (number, due) in self._deadlines.items():
            if due > core.now_us or later <= core.now_us:
                break
            began_us, counted = self._extended.get(client, (due - timeout_us, 0))
            served = len(served_us) - bisect_right(served_us, began_us)
            if client != FILL and (core.is_primary or served >= counted + CROWD):
                self._extended[client] = began_us, served
                self._deadlines[client] = number, later
        self._deadlines = dict(sorted(self._deadlines.items(), key=lambda item: item[1][1]))

    def _forgives(self, client: NodeId, number: int) -> bool:
        """Whether an overdue request no longer counts, because its client's key was replaced. If
        so, drop its deadline, and give the client's next request a full one."""
        core = self.core
        core.pool.drop_stale()
        waiting = core.pool.oldest().get(client)
        if waiting == number:
            return False
        del self._deadlines[client]
        self._extended.pop(client, None)
        if waiting is not None:
            self._deadlines[client] = (waiting, core.now_us + self.request_timeout_us)
        self._arm()
        return True

    def _arm(self) -> None:
        if self._armed or not self._deadlines:
            return
        _, due = next(iter(self._deadlines.values()))
        self._armed = True
        self.core.set_timer(REQUEST, max(0, due - self.core.now_us))

    def _disarm_if_idle(self, *, cancel: bool = False) -> None:
        if not self._deadlines and (self._armed or cancel):
            self._armed = False
            self.core.cancel_timer(REQUEST)

    # -- the new-view timer (rule 20) -------------------------------------------------

    def quorum_wants_view(self) -> None:
        """Start the new-view timer, as a quorum requested the pending view or a higher one.

        If the timer started earlier, a replica that is cut off would run ahead through the views
        alone, and the others could not meet it in any of them.
        """
        if not self._new_view_running:
            self._new_view_running = True
            self.core.set_timer(NEW_VIEW, self.view_change_timeout_us)

    def stop_new_view(self) -> None:
        if self._new_view_running:
            self._new_view_running = False
            self.core.cancel_timer(NEW_VIEW)

    def new_view_timer_fired(self) -> None:
        """The new view executed no request in time: start a change to the next one."""
        self._new_view_running = False
        if self.core.active:
            self.core.pool.drop_stale()
            if not self.something_waits():
                return
        cause = Cause.FIRST_EXECUTION_TIMEOUT if self.core.active else Cause.NEW_VIEW_TIMEOUT
        self.give_up(cause.text())

    def something_waits(self) -> bool:
        """Whether any request, or any slot that ends the epoch, is still to be executed."""
        core = self.core
        return (
            bool(core.pool.oldest())
            or core.membership.must_fill
            or any(
                slot.sequence > core.executed
                and slot.pre_prepare is not None
                and slot.pre_prepare.batch is not None
                and bool(slot.pre_prepare.batch.requests)
                for slot in core.slots.values()
            )
        )

    def give_up(self, cause: str) -> None:
        """Start a change to the next view after a timer expired, if needed with doubled time-outs.

        Time-outs double if no NEW-VIEW came, or if a request has been waiting since before the
        previous view change. So no request starves, however well other clients are served. They
        also double if blocks take longer than they allow, but only once per view, because a
        Byzantine primary may have delayed those blocks.
        """
        core = self.core
        if not core.may.sign:
            return  # it can't sign a VIEW-CHANGE, so it stays in its view
        if core.executed >= core.high and self._before_full is None:
            self._before_full = self.doublings
        if not core.active or self._still_waits() or self._needed_doublings() > self.doublings:
            self.doublings = min(self.doublings + 1, MAX_DOUBLINGS)
        core.views.start(core.view + 1, cause)

    def _still_waits(self) -> bool:
        """Whether any request has been waiting since before the last view change."""
        core, oldest = self.core, self.core.pool.oldest()
        for client, number in self._left_waiting.items():
            if client == FILL:
                if core.membership.must_fill and core.executed < number:
                    return True
            elif client in oldest and oldest[client] <= number:
                return True
        return False

    def _needed_doublings(self) -> int:
        """The number of times to double the configured time-outs to fit the measured latency."""
        parameters = self.core.parameters
        shortest_us = min(parameters.request_timeout_us, parameters.view_change_timeout_us)
        needed_us = min_timeout_us(parameters, self.block_us)
        return (needed_us // max(1, shortest_us)).bit_length()

    def _fall_back(self, keep: int = 0) -> None:
        """Undo the back-off once the requests that caused it are executed (rule 20): return to the
        configured time-outs, or to the minimum for a slow network. At least ``keep`` doublings
        stay. Running deadlines shrink too."""
        needed = max(keep, self._needed_doublings())
        if needed >= self.doublings:
            return
        self.doublings = needed
        latest = self.core.now_us + self.request_timeout_us
        self._deadlines = {c: (t, min(due, latest)) for c, (t, due) in self._deadlines.items()}
        self._armed = False
        self._arm()
