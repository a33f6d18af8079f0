"""``chainsim collect``: merges the traces of several machines, and runs the checks on them.

A *trace* (or journal) is a node's log of events, and a ``History`` reads one. The merged records
are fed to the same checks and measurements as a simulation's, which are called the *judge* here.
A *party* is an institution that sends transactions through its own client.

Records are merged by their machines' clocks, which differ. For checks that compare times across
machines, causes are moved earlier and results later by the maximum clock error.

Real traces are imperfect: clocks differ, files are not synced, and folders are restored from
backups. None of that may be reported as a violation, so whatever the traces can't show is *not
judged*, or unknown. ``history`` reads damaged files, ``survey`` finds missing and outdated traces,
and ``waits`` the unrecorded outages.

- Clocks differ: checks ignore the order of events on different machines within ``--clock-error``.
  If the traces prove a larger difference, the command fails and suggests a value.
- A power cut took the end of a trace: the lost blocks come from ``archive/`` and ``data/``. Checks
  that need every record are not judged.
- A validator's trace is missing or incomplete: that validator is not judged. Whenever there is no
  quorum without it, it is unknown whether the network could serve requests.
- A party's trace lacks requests: the safety checks skip its results. A request's number is a
  reading of the client's clock, so it tells when a request in the chain was sent.
- A party's trace lacks a result: the request has the outcome ``executed`` and its receipt's code.
  Its payment is dated by its block.
- No trace shows the links: ``participation`` and ``no-needless-view-change`` are not judged.

A party's client runs only during a call of ``submit``, so the time between calls is no outage. A
node whose connections the others reject counts as cut off (``admissions``). If the ledger's dates
lie in the past, a payment is late only once the ledger opens the next business day, whatever the
real date.
"""

import heapq
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim.chain.source import Damage
from chainsim.chain.walk import Walk
from chainsim.checks.base import CheckResult
from chainsim.checks.context import NodeStatus, RunEnd
from chainsim.checks.results import outcome_of
from chainsim.checks.suite import CheckSuite
from chainsim.processes.deployed.admissions import Admissions
from chainsim.processes.deployed.diagnosis import checked_records
from chainsim.processes.deployed.folder import (
    Folder,
    Unusable,
    is_folder,
    later_release_hint,
    require_same_network,
)
from chainsim.processes.deployed.history import SILENT_US, History
from chainsim.processes.deployed.intents import INTENTS, Intents
from chainsim.processes.deployed.routine import first_real_day
from chainsim.processes.deployed.stored_chain import StoredChain
from chainsim.processes.deployed.survey import Survey
from chainsim.processes.deployed.waits import Waits
from chainsim.processes.journal import Traffic
from chainsim.results.measurement import Reading
from chainsim.results.values.money.clock import RealCalendar
from chainsim.results.values.summary import Ending
from chainsim.runs.build import Simulation
from chainsim.runs.folder_writing.recorded import Played
from chainsim.runs.follow_ups.needs import for_scenario
from chainsim.simulation.world import World
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Installed, NodeChanged, Record, Signed, Submitted
from consensus.types import NodeId
from nodes.block import Block
from scenarios.schema import Scenario
from scenarios.values.client_ids import client_id
from scenarios.values.units import CLOCK_DAY_US

ORDERED: Final = ("validity", "chain-integrity", "true-votes", "durability", "client-history")
"""The checks that compare the times of different machines. They get a second copy of the records,
reordered to allow for clock skew."""
UNKNOWN: Final = ("participation", "no-needless-view-change")
"""The checks that need to know all faults, and so can't be judged on a deployment."""
NEED_ALL_RECORDS: Final = (*ORDERED, "liveness")
"""The checks that can't be judged if trace records were lost."""
OPEN: Final = (
    "the traces end while a request has no result, though it isn't overdue yet: "
    "let chainsim submit wait for it or abandon it, and collect again"
)
"""The detail of the liveness check if a client gave up on a request."""


class _DeployedWorld(World):
    KIND = "processes"


class _Judge(Simulation):
    """A simulation that never runs, and only lends its checks and measurements to the traces."""

    FOLLOWS_PLAN = False

    def __init__(self, collection: Collection, recorder: Recorder) -> None:
        self._collection: Final = collection
        absent, genesis = frozenset(collection.absent), collection.folder.spec.genesis
        super().__init__(
            collection.scenario, recorder, absent, world=_DeployedWorld, genesis=genesis
        )

    def honest_clients(self) -> Mapping[NodeId, str]:
        return {client.node: client.folder.id for client in self._collection.clients}

    def is_idle_change(self, record: Record) -> bool:
        """Whether the record starts or stops a client that has no open request, which is no
        fault."""
        return (
            isinstance(record, NodeChanged)
            and record.node in self.context.clients
            and record.node not in self.suite.cluster.requests.sent
            and not self.measurement.history.stopped(record.node)
        )


class Collection:
    """The traces of a deployment, validated for checking. Raises ``Unusable`` and ``OSError``."""

    def __init__(self, paths: Sequence[Path], error_us: int) -> None:
        """``paths`` are node folders or their parents. ``error_us`` is the maximum skew between the
        clocks of any two machines."""
        folders = _load_folders(paths)
        self.folder: Final = max(folders, key=lambda folder: folder.has_whole_genesis)
        ledger_nodes = self.folder.spec.directory
        stored = {
            folder.id: _stored_blocks(folder) for folder in folders if folder.id in ledger_nodes
        }
        # Nodes may still be running. Read the clients first, so that every result which they have
        # is also in the validators' traces.
        clients = [History(folder, client_id(folder.id, ledger_nodes)) for folder in folders]
        validators = [
            History(folder, id_) for id_ in ledger_nodes for folder in folders if folder.id == id_
        ]
        complete = [history for history in validators if history.is_complete]
        survey = _survey(clients, complete, self.folder)
        self.cut: Final = _restore_traces(complete, survey, stored)
        """Validators whose traces lost blocks, as in a power cut, which the archives supply."""
        if self.cut:
            survey = _survey(clients, complete, self.folder)
        self.clients: Final = [history for history in clients if history.node in survey.first_us]
        self.validators: Final = [
            history for history in validators if history.node in survey.first_us
        ]
        if not self.validators:
            raise Unusable(
                "no folder has a complete validator trace; start a validator with chainsim node"
            )
        survey.check()
        if not self.cut:
            survey.check_clocks(error_us)
        self.absent: Final = [id_ for id_ in ledger_nodes if id_ not in survey.first_us]
        """Validators without a complete trace; they are not judged."""
        self.unknown: Final = survey.unknown
        """Clients whose traces lack requests. The checks in ``ORDERED`` don't judge them."""
        self._unrecorded: Final = {id_: survey.unrecorded_requests(id_) for id_ in self.unknown}
        """Client -> its requests that are in the chain, but not in its trace."""
        for client in self.clients:
            # Mark the requests that have ended, although the trace has no result for them.
            client.close_settled(
                survey.requests[client.node], self._unrecorded.get(client.node, ())
            )
        self._gave_up: Final = any(
            client.gave_up(survey.requests[client.node]) for client in self.clients
        )
        self.cut_clients: Final = [
            client.node for client in clients if _has_lost_records(client, survey)
        ]
        """Clients whose journals lost requests or results."""
        given = {client.node for client in clients}
        self.uncollected: Final = [id_ for id_ in self.unknown if id_ not in given]
        """Clients that have requests in the chain, but whose folders the user didn't pass."""
        incomplete = survey.incomplete.union(self.cut)
        self._incomplete: Final = {
            history.node: history for history in self.validators if history.node in incomplete
        }
        """Validators whose traces break off, although they may have kept running."""
        is_minority = len(dict(survey.replaced)) < self.folder.spec.genesis.committee.quorum
        self._replaced: Final = survey.replaced if is_minority else ()
        """(node, height) of each block that a node executed and later replaced by another. Empty if
        a quorum of nodes did so."""
        self._error_us: Final = error_us
        self._last_us: Final = {
            history.node: history.last_us for history in (*self.validators, *self.clients)
        }
        self._origin_us: Final = min(survey.first_us.values())
        self._end_us: Final = max(self._last_us.values())
        calendar = replace(self.folder.scenario.calendar, day=CLOCK_DAY_US)
        self.scenario: Final = replace(self.folder.scenario, calendar=calendar)
        """The deployed scenario in real time; its ``calendar.day`` applies only to simulations."""
        self.real_calendar: RealCalendar | None = None
        """After ``play``: the real dates that decided which payments were late; None if the
        ledger's business days did."""

    def play(self, scenario: Scenario, new_recorder: Callable[[], Recorder]) -> Played:
        """Runs the checks on the nodes' merged trace and returns the run, timed from its start."""
        judge = _Judge(self, new_recorder())
        judge.measurement.service.untraced.update(self.absent)
        origin_us = self.folder.began_us + self._origin_us
        judge.measurement.settlements.calendar = RealCalendar(
            origin_us, first_real_day(self.folder)
        )
        # Block times count from the deployment, but records from the start of the traces, which is
        # ``_origin_us`` later. The checks would take that for clock drift. They tolerate twice
        # ``drift_us``, so adding half of it is enough.
        drift_us = judge.parameters.clock_drift_us + self._error_us + max(0, self._origin_us) // 2
        context = replace(
            judge.context,
            parameters=replace(judge.parameters, clock_drift_us=drift_us),
            clients={
                client.node: client.folder.id
                for client in self.clients
                if client.node not in self.unknown
            },
        )
        # One pass feeds the judge in the order of time, and the checks in `ORDERED` in the order
        # that allows for clock skew.
        ordered, lenient = CheckSuite(context, ORDERED), Recorder()
        ordered.listen(lenient)
        admissions = Admissions(self.folder.spec.genesis.committee, self.validators)
        waits = Waits(judge.context, self.folder.spec.directory, self._unrecorded, self._origin_us)
        for record in _lenient(self._feed_checks(judge, admissions, waits), self._error_us + 1):
            lenient.take(record)
        # If the chain has forked, both sets of checks follow its longest branch.
        judge.measurement.choose_branch()
        ordered.restart(judge.suite.chain.branch)
        last = self._final_state(judge, admissions)
        service = judge.measurement.service
        service.inferred.extend(waits.periods(service, judge.measurement.history, last.at_us))
        # These results replace the judge's own results for the checks of the same names.
        why = "the state of the links between the machines is unknown"
        overrides = [
            *ordered.finish(last.end),
            *(CheckResult(name, "liveness", True, why, judged=False) for name in UNKNOWN),
        ]
        if self.cut:
            why = f"the traces of {', '.join(self.cut)} have lost records"
            overrides = [
                replace(check, ok=True, detail=why, findings=(), judged=False)
                if check.name in NEED_ALL_RECORDS
                else check
                for check in (*overrides, CheckResult("liveness", "liveness", True, why))
            ]
        elif self._gave_up and judge.suite.is_waiting() and not judge.suite.is_decided(last.at_us):
            overrides.append(CheckResult("liveness", "liveness", False, OPEN))
        for violation in () if self.cut else ordered.violations():
            judge.recorder.note(violation)
        ended: Ending = "duration" if judge.suite.is_waiting() else "settled"
        judge.needs = for_scenario(scenario) - {"baseline"}  # A deployment can't be run again.
        result = judge.judge(ended, last, last, instead=overrides)
        self.real_calendar = judge.measurement.settlements.real_calendar()
        return Played(scenario, judge, result)

    def _feed_checks(self, judge: _Judge, admissions: Admissions, waits: Waits) -> Iterator[Record]:
        """Yields the merged records, and passes them to ``judge`` and ``waits``. Stops that are no
        outages are kept from the judge: the final shutdowns, and those of idle clients."""
        for client in self.clients:
            judge.recorder.take(NodeChanged(0, client.node, "up"))
        for traced in _merged((*self.validators, *self.clients), self._replaced):
            record = replace(traced, at_us=traced.at_us - self._origin_us)
            is_last = _is_down(record) and traced.at_us >= self._last_us[record.node]
            waits.take(record)
            if _is_down(record):
                waits.leave(record.node, judge.suite.cluster.requests.sent.get(record.node, ()))
            # A last "down" near the end only means that the trace stops, and is no outage.
            if not (is_last and self._is_up(record.node)) and not judge.is_idle_change(record):
                history = self._incomplete.get(record.node)
                if _is_down(record) and history is not None and history.snapshot is None:
                    judge.measurement.service.untraced.add(record.node)
                judge.recorder.take(record)
            if cut_links := admissions.after(record):
                judge.recorder.take(cut_links)
            yield record

    def _is_up(self, node: NodeId) -> bool:
        """Whether the node's trace lasts until the end of the collected period."""
        return self._last_us[node] >= self._end_us - SILENT_US - self._error_us

    def _final_state(self, judge: _Judge, admissions: Admissions) -> Reading:
        """The state of all nodes at the end of the traces, as a simulation would report it."""
        at_us = self._end_us - self._origin_us
        nodes = {
            history.node: replace(history.final_status(), up=self._is_up(history.node))
            for history in self.validators
        }
        stopped = {history.node for history in self.validators if history.snapshot is not None}
        # Why a validator takes no part, if known. One that has a snapshot was stopped cleanly.
        standing = {
            id_: "not admitted" if node.up else "stopped"
            for id_, node in nodes.items()
            if (admissions.is_refused(id_) if node.up else id_ in stopped)
        }
        for id_ in self.absent:
            nodes[id_] = NodeStatus(up=False, view=0, active=False, executed=0)
        histories = (*self.validators, *self.clients)
        snapshots = [history.snapshot for history in histories if history.snapshot is not None]
        end = RunEnd(
            at_us=at_us,
            nodes=nodes,
            ledgers={
                id_: ledger for snapshot in snapshots for id_, ledger in snapshot.ledgers.items()
            },
            clients={
                id_: pending for snapshot in snapshots for id_, pending in snapshot.clients.items()
            },
            untraced=frozenset(judge.measurement.service.untraced),
            standing=standing,
        )
        return Reading(
            at_us, end, sum((history.traffic for history in histories), Traffic()).counts()
        )


def _survey(clients: Sequence[History], validators: Sequence[History], folder: Folder) -> Survey:
    """Checks the traces for gaps and clock skew, without validators whose traces begin late."""
    survey = Survey(folder.spec, [*clients, *validators], later_release_hint(folder))
    in_time = [history for history in validators if history.node not in survey.late]
    return survey if len(in_time) == len(validators) else Survey(folder.spec, [*clients, *in_time])


def _has_lost_records(client: History, survey: Survey) -> bool:
    """Whether a client's requests or results are missing merely because its trace was truncated.

    That is not so if the client's separate log of sent requests (``INTENTS``) lacks one too."""
    missing = survey.unrecorded_requests(client.node)
    if not client.breaks_off or not missing:
        return client.breaks_off and bool(client.lost_results)
    path = client.folder.path
    return not (path / INTENTS).exists() or missing <= Intents(path).tickets.keys()


def _stored_blocks(folder: Folder) -> list[Block]:
    return [record for record in checked_records(folder)[1] if isinstance(record, Block)]


def _restore_traces(
    validators: Sequence[History], survey: Survey, recent: Mapping[NodeId, list[Block]]
) -> list[NodeId]:
    """Restores the ends of truncated traces from the block archives; returns the ids of the
    repaired validators. Does nothing if the traces are complete enough for the checks. ``recent``
    has the blocks in each validator's store, read before the traces."""
    with suppress(Unusable):
        survey.check()
        judged = [history for history in validators if history.node in survey.first_us]
        if judged and not any(map(survey.lost_votes, judged)) and not survey.ends_early(recent):
            return []
    stored = {history: StoredChain(history.folder) for history in validators if history.journals}
    # The heights that each trace lacks: in its gaps, and at its end unless it stopped cleanly.
    lost = {
        history: {h for heights in history.unrecorded.values() for h in heights}
        | set(range(history.height + 1, chain.height + 1) if history.snapshot is None else ())
        for history, chain in stored.items()
    }
    wanted = {height for heights in lost.values() for height in heights}
    blocks: dict[int, Block] = {}
    for chain in stored.values():
        if wanted - blocks.keys():
            with suppress(Damage):  # another validator's copy may go further
                for block, _ in Walk(chain).blocks():
                    if block.header.height in wanted:
                        blocks[block.header.height] = block
    for history, chain in stored.items():
        history.restore(blocks, chain.height)
    return [history.node for history, heights in lost.items() if heights]


def _load_folders(paths: Sequence[Path]) -> list[Folder]:
    """Loads the folders at or directly inside ``paths``. Each then knows all nodes that any of
    them knows, since some validators may have joined later."""
    by_id: dict[NodeId, Folder] = {}
    for path in paths:
        inside = [] if is_folder(path) else filter(is_folder, sorted(path.glob("*")))
        for folder in map(Folder, list(inside) or [path]):
            first, twin = next(iter(by_id.values()), folder), by_id.setdefault(folder.id, folder)
            require_same_network(folder, first)
            if not twin.path.samefile(folder.path):
                raise Unusable(
                    f"{twin.path} and {folder.path} are both folders of {folder.id}: name only one"
                )
    nodes = dict.fromkeys(id_ for folder in by_id.values() for id_ in folder.spec.directory)
    return [
        folder if len(folder.spec.directory) == len(nodes) else Folder(folder.path, nodes)
        for folder in by_id.values()
    ]


def _merged(nodes: Iterable[History], replaced: Container[tuple[NodeId, int]]) -> Iterator[Record]:
    """Merges the nodes' traces by time; a record waits until the blocks it needs are executed.

    ``replaced`` has the (node, height) of blocks that were later replaced. Such a block waits for
    its replacement, since the check ``agreement`` compares each block with the first at its height.
    """
    heads = {stream: next(stream) for stream in map(History.records, nodes)}
    reached_height, now_us = 0, min(head.at_us for head in heads.values())
    while heads:
        source = min(heads, key=lambda stream: heads[stream].at_us)
        # If the earliest record needs a block that is still to come, take another trace's first.
        if _required_height(heads[source], replaced) > reached_height:
            ready = [
                stream
                for stream in heads
                if _required_height(heads[stream], replaced) <= reached_height
            ]
            source = min(ready, key=lambda stream: heads[stream].at_us, default=source)
        record = heads[source]
        if isinstance(record, Executed):
            reached_height = max(reached_height, record.sequence)
        now_us = max(now_us, record.at_us)
        yield replace(record, at_us=now_us)
        if (following := next(source, None)) is None:
            del heads[source]
        else:
            heads[source] = following


def _required_height(record: Record, replaced: Container[tuple[NodeId, int]]) -> int:
    """The chain height that must be reached before the record can occur."""
    if isinstance(record, records.Final) and (outcome := outcome_of(record.result)):
        return outcome.height
    if isinstance(record, Executed) and (record.node, record.sequence) not in replaced:
        return record.sequence - 1
    return record.sequence if isinstance(record, Executed | Installed) else 0


def _lenient(merged: Iterable[Record], error_us: int) -> Iterator[Record]:
    """Reorders trace records to allow for clock skew: submissions, signatures and shutdowns move
    ``error_us`` earlier, and client results that much later."""
    waiting: list[tuple[int, int, Record]] = []
    for count, record in enumerate(merged):
        shift_us = error_us if isinstance(record, records.Final) else 0
        if isinstance(record, Submitted | Signed) or _is_down(record):
            shift_us = -error_us
        heapq.heappush(waiting, (record.at_us + shift_us, count, record))
        while waiting[0][0] < record.at_us - error_us:
            yield heapq.heappop(waiting)[2]
    yield from (record for _, _, record in sorted(waiting))


def _is_down(record: Record) -> bool:
    return isinstance(record, NodeChanged) and record.state == "down"
