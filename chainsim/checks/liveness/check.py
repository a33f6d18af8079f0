"""While a quorum works undisturbed, it serves each client that it can reach within a bound.

The same goes for validators that lag behind: they catch up within the bound. Requests that are
still open at the end of the run are violations, too, each with its reason. Time-outs that were
doubled fall back once nothing waits. ``expect.within`` additionally promises that everything is
final that long after the last fault ends. docs/reference/properties.md, "When progress is owed",
defines the bound.
"""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from chainsim.checks.base import Check, Finding, seconds
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.epochs import Epochs
from chainsim.checks.liveness.block_times import BlockTimes
from chainsim.checks.liveness.disturbances import Disturbances
from chainsim.checks.liveness.lasting_timeouts import LastingTimeouts
from chainsim.checks.liveness.open_requests import OpenRequests
from chainsim.checks.liveness.patience import Patience
from chainsim.checks.liveness.progress import Progress
from chainsim.checks.liveness.repetition import Repetition
from chainsim.checks.liveness.restless_views import RestlessViews
from chainsim.checks.liveness.stall import Stall, names
from chainsim.checks.liveness.steadiness import Quorum, Steadiness
from chainsim.trace.records import (
    Executed,
    FaultChanged,
    FaultTouched,
    Final,
    Hindered,
    Installed,
    NodeChanged,
    Offered,
    Reached,
    Record,
    Refused,
    Signed,
    Submitted,
)
from consensus.types import NodeId, Sequence

LONGEST_US = 600_000_000
"""A network that stands still for so long is given up, though its time-outs may have grown further:
its users wouldn't wait either."""


DEADLINE = "Each client has a deadline of its own, however well others are served (rule 18)"


class _Debt(NamedTuple):
    """Progress that is owed, and by whom."""

    begun_us: int
    bound_us: int
    quorum: Quorum

    @property
    def due_us(self) -> int:
        return self.begun_us + self.bound_us

    def __str__(self) -> str:
        return (
            f"it has waited since {seconds(self.begun_us)}, longer than the bound of "
            f"{seconds(self.bound_us)}, and no fault touched {names(sorted(self.quorum.members))}"
        )


class Liveness(Check):
    """Requests become final, laggards catch up, views stop changing."""

    name = "liveness"
    kind = "liveness"
    needs_honest = False
    subscribes = (
        Offered,
        Submitted,
        Refused,
        Signed,
        Final,
        Executed,
        Installed,
        Reached,
        FaultChanged,
        FaultTouched,
        NodeChanged,
        Hindered,
    )
    names = (
        "view-change-started",
        "new-view-entered",
        "epoch-entered",
        *BlockTimes.EVENTS,
        Repetition.SENT,
    )

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._requests = OpenRequests(context.clients)
        self._progress = Progress(context.honest)
        self._faults = Disturbances()
        self._process_us = 0
        """When a process or what holds it changed last."""
        self._epochs = Epochs(context.committee)
        self._steadiness = Steadiness(context.committee, context.honest)
        self._patience = Patience(context)
        self._stall = Stall(context, self._steadiness)
        self._views = RestlessViews(context, self._steadiness, self._patience, self._stall)
        self._times = BlockTimes(context)
        self._timeouts = LastingTimeouts(context, self._steadiness)
        self._timeout_us = 0
        """The longest request time-out of an honest validator at the end."""
        self._repetition = Repetition(context, self._steadiness)
        self._overdue: dict[tuple[NodeId, int], int] = {}
        """What was reported, a client's request or a validator's height: how many findings there
        were before."""
        self._late: dict[tuple[NodeId, int], tuple[int, int, str]] = {}
        """What took longer than ``within``, by node and number: when it was done, when it could
        begin, and what, in words; of a validator the last height alone (number 0)."""

    # -- while the run goes on ---------------------------------------------------------

    def on_record(self, record: Record) -> None:
        match record:
            case Executed() | Installed():
                if record.node in self.context.honest:
                    self._on_step(record)
            case Reached():
                if record.event in BlockTimes.EVENTS:
                    if record.node in self.context.honest:
                        self._times.agreed(record)
                elif record.event != "view-change-started":
                    self._patience.view_entered(record)
                    if record.event == "epoch-entered":
                        self._views.epoch_entered(record)
                elif record.node in self.context.honest:
                    self._on_view_change(record)
            case Offered():
                self._requests.offered(record)
            case Submitted():
                if record.node in self.context.clients and not any(self._requests.senders()):
                    self._views.traffic_resumed(record.at_us, self._requests.final_us)
                self._requests.submitted(record)
            case Signed():
                # One that waited for the client's disk may leave after its result has come.
                if self._requests.is_open(record.node, record.sequence):
                    self._repetition.sent(record)
            case Final() | Refused():
                self._on_result(record)
            case FaultChanged() | FaultTouched():
                self._faults.follow(record)
            case Hindered():
                self._judge(record.at_us)
                self._process_us = record.at_us
                self._steadiness.hindered(record)
                self._patience.hindered(record)
            case NodeChanged():
                self._judge(record.at_us)
                self._process_us = record.at_us
                self._steadiness.node_changed(record)

    def forget(self, last: Sequence) -> None:
        self._progress.forget(last)
        self._times.forget(last)

    def _on_step(self, record: Executed | Installed) -> None:
        height = self._progress.top
        behind_us = self._progress.step(record)
        if self._is_late(behind_us):
            words = f"reached height {record.sequence}"
            self._late[record.node, 0] = (record.at_us, record.at_us - behind_us, words)
        if isinstance(record, Executed):
            self._patience.executed(record)
            time = self._times.executed(record)
            self._timeouts.executed(record.node, time)
            self._views.timeouts.executed(record, time, self._disturbed_us)
            if record.sequence > height:
                self._stall.progressed(record.at_us)
                self._learn(record)

    def _learn(self, record: Executed) -> None:
        """Another committee may be in office after this block."""
        if record.block is None or not record.block.system_receipts:
            return
        self._epochs.learn(record.block)
        committee = self._epochs.at(record.sequence + 1)
        if committee.epoch != self._steadiness.committee.epoch:
            self._judge(record.at_us)
            self._steadiness.committee_changed(record.at_us, committee)

    def _on_view_change(self, record: Reached) -> None:
        self._patience.view_change_started(record)
        self._stall.view_change_started(record)
        self._views.started(record, self._progress.heights[record.node])
        self._timeouts.view_left(record)

    def _on_result(self, record: Final | Refused) -> None:
        oldest = self._requests.oldest(record.node)
        if oldest is not None and oldest[0] == record.number:
            self._judge_client(record.at_us, record.node)
        submitted_us = self._requests.closed(record)
        self._repetition.closed(record.node, record.number)
        if submitted_us is not None and self._is_late(record.at_us - submitted_us):
            words = f"had the result of request {record.number}"
            self._late[record.node, record.number] = (record.at_us, submitted_us, words)

    def _is_late(self, took_us: int) -> bool:
        return self.context.within_us is not None and took_us > self.context.within_us

    @property
    def _disturbed_us(self) -> int:
        """When the last disturbance was."""
        return max(self._process_us, self._faults.last_us)

    # -- what is overdue ---------------------------------------------------------------

    def _judge(self, now_us: int) -> None:
        """What is overdue by now, before who is steady changes."""
        for client in self._requests.senders():
            self._judge_client(now_us, client)
        for node, height, since_us in self._progress.laggards():
            debt = self._debt(now_us, since_us, node)
            if debt is not None and (node, height) not in self._overdue:
                self._overdue[node, height] = len(self.findings)
                what = f"lags behind height {self._progress.top} and makes no step: {debt}"
                self.fail(debt.due_us, node, height, what, "laggard")

    def _judge_client(self, now_us: int, client: NodeId) -> None:
        oldest = self._requests.oldest(client)
        assert oldest is not None
        number, since_us = oldest
        debt = self._debt(now_us, since_us, client)
        if debt is None or (client, number) in self._overdue:
            return
        self._overdue[client, number] = len(self.findings)
        category, why = self._stall.kind()
        if self._progress.moved_us > since_us:
            category, why = "starvation", "others are served meanwhile"
        what = f"request {number} is overdue: {why}; {debt}"
        self.fail(debt.due_us, client, self._progress.top, what, category)

    def _debt(self, now_us: int, since_us: int, node: NodeId) -> _Debt | None:
        """What somebody is owed who waits since ``since_us``, if it is overdue by now."""
        if now_us - since_us <= self._patience.shortest_us:
            return None
        for quorum in self._steadiness.quorums():
            reached_us = self._steadiness.reached_since(node, quorum)
            if reached_us is None:
                continue
            begun_us = max(since_us, quorum.since_us, reached_us)
            bound_us = self._patience.bound_us(begun_us, quorum.leaders_outside)
            if now_us - begun_us > bound_us:
                return _Debt(begun_us, bound_us, quorum)
        return None

    # -- when a run may end ------------------------------------------------------------

    def is_waiting(self) -> bool:
        return self._requests.count > 0

    def is_decided(self, now_us: int) -> bool:
        """Something is overdue, or nothing moved for as long as the bound since the last fault."""
        self._judge(now_us)
        return bool(self._overdue) or self._stands_still(now_us)

    def _stands_still(self, now_us: int) -> bool:
        """Nobody is served for as long as the bound, and no validator gets on. (Empty blocks of a
        hostile leader may come for ever: they count for some time only.)"""
        served_us = max(self._requests.final_us, self._disturbed_us)
        moved_us = max(served_us, self._progress.moved_us)
        bound_us = min(self._final_bound_us(served_us), LONGEST_US)
        if self._stall.kind()[0] == "no-quorum":
            bound_us = self._patience.last_replies_us  # nothing will be ordered any more
        return now_us - moved_us > bound_us or now_us - served_us > 4 * bound_us

    def _final_bound_us(self, since_us: int) -> int:
        quorums = self._steadiness.quorums()
        leaders = quorums[-1].leaders_outside if quorums else self._steadiness.leaders_held()
        return self._patience.bound_us(since_us, leaders)

    # -- once it is over ---------------------------------------------------------------

    def at_end(self, end: RunEnd) -> None:
        self._judge(end.at_us)
        honest = (status for node, status in end.nodes.items() if node in self.context.honest)
        self._timeout_us = max((status.request_timeout_us for status in honest), default=0)
        self._explain(end)
        self._judge_promise()
        for finding in self._repetition.at_end(end):
            self._report(finding)
        if self._overdue or self._stands_still(end.at_us):
            self._judge_laggards(end)
            self._judge_rest(end)
        if not self._faults.active and self.context.lossless:
            healed_us = self._disturbed_us  # a fault that goes on may depose a primary at any time
            bound_us = self._final_bound_us(healed_us)
            for finding in self._views.at_end(end, healed_us, bound_us):
                self._report(finding)
        if not self.context.protocol.rounds:
            for finding in self._timeouts.at_end(end):
                self._report(finding)
        self.findings.sort(key=lambda finding: finding.at_us)

    def _report(self, finding: Finding) -> None:
        self.fail(finding.at_us, finding.node, finding.height, finding.what, finding.category)

    def _explain(self, end: RunEnd) -> None:
        """Has what is overdue and still open begin with what is awaited; who was served in the end
        waited for another leader."""
        requests = set(self._requests.all())
        behind = {(node, height) for node, height, _ in self._progress.laggards()}
        for (node, number), index in self._overdue.items():
            if index >= len(self.findings):
                return  # more than are kept
            finding = self.findings[index]
            if (node, number) in requests:
                cause = f"{self._stall.request(end, node, number)}. So"
            elif finding.category == "starvation" and not self.context.protocol.rounds:
                what = f"{finding.what}. {DEADLINE}"
                self.findings[index] = replace(finding, what=what)
                continue
            elif (node, number) in behind and end.nodes[node].waits_for:
                cause = f"waits for {end.nodes[node].waits_for}. So it"
            else:
                continue
            self.findings[index] = replace(finding, what=f"{cause} {finding.what}")

    def _judge_promise(self) -> None:
        """``within``: from the last heal, or from when it could begin if that was later."""
        within_us = self.context.within_us
        for (node, number), (done_us, could_us, what) in self._late.items():
            since_us = max(could_us, self._disturbed_us)
            if within_us is not None and done_us > since_us + within_us:
                words = f"{what} {seconds(done_us - since_us)} after {seconds(since_us)}"
                words += f"; the scenario wants {seconds(within_us)}"
                self.fail(done_us, node, 0, words, "late" if number else "laggard")

    def _judge_laggards(self, end: RunEnd) -> None:
        """Who could be level and isn't, though the bound may not apply to it."""
        for node, height, _ in self._progress.laggards():
            if (node, height) not in self._overdue and self._steadiness.is_reachable(node):
                what = f"lags behind height {self._progress.top} at the end"
                self.fail(end.at_us, node, height, f"{what}; faults that go on hold it", "laggard")

    def _judge_rest(self, end: RunEnd) -> None:
        """Reports requests that are still open when nothing moves any more."""
        rest = [each for each in self._requests.all() if each not in self._overdue]
        if not rest:
            return
        client, number = rest[0]
        category, why = self._stall.kind_for(client)
        moved_us = self._progress.moved_us
        starved = {
            f.node for f in self.findings if f.category == "starvation" and f.at_us < moved_us
        }
        if category == "deadlock" and starved.issuperset(node for node, _ in rest):
            category, why = "starvation", "all other clients were served"
        what = f"request {number}" if number else "a request that it couldn't send"
        more = f", nor are {len(rest) - 1} others" if len(rest) > 1 else ""
        more = more.replace("are 1 others", "is 1 other")
        cause = self._stall.request(end, client, number)
        what = f"{what} isn't final at the end{more}"
        if category in ("deadlock", "livelock"):
            what = f"{cause}. So {what}: {why}"
        else:
            what = f"{what}: {why}; {cause}"
        self.fail(end.at_us, client, self._progress.top, what, category)

    def empty(self) -> str:
        count = self._requests.count
        if count:
            requests = "1 request is" if count == 1 else f"{count} requests are"
            return f"{requests} open and not overdue yet"
        return "" if self._requests.finals else "no honest client submitted anything"

    def held(self) -> str:
        detail = f"{self._requests.finals} requests final"
        if self._disturbed_us:
            detail += f"; the last disturbance was at {seconds(self._disturbed_us)}"
        factor = self._timeout_us // max(1, self.context.parameters.request_timeout_us)
        if factor > 1:
            detail += (
                f"; time-outs are still up to {factor} times as long: the next leader that fails "
                f"costs up to {seconds(self._timeout_us)}"
            )
        return detail
