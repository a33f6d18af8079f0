"""Replays a recorded run and collects the data for its report in an ``Observed``.

The report's numbers come from ``summary.json``. The *recording* (the run's stored trace) usually
lacks messages and CPU work, so ``observe`` simulates the run again to get them. The replay is
verified against the recording. If they differ, the data is read from the recording instead, so that
the report never shows a different run.

A long run in which nothing went wrong is not replayed, because it has stored its CPU work and a
sample of its messages. Any other run with thousands of blocks is *abridged*: its data is read from
the recording, and only its start is replayed.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cached_property, partial
from pathlib import Path
from typing import Final

import msgspec

from chainsim.chain.database import Unreadable, open_database
from chainsim.report.replay.messages import MessageLog
from chainsim.report.replay.recording import Recording, recording_of
from chainsim.report.replay.retrace import recorded_plan, retrace
from chainsim.report.replay.stored_messages import message_records
from chainsim.report.replay.timeline import TimelineCollector
from chainsim.report.replay.workload import Workload
from chainsim.report.wording.names import Names, names_of
from chainsim.results.history.request_log import RequestLog
from chainsim.results.history.run_history import History
from chainsim.results.storage import run_folder
from chainsim.results.tables.requests.table import Requests, read_requests
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.summary import RunSummary, from_json
from chainsim.runs.assembly.settings import parameters, world_settings
from chainsim.runs.folder_writing.stored_work import read_work
from chainsim.runs.replay import REAL, replay
from chainsim.simulation.status import Progress
from chainsim.support.exit_codes import Interrupted, Refused
from chainsim.support.output_files import crashed_run_note
from chainsim.trace.recorder import UNREADABLE, Recorder, read_trace
from chainsim.trace.records import (
    FaultChanged,
    MessageMoved,
    Reached,
    Record,
    Repeated,
    Skipped,
    Worked,
)
from chainsim.users_protocols.external.commands import exec_flag, may_run
from chainsim.users_protocols.timeline.violation import with_failed_invariant
from consensus.declaration import Declaration
from consensus.declaring.lookup import is_withheld, known
from consensus.types import Committee, Member
from scenarios.loader import resolved_toml
from scenarios.market.committee import keyless_committee
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario
from scenarios.workload import Submission

MAX_BLOCKS: Final = 3_000
"""A run with more blocks and more transactions than this is not replayed to its end."""
FIRST_REQUESTS: Final = 200
"""The number of requests after which the replay of such a run stops."""


class NoSummary(Refused):
    """The run left no summary that this version can read; the message says why."""


class Stopped(Exception):
    """Ctrl-C interrupted the replay, so there is no report."""


class Diverged(Exception):
    """The files of a run folder contradict each other; the message says where."""


class Observed(msgspec.Struct, frozen=True, dict=True):
    """A recorded run with all data collected for its report."""

    folder: Path
    scenario: Scenario
    summary: RunSummary
    """The recorded summary, not that of the replay."""
    messages: MessageLog
    timeline: TimelineCollector
    workload: Workload
    """The load on the nodes' CPUs and network; not the scenario's workload of transactions."""
    log: RequestLog
    recording: Recording | None = None
    """Set if the data is incomplete, because it comes from the recording alone."""
    plan: Sequence[tuple[Submission, str]] = ()
    """The transactions that the scenario planned, each with its client; a recording lacks them."""
    is_stored: bool = False
    """Whether the run stored all data, so that it was not replayed."""

    @cached_property
    def protocol(self) -> Declaration:
        return known(self.summary.protocol)

    @cached_property
    def requests(self) -> Requests:
        end_us, service = self.summary.virtual_time_us, self.summary.service
        normal = NormalWait(parameters(self.scenario).answer_us)
        requests = read_requests(self.log, end_us, service, self.plan, normal_wait=normal)
        return _with_stored_starts(requests, self.folder)

    @cached_property
    def names(self) -> Names:
        return names_of(self.summary, self.scenario)

    @property
    def validators(self) -> tuple[str, ...]:
        """All validators of the run: the first committee in proposer order, then later members."""
        return _validators(self.summary)

    @property
    def nodes(self) -> tuple[str, ...]:
        """The validators, then the other senders and receivers of drawn messages, by name."""
        known = frozenset(self.validators)
        ends = {end for f in self.messages.flights.values() for end in (f.sender, f.receiver)}
        if self.recording is not None and self.recording.is_abridged:
            ends |= {row.client for row in self.requests.rows}  # their requests are drawn as dots
        return (*self.validators, *sorted(ends - known))


def _validators(summary: RunSummary) -> tuple[str, ...]:
    # Release 0.9.0 stored a run of the protocol alone without nodes.
    return tuple(node.id for node in summary.nodes) or tuple(summary.views)


def read_summary(folder: Path) -> RunSummary:
    """The recorded summary. Raises ``NoSummary``."""
    try:
        return from_json((folder / run_folder.SUMMARY).read_bytes())
    except FileNotFoundError:
        reason = crashed_run_note(folder) or "the run ended early; run its scenario.toml again"
        raise NoSummary(f"{folder} has no {run_folder.SUMMARY}, because {reason}") from None
    except (OSError, msgspec.MsgspecError) as error:
        raise NoSummary(f"{folder / run_folder.SUMMARY} can't be read: {error}") from error


def recorded_requests(folder: Path, summary: RunSummary) -> Requests:
    """The table of requests from a run's trace, without a replay. Raises ``NoSummary``."""
    protocol = known(summary.protocol)
    members = (Member(id_, b"") for id_ in summary.views)
    committee = Committee(0, members, protocol.fault_bound, summary.leaders or ())
    log, recorder = RequestLog(History(committee, protocol)), Recorder()
    recorder.seal()  # no digest is needed
    log.history.listen(recorder)
    log.listen(recorder)
    try:
        # A run of the protocol alone has no requests, and release 0.9.0 stored no trace of it.
        for record in () if summary.schedule else read_trace(folder / run_folder.TRACE):
            recorder.take(record)
    except UNREADABLE as error:
        raise NoSummary(f"{folder} has no trace that can be read: {error}") from error
    return _with_stored_starts(read_requests(log, summary.virtual_time_us, summary.service), folder)


def _with_stored_starts(requests: Requests, folder: Path) -> Requests:
    """Corrects the start of each request's wait from the run's database, if it has one.

    A request may have to wait for earlier ones, as a trade waits for the buyer's funding. If those
    ran on time, that interval (``row.prompt``) is not part of the request's own wait. The trace
    doesn't show such dependencies, but the database has the resulting start times.
    """
    with suppress(Unreadable), open_database(folder / run_folder.CHAIN, check=None) as chain:
        stored = chain.rows("requests", ("client", "due_us", "sent_us", "start_us"))
        starts_us = {row[:-1]: row[-1] for row in stored}
        for row in requests.rows:
            start_us = starts_us.get((row.client, row.due_us, row.sent_us))
            if isinstance(start_us, int) and start_us != row.start_us:
                row.prompt = ((row.due_us, start_us),)
    return requests


def observe(
    scenario: Scenario,
    folder: Path,
    progress: Callable[[Progress], None] | None = None,
    *,
    slices: bool = False,
    lost_code: str = "",
) -> Observed:
    """Replays the run in ``folder`` to collect report data; ``slices`` keeps each CPU task.
    ``lost_code``, if set, says which of the user's code is missing or changed, so that the run
    can't be replayed.

    Raises ``NoSummary``, ``Stopped`` and ``Diverged``.
    """
    summary = read_summary(folder)
    observed = _empty_observed(scenario, folder, summary)
    trace = folder / run_folder.TRACE
    if summary.world == "processes":
        return _from_recording(observed, Recording(trace, REAL))
    if summary.ended == "failed":
        return _from_recording(observed, Recording(trace, "an error has ended the run"))
    if lost_code:
        if is_withheld(summary.protocol):
            lost_code += "; the charts assume PBFT's terms and order of leaders"
        return _from_recording(observed, Recording(trace, lost_code))
    if not may_run(scenario.consensus.protocol):
        why = f"a replay needs the option{exec_flag(scenario.consensus.protocol)}"
        return _from_recording(observed, Recording(trace, why))
    forward = None if progress is None else partial(_forward_progress, progress)
    is_large = min(summary.height, summary.transactions.submitted) > MAX_BLOCKS
    needs_all = slices or summary.first_violation is not None
    if not needs_all and (stored := _from_stored_work(scenario, folder, summary)):
        return stored
    if is_large and not needs_all and (abridged := _abridged(scenario, folder, summary, forward)):
        return abridged
    retraced, recorder = _empty_observed(scenario, folder, summary), Recorder()
    retraced.workload.keeps_slices = observed.workload.keeps_slices = slices
    _subscribe_collectors(recorder, retraced)
    if (plan := retrace(scenario, folder, forward, recorder)) is not None:
        return msgspec.structs.replace(retraced, plan=plan)
    cut_short = summary.ended == "interrupted"
    replayed = replay(
        scenario,
        folder,
        forward,
        listen=lambda recorder: _subscribe_collectors(recorder, observed),
        until_us=summary.virtual_time_us if cut_short else None,
    )
    if replayed.equal:
        return msgspec.structs.replace(observed, plan=replayed.plan)
    # The replay differs from the stored run. If only the summary disagrees, the folder's files
    # contradict each other. Otherwise the replay took another course, and the recording is used.
    whole_trace = replayed.compared is not None and replayed.difference is None
    if whole_trace or (scenario.name, scenario.seed) != (summary.scenario, summary.seed):
        raise Diverged(str(replayed))
    return _from_recording(observed, recording_of(trace, replayed, summary.clock))


def _from_stored_work(scenario: Scenario, folder: Path, summary: RunSummary) -> Observed | None:
    """Builds a long run's data from its recording and the work that it stored. Returns None if
    either is missing, or belongs to another run."""
    # The stored sample is even, whereas that of a replay favours the messages of view changes.
    if summary.view_changes_attempted or not (folder / run_folder.WORK).exists():
        return None
    if (work := read_work(folder, summary, resolved_toml(scenario))) is None:
        return None
    plan = recorded_plan(scenario, folder)
    sample = message_records(work.sample, known(summary.protocol), summary.virtual_time_us)
    if plan is None or sample is None:
        return None
    observed = _read_verified(scenario, folder, summary, Recording(folder / run_folder.TRACE, ""))
    if observed is None:
        return None
    observed.workload.add_stored(work)
    observed.messages.add_stored(sample, summary.messages.by_type, work.simulated)
    return msgspec.structs.replace(observed, plan=plan, is_stored=True)


def _read_verified(
    scenario: Scenario, folder: Path, summary: RunSummary, recording: Recording
) -> Observed | None:
    """Collects the data of a recording; None if it doesn't have the summary's digest."""
    observed, recorder = _empty_observed(scenario, folder, summary), Recorder()
    _subscribe_collectors(recorder, observed)
    recording.feed(recorder, observed.workload)
    return observed if recorder.digest() == summary.digest else None


def _abridged(
    scenario: Scenario,
    folder: Path,
    summary: RunSummary,
    progress: Callable[[Progress], None] | None,
) -> Observed | None:
    """Builds a large run's data from its recording, and replays only its start, for the messages.
    Returns None if the recording doesn't match the summary's digest or the replay."""
    why = f"the run is large, so its replay stops after {FIRST_REQUESTS} requests"
    recording = Recording(folder / run_folder.TRACE, why, is_abridged=True)
    if (observed := _read_verified(scenario, folder, summary, recording)) is None:
        return None
    sent_us = sorted(row.sent_us for row in observed.log.rows.values() if row.sent_us is not None)
    recording.diverges_us = max(sent_us[: FIRST_REQUESTS + 1], default=0)
    start = _empty_observed(scenario, folder, summary)
    replayed = replay(
        scenario,
        folder,
        progress,
        listen=lambda recorder: _subscribe_collectors(recorder, start),
        until_us=recording.diverges_us,
    )
    if replayed.difference is not None and replayed.difference.replayed:
        return None
    start.messages.keep_before(recording.diverges_us)
    messages = observed.messages if recording.traced else start.messages
    return msgspec.structs.replace(
        observed, messages=messages, recording=recording, plan=replayed.plan
    )


def _from_recording(played: Observed, recording: Recording) -> Observed:
    """Builds report data from the saved trace, for a run without a matching replay.

    If the trace has no messages, they are taken from ``played``, the data of the attempted replay,
    up to the time at which that replay diverged.
    """
    observed = _empty_observed(played.scenario, played.folder, played.summary)
    recorder = Recorder()
    recorder.seal()  # no digest is needed
    _subscribe_collectors(recorder, observed)
    recording.feed(recorder, observed.workload)
    messages = observed.messages
    if not recording.traced:
        messages = played.messages
        messages.keep_before(recording.diverges_us)
    return msgspec.structs.replace(observed, messages=messages, recording=recording)


def _empty_observed(scenario: Scenario, folder: Path, summary: RunSummary) -> Observed:
    """Returns an ``Observed`` with empty collectors, which ``_subscribe_collectors`` connects to a
    trace."""
    # Only a sample of the messages is kept, which favours those near these moments.
    moments = [fault.from_us for fault in summary.faults]
    moments += [fault.until_us for fault in summary.faults if fault.until_us is not None]
    if first := with_failed_invariant(summary, scenario.expect).first_violation:
        moments.append(first.at_us)
    world = world_settings(scenario)
    own_costs = {node: world.machine(node).cpu.weights for node in world.nodes}
    honest = {node.id for node in all_ledger_nodes(scenario)} - summary.byzantine
    history = History(keyless_committee(scenario), known(summary.protocol), honest or None)
    return Observed(
        folder=folder,
        scenario=scenario,
        summary=summary,
        messages=MessageLog(moments),
        timeline=TimelineCollector(_validators(summary), history),
        log=RequestLog(history),
        workload=Workload(summary.virtual_time_us, world.cpu.weights, own_costs),
    )


def _subscribe_collectors(recorder: Recorder, observed: Observed) -> None:
    """Subscribes the collectors of ``observed`` to the trace records that ``recorder`` receives."""
    messages, workload = observed.messages, observed.workload

    def moment(record: Record) -> None:
        messages.moment(record.at_us)

    in_order = workload.keeps_slices  # a Perfetto trace lists tasks in order
    recorder.subscribe(FaultChanged, moment)
    recorder.subscribe(Reached, moment, ["view-change-started"])
    observed.timeline.listen(recorder)
    observed.log.listen(recorder)
    recorder.subscribe(MessageMoved, messages.on_message, in_order=in_order)
    recorder.subscribe(MessageMoved, workload.on_message, in_order=in_order)
    recorder.subscribe(Worked, workload.on_work, in_order=in_order)
    recorder.subscribe(Repeated, workload.on_repeated)
    recorder.subscribe(Skipped, messages.on_skipped)


def _forward_progress(progress: Callable[[Progress], None], now: Progress) -> None:
    """Calls ``progress``; turns Ctrl-C into ``Stopped``, so the replay doesn't seem complete."""
    try:
        progress(now)
    except Interrupted:
        raise Stopped from None
