"""The table of requests: a row for each planned transaction, with its waiting time by cause.

The figures of finality and throughput are queries on this table. A *step* is one transaction of the
scenario's plan, and a *verb* is an action of several steps, such as ``pay`` or ``move`` (an
investor's change of custodian). A *ticket* numbers the requests that are handed to one client.

A wait is measured from the step's planned time, so that sending it late can't hide its delay
("coordinated omission"). Without a result, the wait lasts to the end of the run. A verb without a
planned time simply follows the previous verbs. The time that those normally take (``row.prompt``)
doesn't count as its wait. ``Spans`` is a set of time intervals.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from copy import copy
from functools import cached_property
from itertools import count
from operator import attrgetter
from typing import Final, Literal, NamedTuple

import msgspec

from chainsim.results.history.request_log import (
    Position,
    RequestLog,
    RequestRow,
    Ticket,
    waited_for,
)
from chainsim.results.history.run_history import History
from chainsim.results.tables.requests.machine_waits import MachineWaits
from chainsim.results.tables.requests.wait_starts import set_starts
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.service.periods import OUTAGE_STATES, Absence, Service
from chainsim.results.values.spans import NEVER_US, Spans
from consensus.types import Digest, NodeId
from nodes.ledger.values.receipts import Receipt
from scenarios.verbs.spec import Leftover, Seat
from scenarios.workload import Submission

Outcome = Literal["final", "open", "never-sent", "executed", "no-result", "held", "not-due"]
"""The state of a request at the end of the run.

- ``final``: Its client has the result.
- ``open``: It still waits for a result.
- ``never-sent``: It became due while the network served, and its client has been down since.
- ``executed``: It is in a block, but its client never recorded a result.
- ``no-result``: The client dropped or forgot it, and it is in no block.
- ``held``: Its planned time has passed, but it still waits for the result of an earlier step.
- ``not-due``: The run ended before its planned time.
"""


class Parts(NamedTuple):
    """The parts of a request's wait, in their order. The first four precede its sending."""

    held_us: int
    """The time spent waiting for earlier steps of the plan, or for an absent client."""
    client_down_us: int
    window_us: int
    """The time spent waiting because the client's request window was full."""
    client_cpu_us: int
    pool_us: int
    """The time from sending until the proposal of the batch that executed the request."""
    consensus_us: int
    reply_us: int


class Requests(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The requests of a run as they stood at ``end_us``."""

    rows: Sequence[RequestRow]
    """The requests that were due, in order of due time."""
    end_us: int
    history: History
    downtime: Mapping[NodeId, Spans] = {}
    """The downtime of each client that had any."""
    absences: Mapping[NodeId, Sequence[Absence]] = {}
    """The periods in which each client had no service for a reason of its own."""
    away: Mapping[NodeId, Spans] = {}
    """By node: the times of a client's ``absences``, or at which a validator was out or cut off."""
    service: Service = Service()
    planned: Sequence[RequestRow] = ()
    """The planned requests in the order of the plan, including those that were never due."""
    deferred: Mapping[int, NodeId] = {}
    """The steps that the plan skipped because their client was absent, each with that client."""
    absent: Mapping[int, NodeId] = {}
    """All steps whose client was absent, whether the plan skipped them or not."""
    stops: Mapping[int | None, str] = {}
    """Step -> error code, where a verb ended for a reason other than a refusal by the ledger."""
    stopped_us: Mapping[int | None, int] = {}
    """The time at which each verb in ``stops`` ended, by the same step."""
    seats: Mapping[int, Seat] = {}
    """The change that each verb made to the validator set, by the verb's last step."""
    leftovers: Mapping[object, tuple[Leftover, ...]] = {}
    """The holdings that a ``move`` left behind, by the first step of each customer's transfers."""
    candidates: frozenset[NodeId] = frozenset()
    """The nodes that the verb ``admit`` lets follow the chain, while their seat is undecided."""
    probes: frozenset[Digest] = frozenset()
    """The requests with which the central bank tested the network. They have no rows."""
    later: Mapping[Ticket, RequestRow] = {}
    """The requests that were open at the end. Unlike ``rows``, these keep being updated while the
    simulation runs on to let open requests finish."""
    window: int = 64
    """The number of requests that a client may have open at once."""
    copies: frozenset[Position] = frozenset()
    """The positions of the extra receipts of requests that were ordered more than once."""

    def is_copy(self, receipt: Receipt) -> bool:
        """Whether another receipt is the result of this receipt's request."""
        return (receipt.height, receipt.index) in self.copies

    def ended_us(self, row: RequestRow) -> int:
        """The time of a request's result or refusal, or else the end."""
        ended_us = row.refused_us if row.final_us is None else row.final_us
        return self.end_us if ended_us is None else ended_us

    def wait_us(self, row: RequestRow) -> int:
        """The time from a request's start until its result, its refusal or the end."""
        return self.ended_us(row) - row.start_us

    def client_down_us(self, row: RequestRow) -> int:
        """The part of a request's wait in which its client was down or paused."""
        return self.during(self.downtime.get(row.client), row)

    def uncounted_us(self, row: RequestRow) -> int:
        """The part of a request's wait that is not the network's fault, and so is left out of its
        time to finality.

        That is the time in which the network served, but the request's client was down, or the
        client of a step that it waited for. It doesn't cover time in which that client was also cut
        off from the network, since the request would have waited anyway.
        """
        down = self._machines.of(row) if self.downtime else ()
        if self.downtime and row.plan and row.plan.ordering == "day-end":
            # A repayment of credit at the day's end waits for all parties that are down.
            held = Spans.merged([(row.due_us, row.offered_us or self.end_us)])
            for spans in self._only_down.values():
                down = Spans.merged((*down, *(held & spans)))
        if row.prompt and down:
            down = Spans(down) & ~Spans(row.prompt)
        return sum(self._serving.within(*span) for span in down)

    def outage_us(self, row: RequestRow) -> int:
        """The part of a request's wait in which the network gave no service."""
        return self.during(self.outages, row)

    def in_outages(self) -> int:
        """The number of requests that waited while the network gave no service."""
        return sum(self.outage_us(row) > 0 for row in self.rows) if self.outages else 0

    def finality_us(self, row: RequestRow) -> int | None:
        """A request's time to finality (so far, if open); None if the statistics exclude it."""
        outcome = self.outcome(row)
        if outcome not in ("final", "open", "held") or self._is_untimed(row):
            return None
        if outcome == "held" and (
            row.step in self._behind_refusals or self._is_stranded(row, self._machines.of(row))
        ):
            return None
        return self.wait_us(row) - self.uncounted_us(row)

    def outcome(self, row: RequestRow) -> Outcome:
        if row.final_us is not None:
            return "final"
        if not row.open:
            return "executed" if row.code else "no-result"
        if row.ticket >= _NOT_DUE:
            return "not-due"
        if row.sent_us is None and self._is_stranded(row, self._only_down.get(row.client, _NONE)):
            return "never-sent"
        return "open" if row.offered_us is not None else "held"

    @cached_property
    def open(self) -> list[RequestRow]:
        """The requests that were due and still await a result."""
        return [row for row in self.rows if row.open]

    @cached_property
    def _has_business(self) -> bool:
        return not all(row.is_daily for row in self.rows)

    def _is_untimed(self, row: RequestRow) -> bool:
        """Whether the statistics of finality leave a request out. Daily transactions mostly meet an
        idle network, so the quiet days of a long run would hide how long its business took. A run
        without other transactions has only them to measure."""
        return row.is_daily and self._has_business

    @cached_property
    def business(self) -> list[RequestRow]:
        """The ``rows`` that the statistics of finality describe."""
        return [row for row in self.rows if not self._is_untimed(row)]

    @cached_property
    def under_way(self) -> Spans:
        """The times at which some request had been sent, and had no result yet."""
        sent = ((row.sent_us, self.ended_us(row)) for row in self.rows if row.sent_us is not None)
        return Spans.merged(sent)

    @cached_property
    def awaited(self) -> Spans:
        """The times at which some request was due and had no result, even if it was not sent."""
        waits = [(row.due_us, self.ended_us(row)) for row in self.rows]
        # A step that the plan skips for an absent client is wanted only at its planned time.
        skipped_us = (row.due_us for row in self.planned if row.step in self.absent)
        return Spans.merged((*waits, *((at_us, at_us + 1) for at_us in skipped_us)))

    @cached_property
    def finalities_us(self) -> list[int]:
        """The sorted times to finality of the final requests in ``business``."""
        final = (row for row in self.business if row.final_us is not None)
        if not self.downtime:
            return sorted(map(self.wait_us, final))
        return sorted(self.wait_us(row) - self.uncounted_us(row) for row in final)

    def later_us(self, row: RequestRow) -> int:
        """The time from the run's end to an open request's result; ``NEVER_US`` without one."""
        final_us = self.later.get((row.client, row.ticket), row).final_us
        return NEVER_US if final_us is None else final_us - self.end_us

    def on_chain(self) -> Requests:
        """A copy without the results that clients got from other branches of a fork."""

        def adjusted(row: RequestRow) -> RequestRow:
            batch = row.batch if row.position else None
            return msgspec.structs.replace(row, code=row.chain_code, batch=batch)

        return msgspec.structs.replace(
            self,
            rows=[adjusted(row) for row in self.rows],
            planned=[adjusted(row) for row in self.planned],
            later={ticket: adjusted(row) for ticket, row in self.later.items()},
        )

    def by_client(self) -> dict[NodeId, list[RequestRow]]:
        """The requests of each client, in the order in which they are handed to that client."""
        rows_by_client = defaultdict(list)
        for row in self.rows:
            rows_by_client[row.client].append(row)
        for client_rows in rows_by_client.values():
            client_rows.sort(key=attrgetter("ticket"))
        return rows_by_client

    def parts(self, own: Sequence[RequestRow]) -> Iterator[tuple[RequestRow, Parts]]:
        """Split the waiting time of each of one client's requests (``own``) into its causes."""
        queued = [row for row in own if row.sent_us is not None or row.open]
        down = self.downtime.get(own[0].client) or _NONE
        number, first, window_free_us = 0, 0, 0
        for row in own:
            if row.sent_us is not None or row.open:
                number = row.number or number + 1
            # A client may send request n only once the requests up to n - ``window`` have ended.
            while first < len(queued) and 0 < queued[first].number <= number - self.window:
                earlier = queued[first]
                window_free_us = max(
                    window_free_us, earlier.final_us or earlier.refused_us or NEVER_US
                )
                first += 1
            end_us = self.ended_us(row)
            due_us = end_us if row.offered_us is None else row.offered_us
            sent_us = proposed_us = executed_us = end_us
            if row.sent_us is not None:
                sent_us = row.sent_us
            if row.batch is not None:
                executed_us = min(max(sent_us, row.batch.executed_us or 0), end_us)
                proposed_us = min(max(sent_us, row.batch.proposed_us or 0), executed_us)
            full_us = max(due_us, min(sent_us, window_free_us))
            down_us = down.within(due_us, sent_us)
            window_us = full_us - due_us - down.within(due_us, full_us)
            sending = down_us, window_us, sent_us - due_us - down_us - window_us
            ordering = proposed_us - sent_us, executed_us - proposed_us, end_us - executed_us
            yield row, Parts(due_us - row.start_us, *sending, *ordering)

    def during(self, spans: Spans | None, row: RequestRow) -> int:
        """The part of a request's wait that lies in ``spans``."""
        if not spans:
            return 0
        prompt_us = sum(spans.within(*span) for span in row.prompt)
        return spans.within(row.due_us, self.ended_us(row)) - prompt_us

    def _is_stranded(self, row: RequestRow, down: Spans) -> bool:
        """Whether a request only ever waited for a client that was down: it became due while the
        network served, and its whole wait lies in ``down``."""
        is_covered = row.due_us in down and self.during(down, row) == self.wait_us(row)
        return is_covered and row.due_us in self._serving

    @cached_property
    def _behind_refusals(self) -> set[int | None]:
        """The steps that are held, directly or through others, for one that the ledger refused.
        That step waits for its party's cash or a similar remedy, and not for the network."""
        refused = {row.step for row in self.planned if row.final_us and row.code.startswith("E_")}
        held: set[int | None] = set()
        for row in self.planned:  # A step waits only for steps that come earlier in the plan.
            if self.outcome(row) == "held" and (
                row.waited_for in refused or row.waited_for in held
            ):
                held.add(row.step)
        return held

    @cached_property
    def _only_down(self) -> dict[NodeId, Spans]:
        """The downtime of each client, less the time in which it was also cut off."""
        cut_off = self.service.down_and_cut_off or {}
        return {node: down & ~Spans(cut_off.get(node, ())) for node, down in self.downtime.items()}

    @cached_property
    def _machines(self) -> MachineWaits:
        return MachineWaits(self.planned or self.rows, self._only_down, self.absent, self.end_us)

    @cached_property
    def _serving(self) -> Spans:
        return self.service.of_network.spans("serving")

    @cached_property
    def outages(self) -> Spans:
        return self.service.spans(*OUTAGE_STATES)

    @cached_property
    def outages_by_faults(self) -> Spans:
        """The outages that no load can have caused. An overload also stops the service, since it
        makes leaders miss their time-outs. A network that never served was not overloaded."""
        if all(row.final_us is None for row in self.rows):
            return self.outages
        by_faults = (outage for outage in self.service.outages() if outage.is_due_to_faults)
        return Spans.merged((outage.from_us, outage.until_us) for outage in by_faults)

    @cached_property
    def queueing(self) -> Spans:
        """The times at which some request took longer than it would have without a queue.

        The run's fastest request shows the time that agreement takes. Even on an idle network, a
        request may wait for the block that is under way, and then for its own.
        """
        waits = [(row.offered_us, row) for row in self.rows if row.offered_us is not None]
        fastest_us = min((row.final_us - at_us for at_us, row in waits if row.final_us), default=0)
        queued = []
        for offered_us, row in waits:
            settings, ended_us = self.history.settings.at(offered_us), self.ended_us(row)
            # Under a heavy overload even the fastest request is slow, so cap its share.
            agreement_us = min(2 * fastest_us, settings.request_timeout_us)
            if ended_us - offered_us > 2 * settings.block_interval_us + agreement_us:
                queued.append((offered_us, ended_us))
        return Spans.merged(queued)


_NONE: Final = Spans()
_UNISSUED: Final = 1 << 60
"""A step that was never handed to its client has no ticket. It gets its position in the plan plus
this offset if it is due but held, or plus ``_NOT_DUE`` if it never became due."""
_NOT_DUE: Final = 1 << 61


def read_requests(
    log: RequestLog,
    end_us: int,
    service: Service,
    plan: Iterable[tuple[Submission, NodeId]] = (),
    window: int = 64,
    positions: Iterable[int] | None = None,
    normal_wait: NormalWait | None = None,
) -> Requests:
    """Build the table of requests at ``end_us`` from the request log and the ``plan``, a list of
    (planned transaction, client). If ``plan`` is only a part of the whole, ``positions`` gives each
    step's index. A step that takes at most ``normal_wait`` counts as not delayed."""
    later = {ticket: row for ticket, row in log.rows.items() if row.open}
    rows = log.rows | {ticket: copy(row) for ticket, row in later.items()} if later else log.rows
    held = {
        n: RequestRow(hold.node, _UNISSUED + n, hold.at_us, step=n, waited_for=waited_for(hold))
        for n, hold in log.held.items()
    }
    planned, due = [], [*rows.values(), *held.values()]
    for index, (submission, client) in zip(positions or count(), plan, strict=False):
        row = rows[log.steps[index]] if index in log.steps else held.get(index)
        if row is None:
            row = RequestRow(client, _NOT_DUE + index, submission.at_us, step=index)
            if dropped := log.dropped.get(index):  # The step was given up without being sent.
                row.refused_us, row.reason = dropped.at_us, dropped.code
        row.plan, row.type = submission, row.type or submission.type
        planned.append(row)
    if planned:
        for row in due:
            if row.is_superseded and row.step is not None:
                row.plan = rows[log.steps[row.step]].plan
    due.sort(key=attrgetter("due_us"))
    set_starts(
        planned, due, log.seated_us, service.spans(*OUTAGE_STATES), normal_wait or NormalWait()
    )
    clients = dict.fromkeys((*log.tickets, *(row.client for row in held.values())))
    downtime = {client: log.history.downtime(client) for client in clients}
    return Requests(
        rows=due,
        end_us=end_us,
        history=log.history,
        downtime={client: spans for client, spans in downtime.items() if spans},
        service=service,
        planned=planned,
        deferred=dict(log.deferred),
        absent=dict(log.absent),
        stops=log.stops(),
        stopped_us={n: drop.at_us for n, drop in log.dropped.items() if drop.is_cause},
        seats=dict(log.seats),
        leftovers={lane.step: lane.leftovers for lane in log.lanes},
        candidates=frozenset(log.candidates),
        probes=frozenset(row.digest for row in log.probes if row.digest),
        later=later,
        window=window,
        copies=frozenset(log.copies),
    )
