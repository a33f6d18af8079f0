"""Runs a scenario's payments and trades on one ledger, without nodes, consensus, hashes or checks.

A stress test uses this to *screen* an outage: to estimate its cost quickly. The *plan* lists the
transactions (*steps*) with their times. As in a full run, the *dispatcher* sends them, and holds
back a step that must wait for earlier ones. Two values stand in for the network: a ``Pace`` says
how long messages and blocks take, and an ``OutageSchedule`` says when clients can't be served.

A sent request waits until it could have reached a block, then enters the pool, and is executed with
the next block. Its result returns to the dispatcher as an event. The subclass ``FastMarket`` adds a
fast path for simple payments.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from heapq import heappop, heappush
from itertools import chain, count
from sys import maxsize
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.checks.money.audit import Audit
from chainsim.checks.suite import CheckSuite
from chainsim.results.figures.harm.turns import Hold, Turns
from chainsim.results.history.request_log import RequestLog, RequestRow
from chainsim.results.history.run_history import History
from chainsim.results.tables.requests.table import Requests, read_requests
from chainsim.results.tables.settlements.liquidity import Peaks
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementLog, SettlementTable
from chainsim.results.values.service.periods import Period, Service
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.runs.assembly.dispatching import new_dispatcher, new_steps
from chainsim.runs.bare_chain import BareChain
from chainsim.runs.build import Simulation
from chainsim.simulation.dispatch.driver import drive
from chainsim.simulation.dispatch.interface import Alarm, Appended, Due, Event, GiveUp, Note, Submit
from chainsim.simulation.dispatch.verb_run import VerbRun
from chainsim.studies.stress.screening.schedule import OutageSchedule, Pace
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from consensus.messages import Batch, Request
from consensus.types import NodeId
from nodes.block import Block
from nodes.ledger.execution import Ledger
from nodes.mempool import Mempool


class Waiting(NamedTuple):
    """A request on its way to the pool, ordered by the first time at which it can be executed."""

    ready_us: int
    order: int
    """A serial number, which breaks ties in the heap."""
    request: Request


class Market:
    """A small event loop for the business of one run. It starts at time 0, without faults.

    The dispatcher acts through the methods ``set_alarm``, ``withhold``, ``report``, ``note`` and
    ``submit``, which make up its ``Outlet`` protocol.
    """

    def __init__(self, setup: Simulation, pace: Pace) -> None:
        """``setup`` is a full simulation without faults. It only supplies the plan, keys and
        settings, and is never run."""
        context, scenario = setup.context, setup.scenario
        self._setup: Final = setup
        self._pace, self._schedule = pace, OutageSchedule()
        self.ledger: Final = Ledger(
            setup.genesis, None, setup.verifier, context.protocol, has_roots=False
        )
        self._chain: Final = BareChain(self.ledger, setup.keys)
        self._dispatcher: Final = new_dispatcher(setup, context, has_nodes=False)
        self._steps: Final = list(new_steps(setup))
        self._logged = self._steps
        """The steps that ``requests`` lists. ``FastMarket`` removes its payments from them."""
        self._times_us: Final = [*(step.at_us for step in setup.plan), NEVER_US]
        self._recorder: Final = Recorder()
        self._log: Final = RequestLog(History(context.committee, context.protocol, context.honest))
        self._log.listen(self._recorder)
        suite, normal_wait = CheckSuite(context, ()), setup.measurement.service.normal_wait
        self.audit: Final = Audit(context, setup.genesis, (), trusts_queue=True)
        suite.audit = self.audit
        self.settlements: Final = SettlementLog(
            scenario, suite, setup.plan, self._log.planned_us, normal_wait
        )
        self._is_periodic: Final = setup.world.settings.has_frequent_empty_blocks
        """Whether the protocol makes blocks at a fixed rhythm, even without requests."""
        self._block_room: Final = context.block_room(context.parameters)
        self._replaced_us = 0
        """When a dead leader is replaced; 0 until a request has started the replacement."""
        self._holds: Final[list[Hold]] = []
        """The periods for which the dispatcher held steps back."""
        self._order: Final = count()
        self._events: Final[list[tuple[int, int, Event | Pace]]] = []
        """A heap of (time, serial number, event)."""
        self._waiting: Final[list[Waiting]] = []
        self._pool: Final = Mempool(per_client_limit=maxsize, total_limit=maxsize)
        """The mempool, which serves the clients in rotation. It is unlimited, because a client
        would only resend a request that a full mempool had dropped."""
        self._clients: Final = {party: client for client, party in setup.clients.items()}
        self._numbers: Final = Counter[NodeId]()
        """The number of each client's latest request."""
        self._due = 0
        """The number of steps that have become due, which is also the index of the next."""
        self._unanswered = 0
        """The number of requests that were sent and have no result yet."""
        self._block_us = 0
        """The time of the last block."""
        self.now_us = 0

    @property
    def is_quiet(self) -> bool:
        """Whether every step that is due has its result."""
        return not (self._unanswered or self._dispatcher.held)

    def disturb(self, schedule: OutageSchedule) -> None:
        """Apply the outages in ``schedule`` from now on. None may have begun already."""
        self._schedule = schedule
        self._holds.clear()
        for change in schedule.changes:
            self._post(change)

    def run(self, until_us: int = NEVER_US) -> None:
        """Carry out all that happens before ``until_us``, and within the scenario's duration."""
        events = self._events
        until_us = min(until_us, self._setup.scenario.duration + 1)
        while True:
            event_us = events[0][0] if events else NEVER_US
            step_us = self._times_us[self._due]
            block_us = self._next_block_us() if self._waiting or self._pool else NEVER_US
            if (now_us := min(event_us, step_us, block_us)) >= until_us:
                return
            self.now_us = now_us
            if now_us == event_us:
                self._on_event(heappop(events)[2])
            elif now_us == step_us:
                self._on_due(min(event_us, until_us))
            else:
                self._execute_block()

    def restart_peaks(self) -> Peaks:
        """Return a mapping that will hold each party's largest net debit (paid minus received on a
        day) from now until the next call."""
        peaks = self.settlements.liquidity.peaks = {}
        return peaks

    @property
    def _is_idle(self) -> bool:
        """Whether every step of the plan has its result."""
        return self.is_quiet and self._due == len(self._steps)

    def requests(self) -> Requests:
        """The table of all requests and their results, as if the run ended in its present state."""
        duration_us = self._setup.scenario.duration
        return read_requests(
            self._log,
            self.now_us if self._is_idle else duration_us,
            Service((Period("unknown", 0, duration_us),)),
            ((step.plan, step.client) for step in self._logged),
            positions=(step.index for step in self._logged),
            normal_wait=self.settlements.normal_wait,
        )

    def tables(
        self,
        wanted: Callable[[Movement], bool] | None = None,
        more_steps: Sequence[RequestRow] = (),
        more_rows: Sequence[Movement] = (),
    ) -> tuple[Requests, SettlementTable]:
        """Return the tables of requests and of settlements, as if the run ended now.

        ``wanted`` filters the settlements. ``more_steps`` and ``more_rows`` are extra rows for the
        two tables, for payments that took the fast path and so were not logged.
        """
        requests = self.requests()
        planned = [*requests.planned, *more_steps]
        requests = replace(requests, away=self._schedule.away, planned=planned)
        ended = list(chain(*self.settlements.ended, more_rows))
        return requests, self.settlements.read(
            requests, is_idle=self._is_idle, wanted=wanted, ended=ended
        )

    def turns(self) -> Turns:
        """Return the periods in which the dispatcher held steps back only because an earlier step's
        sender was unavailable. Real parties wouldn't wait so, so these delays count as no harm."""
        schedule = self._schedule
        halts = schedule.halts
        # The time that it took to replace a dead leader counts as a halt.
        if self._replaced_us and schedule.dead_leader:
            replacement = self._replaced_us - schedule.dead_leader.failover_us, self._replaced_us
            halts |= Spans([replacement])
        away = {node: spans for node, spans in schedule.away.items() if node in self._setup.clients}
        patience_us = self._setup.world.settings.patience_us
        return Turns(self._holds, away, halts, patience_us, self._setup.measurement.service.late_us)

    def set_alarm(self, alarm: Alarm) -> None:
        self._post(alarm)

    def give_up(self, _order: GiveUp, _now_us: int, _event_id: int) -> None:
        """Do nothing. Here the ledger executes every request, and refuses a replaced key."""

    def withhold(self, _client: NodeId, _now_us: int) -> None:
        """Do nothing. A full run would count the step as affected by the client's fault."""

    def report(self, _run: VerbRun) -> None:
        """Do nothing. A full run would check the outcome of a multi-transaction action here."""

    def note(self, record: Note) -> None:
        self._note_hold(record)
        self._recorder.detail(record)

    def _note_hold(self, record: Note) -> None:
        if isinstance(record, records.Offered) and record.planned_us is not UNSET:
            self._holds.append(Hold(record.node, record.planned_us, record.at_us))

    def submit(self, order: Submit, now_us: int, _event_id: int) -> None:
        """Send a client's request, which will reach the pool when the network could serve it."""
        client = order.client
        number = self._numbers[client] = self._numbers[client] + 1
        request = self._request(order, number)
        ready_us = self._ready_us(client, now_us)
        heappush(self._waiting, Waiting(ready_us, next(self._order), request))
        self._unanswered += 1
        sent = records.Submitted(now_us, client, number, request.digest)
        if isinstance(request, Request):  # ``FastMarket`` passes stand-ins, which aren't logged
            self._recorder.detail(sent)
        drive(self._dispatcher, self, sent)

    def _on_due(self, _until_us: int) -> None:
        """Give the next step to the dispatcher. ``_until_us``, the time of the next event, is for
        ``FastMarket``, which handles many steps at once."""
        self._due += 1
        drive(self._dispatcher, self, Due(self.now_us, self._steps[self._due - 1]))

    def _request(self, order: Submit, number: int) -> Request:
        party = self._setup.clients[order.client]
        return self._chain.request(party, number, order.operation, order.cosigners)

    def _ready_us(self, client: NodeId, now_us: int) -> int:
        """The first time at which a request that is sent now can be executed."""
        ready_us = now_us + self._pace.links_us[client] + self._pace.agreement_us
        return max(
            ready_us, self._schedule.served_from(client, now_us), self._led_from_us(client, now_us)
        )

    def _led_from_us(self, client: NodeId, now_us: int) -> int:
        """The time from which there is a leader. The first request that reaches the validators
        while the leader is dead starts its replacement."""
        dead = self._schedule.dead_leader
        if dead and not self._replaced_us and dead.from_us <= now_us < dead.until_us:
            replaced_us = min(now_us + dead.failover_us, dead.until_us)
            if now_us not in self._schedule.away.get(client, ()):
                self._replaced_us = replaced_us
        return self._replaced_us

    def _post(self, event: Event | Pace) -> None:
        heappush(self._events, (event.at_us, next(self._order), event))

    def _on_event(self, event: Event | Pace) -> None:
        if isinstance(event, Pace):
            self._pace = event
            return
        if isinstance(event, records.Final):
            self._unanswered -= 1
            self._recorder.detail(event)
        drive(self._dispatcher, self, event)

    def _next_block_us(self) -> int:
        return self._block_from_us(0 if self._pool else self._waiting[0].ready_us)

    def _block_from_us(self, ready_us: int) -> int:
        """The time of the first block that can take a request which is ready at ``ready_us``."""
        interval_us = self._pace.interval_us
        at_us = max(ready_us, self._block_us + interval_us, self.now_us)
        # A protocol with a fixed rhythm makes its block at the next whole number of intervals.
        return at_us + (self._block_us - at_us) % interval_us if self._is_periodic else at_us

    def _execute_block(self) -> None:
        now_us = self._block_us = self.now_us
        while self._waiting and self._waiting[0].ready_us <= now_us:
            self._pool.add(heappop(self._waiting).request)
        requests = self._pool.select(self._block_room)
        self._pool.remove(requests)
        self._execute(requests)

    def _execute(self, requests: tuple[Request, ...]) -> None:
        """Execute a block's requests. ``FastMarket`` overrides this to bypass the ledger."""
        self._append(requests)

    def _append(self, requests: tuple[Request, ...]) -> Block:
        """Let the ledger execute a block, and tell the logs, the audit, clients and dispatcher."""
        now_us = self.now_us
        batch = Batch(now_us - self._pace.agreement_us, requests)
        record, results = self._chain.execute(batch, now_us)
        assert record.block is not None
        self._recorder.detail(record)
        self.audit.on_block(record, record.block)
        for receipt, result in zip(record.block.receipts, results, strict=True):
            self._reply(receipt.client, receipt.number, receipt.code, result or b"")
        is_full = len(requests) == self._block_room
        drive(self._dispatcher, self, Appended(now_us, record.block, is_full))
        return record.block

    def _reply(self, party: str, number: int, code: str, result: bytes) -> None:
        client = self._clients[party]
        final_us = self.now_us + self._pace.links_us[client]
        self._post(records.Final(final_us, client, number, code, 0, result))
