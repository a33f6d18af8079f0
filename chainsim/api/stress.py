"""Runs a stress test and saves its results, for ``chainsim stress`` and ``chainsim.stress``.

The test takes down each city and party at many times, and ranks these outages by their harm. Each
outage gives one *row*. Unless the test is ``full``, rows are first *screened*: estimated quickly by
running the market without consensus. Only the most important are then *confirmed* by full runs.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Final

import msgspec

from chainsim.api.results import Variation
from chainsim.api.variation_export import as_csv
from chainsim.api.varying import rank_cells
from chainsim.explore.sweep.executors import OnFallback
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.confirmation import ScreenedRuns, confirmation_notice
from chainsim.studies.stress.findings import preamble
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.findings.limit_notes import limit_notes, not_judged_note
from chainsim.studies.stress.findings.notes import unchecked_runs_note
from chainsim.studies.stress.findings.wording import section_wordings
from chainsim.studies.stress.journal import Journal
from chainsim.studies.stress.limits import deciding_rows
from chainsim.studies.stress.outages.grid import OutageGrid
from chainsim.studies.stress.outages.variants import Variants, Varied
from chainsim.studies.stress.page.sheets import stress_page
from chainsim.studies.stress.ranking import Ranking
from chainsim.studies.stress.runs import Progress, Runs
from chainsim.studies.stress.selection import quoted_rows
from chainsim.support.change_options import as_options
from chainsim.support.exit_codes import ExitCode, Refused, decisive_exit_code
from chainsim.support.output_files import to_valid_unicode, write_or_refuse
from chainsim.support.text.quantities import long_duration, plural
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.syntax.changes import Changes
from scenarios.syntax.overrides import Setting, setting_of

PAGE: Final = "stress.html"
ROWS: Final = "rows.csv"
RESUME: Final = "To continue, repeat the command with --resume."


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """The options that determine a test's results. Their hash is part of its folder's name."""

    scenario: str
    """The scenario's name or path; empty if it exists only in memory."""
    overrides: Changes
    """The changes of ``--set``, ``--protocol`` and ``--validators``."""
    varied: Varied
    """The (path, values) pairs of ``--vary``."""
    targets: tuple[str, ...]
    length_us: int
    """The length of each outage."""
    step_us: int
    """The time between the starts of one target's outages."""
    seeds: int
    rank: str
    """The figure by which the outages are ranked."""
    full: bool


def states_expectation(changes: Changes, varied: Varied) -> bool:
    """Whether the user gives the test itself an expectation. That one is about the outages, unlike
    a scenario's own, so every outage must run in full to be judged by it."""
    settings = list(changes.settings)
    settings += (setting_of(path, value) for path, values in varied for value in values)
    # An empty table or list only removes expectations.
    return any(
        setting.field.partition(".")[0] == "expect" and setting.value not in ("{}", "[]")
        for setting in settings
    )


class StressJob:
    """A prepared test. Raises ``Refused`` for a scenario or options that don't allow one."""

    def __init__(
        self,
        options: Options,
        load: Callable[[Changes], Scenario],
        out: Path,
        *,
        say: Callable[[str], None] = lambda _text: None,
        progress: Progress = lambda _done, _total: None,
        preview: Callable[[Analysis, Path], None] | None = None,
        program: str = "chainsim",
        is_strict: bool = False,
    ) -> None:
        """``load`` returns the user's scenario with the given changes. ``say``
        shows a note. ``preview`` is called once screening is done, with the provisional analysis
        and the path of its HTML page. ``program`` is the name of chainsim in suggested commands.
        ``is_strict`` makes every check and expectation count; it needs ``options.full``."""
        _check_options(options)
        self._options: Final = options
        self._say: Final = say
        self._preview: Final = preview
        self._program: Final = program
        self.is_strict: Final = is_strict
        grid = OutageGrid(
            lambda point: load(options.overrides.with_settings(point)),
            options.varied,
            options.targets,
            options.length_us,
            options.step_us,
        )
        self.gaps: Final = list(dict.fromkeys(grid.gaps))
        """Sentences that tell the user which outages could not be tested."""
        self._fixed: Final = options.overrides.with_settings(grid.overrides)
        """The overrides that apply to every run."""
        outages = plural(len(grid.outages) * options.seeds, "outage")
        say(
            f"Testing {outages} of {long_duration(options.length_us)}, and the worst starts "
            "between them, in place of the scenario's faults."
        )
        for note in dict.fromkeys(grid.notes):
            say(note)
        self.variants: Final = Variants(
            lambda point: load(self._fixed.with_settings(point)),
            (),
            options.rank,
            outages=grid.outages,
            reloads=False,
            progress=progress,
        )
        name = self.variants.scenarios[self.variants.points[0]].name
        self.folder = out / f"{name}-stress-{_digest(options)[:8]}"
        self.runs = Runs(self.variants, options.seeds, say, grid=grid)
        if not options.full:
            self.runs = ScreenedRuns(
                self.variants,
                options.seeds,
                say,
                grid=grid,
                # Also confirm each row that the report cites, or that decides a limit.
                confirms=[quoted_rows, partial(deciding_rows, self.variants.scenarios)],
                falls_back=True,
                preview=self._on_screened,
            )

    def _on_screened(self, ranking: Ranking, confirmations: int) -> None:
        analysis = self._write(ranking)
        if self._preview:
            self._preview(analysis, self.folder / PAGE)
            self._say(confirmation_notice(confirmations))

    def run(
        self,
        jobs: int,
        where: str,
        progress: Progress | None,
        *,
        resume: bool,
        on_fallback: OnFallback = None,
    ) -> None:
        """Run the outages in ``jobs`` workers. Each finished row is written to a journal in the
        test's folder, from which ``resume`` continues an interrupted test."""
        with closing(Journal(self.folder, self.variants, resume=resume)) as journal:
            self.folder = journal.folder
            if journal.note:
                self._say(journal.note)
            self.runs.run(jobs, progress, where, journal, on_fallback)

    def save(self) -> Analysis:
        """Analyse the finished rows, and write the CSV file and the page. Needs at least one
        row."""
        return self._write(self.runs.ranking(asks_screening=True))

    def _write(self, ranking: Ranking) -> Analysis:
        analysis = Analysis(ranking, self.variants.scenarios, is_strict=self.is_strict)
        rows, extra_columns = rank_cells(analysis.ranking, self.command)
        write_or_refuse(self.folder / ROWS, as_csv(rows, None, extra_columns))
        gaps = self.gaps if ranking.is_complete else [RESUME, *self.gaps]
        write_or_refuse(self.folder / PAGE, stress_page(analysis, self.command, gaps))
        return analysis

    def failing_rows(self) -> list[RunRow]:
        """The runs whose own exit code counts. Unless the test is strict, these are only the runs
        that violate safety."""
        failing = [row for row in self.runs.rows if row.exit_code]
        return [row for row in failing if self.is_strict or row.exit_code == ExitCode.SAFETY]

    def exit_code(self, analysis: Analysis) -> ExitCode:
        """The exit code of the worst run that counts, or that of a breached limit."""
        codes = [ExitCode(row.exit_code or 0) for row in self.failing_rows()]
        if analysis.findings.has_breach:
            codes.append(ExitCode.EXPECTATION)
        if not self.runs.is_complete:
            codes.append(ExitCode.INTERRUPTED)
        return decisive_exit_code(codes)

    def command(self, row: RunRow) -> str | None:
        """The command line that repeats a run; None if the scenario has no file."""
        if not self._options.scenario:
            return None
        start = f"{self._program} run {shell.quote_path(self._options.scenario)}"
        is_seeded = self._options.seeds > 1
        return self.variants.command(start, self._fixed.with_settings, row, seeded=is_seeded)


def _digest(options: Options) -> str:
    """The hash of the options. Their text is that of all releases, so that old tests resume."""
    settings = options.overrides.all_settings()
    texts = [setting.text for setting in settings]
    if (size := options.overrides.validators) is not None:
        before = [
            n for n, it in enumerate(settings, 1) if it.field in ("validators", "calendar.start")
        ]
        texts.insert(max(before, default=0), f"--validators={size}")
    others = msgspec.structs.replace(options.overrides, settings=(), protocol=None, validators=None)
    texts += as_options(others)
    scenario = to_valid_unicode(options.scenario)
    encodable = msgspec.structs.replace(options, scenario=scenario, overrides=texts)
    return sha256(msgspec.json.encode(encodable)).hexdigest()


def _check_options(options: Options) -> None:
    for option, us in (("--for", options.length_us), ("--every", options.step_us)):
        if us <= 0:
            raise Refused(f"{option}: expected a time above zero, like 90m")
    paths = [setting.path for setting in options.overrides.settings]
    paths += (path for path, _ in options.varied)
    for path in paths:
        if path.strip().partition("[")[0] == "faults":
            raise Refused(
                f"{path}: stress replaces the scenario's faults. Choose its outages with --for, "
                "--every and --targets, or vary a fault of your own with run --vary."
            )


class StressTest(Variation):
    """The result of ``stress``: a ranked ``Variation`` with its findings and its page."""

    def __init__(
        self, job: StressJob, values: Mapping[Setting, object], notes: Sequence[str]
    ) -> None:
        analysis = job.save()
        super().__init__(job.runs.rows, values, analysis.ranking, job.command)
        self.findings: Final = analysis.findings
        """The typed findings, which ``stress --json`` has under the same name."""
        self.page: Final = job.folder / PAGE
        """The path of the HTML page; the rows and the journal are beside it."""
        self.notes: Final = tuple(notes)
        """The sentences on how the test was run, which the command prints before its findings."""
        first = section_wordings(analysis)[0]
        verdicts = [verdict for verdict, _ in preamble.remedy_verdicts(self.findings, first.money)]
        self.verdict = " ".join((*(verdicts or [first.title()]), *job.gaps))
        if gap := unchecked_runs_note(analysis.ranking):
            self.verdict += f" {gap}"
        self.exit_code = job.exit_code(analysis)
        limits = list(limit_notes(analysis))
        remarks = [note.text for note in limits if note.tone != "bad"]
        self.verdict = " ".join((self.verdict, *remarks, not_judged_note(self.findings))).rstrip()
        if not job.is_strict:
            unsafe = job.failing_rows()
            self.failures = (
                *(f"{row.title}: {line}" for row in unsafe for line in row.failures),
                *(note.text for note in limits if note.tone == "bad"),
            )
