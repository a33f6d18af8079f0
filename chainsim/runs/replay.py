"""Replays a recorded run and compares it with its saved trace, record by record.

The same scenario and seed must give the same run. Only *milestones* are compared: the records that
the run's digest (the hash of its trace) covers. Records of messages, violations and an external
protocol's notes are skipped, so that neither the trace level nor debugging affects the result.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import msgspec

from chainsim._version import __version__
from chainsim.chain.comparison import database_difference
from chainsim.chain.database import Unreadable
from chainsim.checks.suite import ON_REQUEST, RANKS
from chainsim.results.figures.run_result import RunResult
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary
from chainsim.runs.build import Simulation, build
from chainsim.runs.folder_writing.recorded import run_timed, summarise
from chainsim.runs.folder_writing.run_database import write_database
from chainsim.runs.follow_ups.needs import NOTHING, Needs, for_scenario
from chainsim.runs.legacy import CURRENT, RELEASES, Legacy
from chainsim.runs.schedule_run import ScheduledRun
from chainsim.runs.summary_comparison import summary_difference
from chainsim.runs.users_code.recorded_code import ComparedCode, code_fingerprints, compare_code
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import Progress, WorldKind
from chainsim.support.exit_codes import ExitCode, writing
from chainsim.support.text.json_input import decode_json
from chainsim.trace.recorder import UNREADABLE, Recorder, read_trace, without_shared
from chainsim.trace.records import MILESTONES, NOTES, MessageMoved, Reached, Record
from consensus.declaring.external import NOTE, command_of
from consensus.types import NodeId
from nodes.ledger.versions import LATEST_RULES, RULES_V1
from scenarios.market.genesis import under_rules
from scenarios.schema import Scenario
from scenarios.workload import Submission

NOT_MILESTONES: Final[tuple[type[Record], ...]] = (MessageMoved, *NOTES)
"""The types of the records that a trace file can have, but that the digest doesn't cover."""


CHANGED: Final = "the scenario, the code of its protocol or the recording was changed since"
"""Explanation shown when a run recorded by this version diverges on replay."""


REAL: Final = "the run used real processes, so it can't be repeated"
"""Explanation shown on an attempt to replay a run of real processes."""


class Difference(msgspec.Struct, frozen=True):
    """The first trace record in which a replay and its recording differ; "" if one has ended."""

    index: int
    """The position of the differing record among those that the digest covers, from 0."""
    recorded: str
    replayed: str
    at_us: int | None = None
    """Virtual time of the divergence; None if unknown."""

    def __str__(self) -> str:
        recorded = self.recorded or "nothing more"
        replayed = self.replayed or "nothing more"
        return f"milestone {self.index}\n  recorded: {recorded}\n  replayed: {replayed}"


class RecordedCheck(msgspec.Struct, frozen=True):
    """A check listed in a recorded summary."""

    name: str
    ok: bool = True
    judged: bool = True


class RecordedService(msgspec.Struct, frozen=True):
    """The service in a recorded summary."""

    probe: dict[str, object] | None = None
    """Set if a second run measured the uptime."""


class Recorded(msgspec.Struct, frozen=True):
    """The fields of ``summary.json`` that a replay needs."""

    digest: str
    ended: str
    version: str
    format: int | None = None
    """Summary format version; None if the summary predates the field."""
    checks: tuple[RecordedCheck, ...] = ()
    world: WorldKind = "simulated"
    protocol: str = ""
    ok: bool = True
    exit_code: int = 0
    height: int = 0
    schedule: dict[str, object] | None = None
    """Set if the protocol ran alone."""
    code: dict[str, str] = {}
    virtual_time_us: int | None = None
    service: RecordedService = RecordedService()

    @property
    def cut_us(self) -> int | None:
        """The time at which the run was interrupted; None if it was not."""
        return self.virtual_time_us if self.ended == "interrupted" else None

    @property
    def real(self) -> bool:
        """Whether the run used real processes, and so can't be replayed."""
        return self.world == "processes"

    @property
    def further(self) -> tuple[str, ...]:
        """Names of the optional checks that were enabled in the run."""
        return tuple(check.name for check in self.checks if check.name in ON_REQUEST)

    @property
    def by_another(self) -> str:
        """A notice that another chainsim version recorded the run; otherwise empty."""
        if self.version != __version__:
            return f"another version recorded the run: {self.version}, this is {__version__}"
        if self.format is None:
            return f"another version recorded the run: an earlier state of {__version__}"
        return ""


class Replayed(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a replay, and of comparing it with the recording."""

    summary: RunSummary
    recorded: Recorded | None
    """The recorded summary; None if the run crashed before writing it."""
    compared: int | None
    """The number of hashed trace records that matched; None if no trace was recorded."""
    difference: Difference | None
    damage: str = ""
    """The damage to the stored chain or verdicts; empty if they are intact or weren't compared."""
    lacks_chain: bool = False
    compared_height: int | None = None
    """The last block that was compared, if the rest of the stored chain could not be."""
    plan: Sequence[tuple[Submission, NodeId]] = ()
    """The planned transactions of the replay, each with its client."""
    code: tuple[ComparedCode, ...] = ()

    @property
    def interrupted(self) -> bool:
        """Whether the replay was interrupted before the recording's end, and so proves nothing."""
        return _is_partial(self.summary, self.recorded)

    @property
    def comparable(self) -> bool:
        """Whether the run folder has a trace or a complete summary to compare with."""
        return self.compared is not None or self._complete_recording is not None

    @property
    def equal(self) -> bool:
        """Whether the replay matches the recorded trace and digest, and the folder is intact."""
        return self._matches_recording and not self.damage

    @property
    def _matches_recording(self) -> bool:
        """Whether the replay matches the recorded trace and digest."""
        complete = self._complete_recording
        return self.difference is None and (
            complete is None or complete.digest == self.summary.digest
        )

    @property
    def by_another(self) -> str:
        """A notice that another chainsim version recorded the run; otherwise empty."""
        return "" if self.recorded is None else self.recorded.by_another

    @property
    def _complete_recording(self) -> Recorded | None:
        """The recorded summary, unless the recorded run was interrupted."""
        recorded = self.recorded
        return None if recorded is None or recorded.ended == "interrupted" else recorded

    @property
    def code_notes(self) -> list[str]:
        """A line for each of the user's classes that may differ from the recorded one."""
        return [str(code) for code in self.code if code.state != "same"]

    def __str__(self) -> str:
        return "\n".join((self._comparison_text(), *self.code_notes))

    def _comparison_text(self) -> str:
        milestones = "" if self.compared is None else f"{self.compared:,} milestones, "
        if self.equal:
            if self._complete_recording is None:
                text = f"equal as far as it was recorded: {milestones}then it was cut short"
            else:
                text = f"equal: {milestones}digest {self.summary.digest}"
            if self.lacks_chain and not self.summary.schedule:
                text += f"\nThe folder has no {run_folder.CHAIN} to compare."
            elif self.compared_height is not None:
                text += f"\nOnly the first {self.compared_height:,} stored blocks were compared."
            return text
        if self._matches_recording:
            return f"the replay repeats the recording, but {self.damage}"
        lines = ["the replay differs from the recording"]
        if self.by_another:
            lines.append(self.by_another)
        if self.difference is not None:
            lines.append(f"first at {self.difference}")
        elif self._complete_recording is not None:
            lines.append(f"recorded digest: {self._complete_recording.digest}")
            lines.append(f"replayed digest: {self.summary.digest}")
        return "\n".join(lines)

    def verdict(self, run: str) -> dict[str, object]:
        """The object printed by ``replay --verify --json``."""
        return {
            "run": run,
            "equal": self.equal,
            "exit_code": int(ExitCode.OK if self.equal else ExitCode.DIVERGED),
            "digest": self.summary.digest,
            "recorded_digest": None if self.recorded is None else self.recorded.digest,
            "milestones": self.compared,
            "difference": self.difference,
            "by_another_version": bool(self.by_another),
            "damage": self.damage or None,
            "code": {code.name: code.state for code in self.code},
        }


def _is_partial(replayed: RunSummary | RunResult, recorded: Recorded | None) -> bool:
    """Whether the replay was interrupted, at another time than the recording was."""
    cut_us = recorded.cut_us if recorded else None
    return replayed.ended == "interrupted" and replayed.virtual_time_us != cut_us


def legacy_of(recorded: Recorded | None) -> Legacy:
    """The behaviours of an earlier release that the replay of a recorded run needs."""
    return CURRENT if recorded is None else RELEASES.get(recorded.version, CURRENT)


def with_recorded_settings(scenario: Scenario, folder: Path) -> Scenario:
    """The scenario with the settings of the release that recorded ``folder``: that release's
    version of the ledger's rules, and no skipping of idle time if it lacked that feature."""
    if legacy_of(read_recorded_summary(folder)).simulates_idle_time:
        scenario = msgspec.structs.replace(scenario, skip_idle=False)
    version = run_folder.rules_version(folder)
    if version is None or not RULES_V1 <= version <= LATEST_RULES:
        return scenario
    return under_rules(scenario, version)


def replay(
    scenario: Scenario,
    folder: Path,
    progress: Callable[[Progress], None] | None = None,
    *,
    listen: Callable[[Recorder], None] | None = None,
    until_us: int | None = None,
    verify_own: bool = False,
    needs: Needs = NOTHING,
    compares_results: bool = False,
) -> Replayed:
    """Runs ``scenario`` and compares it with the recording in ``folder``; writes nothing.
    The replay of an interrupted run ends where that did.

    ``listen`` may subscribe before the run starts. ``until_us`` interrupts the run at that time.
    ``verify_own`` and ``needs`` go to ``build``. ``compares_results`` also compares the stored
    chain, tables and verdicts, and what ``show`` reads in the summary.
    """
    scenario, recorded = with_recorded_settings(scenario, folder), read_recorded_summary(folder)
    code = compare_code(scenario, recorded.code if recorded else {})
    # The verdict and the stored tables depend on the scenario's own follow-ups, and the stored
    # outages on the probe. They are compared only if this version of chainsim wrote them.
    if compares_results and recorded is not None and not recorded.by_another:
        needs |= for_scenario(scenario)
        if recorded.service.probe is not None:
            needs |= {"service"}
    recorder = Recorder()
    if listen is not None:
        listen(recorder)
    simulation = None
    if scenario.schedule is not None:
        comparison = subscribe_comparison(folder, recorded, recorder)
        run = ScheduledRun(scenario)
        result, wall_s = run.result(recorder), run.wall_s
        if run.error is not None:  # only now, so that the listeners have the events before it
            raise run.error
    else:
        simulation = build(
            scenario,
            recorder,
            memoise=True,
            further=recorded.further if recorded else (),
            legacy=legacy_of(recorded),
            needs=needs,
            verify_own=verify_own,
        )
        simulation.repeat_calls_at_end()
        comparison = subscribe_comparison(folder, recorded, recorder)
        cut_us, run_part = recorded.cut_us if recorded else None, None
        if cut_us is not None and cut_us < scenario.duration:
            run_part = partial(_run_until, cut_us)
        result, wall_s = run_timed(simulation, progress, until_us, run=run_part)
    difference = None
    if comparison is not None and (until_us is not None or not _is_partial(result, recorded)):
        difference = comparison.finish()
    replayed = Replayed(
        summary=summarise(scenario, result, wall_s, code=code_fingerprints(scenario)),
        code=code,
        recorded=recorded,
        compared=None if comparison is None else comparison.compared,
        difference=difference,
        plan=[
            (row.plan, row.client) for row in result.measures.tables.requests.planned if row.plan
        ],
    )
    if not compares_results or not replayed.equal or replayed.interrupted:
        return replayed
    write = partial(write_database, scenario=scenario, simulation=simulation, result=result)
    return _with_results_compared(replayed, folder, write)


def _run_until(
    cut_us: int, simulation: Simulation, progress: Callable[[Progress], None] | None
) -> RunResult:
    """Runs a simulation up to ``cut_us``, where the recorded run was interrupted."""
    with gc_disabled():
        simulation.run_before(cut_us + 1, progress)
    # If the run could have stopped by now, the interruption came only while its checks were being
    # concluded, so conclude them too.
    return simulation.conclude() if simulation.may_stop() else simulation.finish("interrupted")


def _with_results_compared(
    replayed: Replayed, folder: Path, write: Callable[[Path], None]
) -> Replayed:
    """Adds to a replay that repeats its recording any difference in the stored chain and verdicts.
    ``write`` stores the replay's own database."""
    path, summary, recorded = folder / run_folder.CHAIN, replayed.summary, replayed.recorded
    is_same_release = recorded is not None and not recorded.by_another
    is_complete = recorded is not None and recorded.ended != "interrupted"
    damage = ""
    if recorded is not None and is_complete:
        damage = _verdict_difference(recorded, summary)
        damage = damage or summary_difference(folder, summary, is_same_release=is_same_release)
    if damage or not path.exists():  # a run that crashed has no chain
        return msgspec.structs.replace(replayed, damage=damage, lacks_chain=not path.exists())

    # Compare the blocks up to this height; None means all of them.
    last_height = None if recorded is None or is_complete else recorded.height
    if summary.fork and not (is_complete and legacy_of(recorded).stores_longest_branch):
        # The folder may have another branch than the replay, so only the common part counts.
        last_height = min(summary.fork.height - 1, recorded.height if recorded else summary.height)
    with writing("a temporary database"), TemporaryDirectory(prefix="chainsim-") as scratch:
        replayed_path = Path(scratch, run_folder.CHAIN)
        write(replayed_path)
        try:
            difference = database_difference(
                path, replayed_path, is_same_release=is_same_release, last_height=last_height
            )
        except Unreadable as error:
            return msgspec.structs.replace(replayed, damage=str(error))
    if difference:
        damage = f"{path} differs from the replay's: {difference}; run its scenario.toml again"
    return msgspec.structs.replace(replayed, damage=damage, compared_height=last_height)


def _verdict_difference(recorded: Recorded, summary: RunSummary) -> str:
    """Names a check whose recorded verdict is not the replay's; empty if there is none."""
    stored = {check.name: (check.ok, check.judged) for check in recorded.checks}
    replayed = {check.name: (check.ok, check.judged) for check in summary.checks}
    # Another release may have other built-in checks, so then compare only the user's own checks,
    # whose names contain a colon.
    built_in = [] if recorded.by_another else [check.name for check in RANKS]
    for name in (*built_in, *(name for name in stored | replayed if ":" in name)):
        if stored.get(name) != replayed.get(name):
            return f"{run_folder.SUMMARY} has another verdict of the check {name} than the replay"
    if recorded.by_another:
        return ""
    if (recorded.ok, recorded.exit_code) != (summary.ok, summary.exit_code):
        return f"{run_folder.SUMMARY} has another overall verdict than the replay"
    return ""


def subscribe_comparison(
    folder: Path, recorded: Recorded | None, recorder: Recorder
) -> Comparison | None:
    """Subscribes a ``Comparison`` with the folder's trace to ``recorder``; None without a trace."""
    trace = folder / run_folder.TRACE
    # Some earlier releases included an external protocol's debugging notes in the digest.
    if recorded and legacy_of(recorded).hashes_notes and command_of(recorded.protocol):
        recorder.hashes_notes = not trace.exists() or any(map(_is_note, milestones(trace)))
    if not trace.exists():
        return None
    comparison = Comparison(trace, prefix=recorded is None or recorded.ended == "interrupted")
    comparison.listen_to(recorder)
    return comparison


def read_recorded_summary(folder: Path) -> Recorded | None:
    """Reads a run folder's summary; None if it is missing or damaged."""
    try:
        return decode_json((folder / run_folder.SUMMARY).read_bytes(), Recorded)
    except OSError, msgspec.MsgspecError:
        return None


class Comparison:
    """Compares a replay's trace records with the recorded ones, and keeps the first difference.

    With ``prefix``, the trace may end early, as that of an interrupted run does.
    """

    def __init__(self, trace: Path, *, prefix: bool = False) -> None:
        self.difference: Difference | None = None
        self.compared = 0
        self._prefix = prefix
        self._recorded = (
            record for record in milestones(trace, prefix=prefix) if not _is_note(record)
        )
        self._ended = False

    def listen_to(self, recorder: Recorder) -> None:
        """Subscribes to every type of record that the run's digest covers."""
        for kind in MILESTONES:
            recorder.subscribe(kind, self.on_record)

    def on_record(self, record: Record) -> None:
        if self.difference is not None or self._ended or _is_note(record):
            return
        recorded = next(self._recorded, None)
        if recorded is None and self._prefix:
            self._ended = True
            return
        replayed = without_shared(record)
        if recorded != replayed:
            self._note_difference(recorded, replayed)
        else:
            self.compared += 1

    def finish(self) -> Difference | None:
        """Checks that the recorded trace has ended too; returns the first difference."""
        if self.difference is None and not self._ended:
            left = next(self._recorded, None)
            if left is not None:
                self._note_difference(left, None)
        return self.difference

    def _note_difference(self, recorded: Record | str | None, replayed: Record | None) -> None:
        times = [record.at_us for record in (recorded, replayed) if isinstance(record, Record)]
        self.difference = Difference(
            self.compared, record_text(recorded), record_text(replayed), min(times, default=None)
        )


def milestones(
    trace: Path, *, prefix: bool = False, start_bytes: int = 0
) -> Iterator[Record | str]:
    """Yields the trace records that the digest covers, then an error text if the file is damaged,
    unless ``prefix`` allows a truncated file. ``start_bytes`` goes to ``read_trace``."""
    try:
        for record in read_trace(trace, start_bytes):
            if not isinstance(record, NOT_MILESTONES):
                yield record
    except UNREADABLE as error:
        if not prefix:
            yield f"unreadable ({error})"


def _is_note(record: Record | str) -> bool:
    return type(record) is Reached and record.event == NOTE


def record_text(record: Record | str | None) -> str:
    """Formats a record as JSON for a ``Difference``; None becomes empty text."""
    if record is None or isinstance(record, str):
        return record or ""
    return msgspec.json.encode(record).decode()
