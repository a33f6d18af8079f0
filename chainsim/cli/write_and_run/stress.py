"""``chainsim stress``: finds the outages that hold up most money, and writes a page on them.

This module parses the options and prints the results; ``chainsim.api.stress`` does the work. Money
is *held up* while payments or trades wait because of an outage. By default, each outage is first
*screened* (estimated without simulating consensus), and only the worst are then simulated in full.
"""

from __future__ import annotations

import csv
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import rich_click as click
from click.exceptions import Exit

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import complete, load
from chainsim.support.exit_codes import DISK_FULL, ExitCode, Refused
from chainsim.support.system.cores import available_cores

if TYPE_CHECKING:
    from chainsim.api.stress import StressJob


@click.command("stress")
@click.argument("scenario", metavar="NAME|FILE", shell_complete=complete)
@click.option(
    "--for",
    "length_us",
    metavar="TIME",
    default="2h",
    callback=options.duration,
    help="The length of each outage.  [default: 2h]",
)
@click.option(
    "--every",
    "step_us",
    metavar="TIME",
    default="2h",
    callback=options.duration,
    help="The time between two starts.  [default: 2h]",
)
@click.option(
    "--targets",
    metavar="A,B,C",
    default="",
    help="What to take down: each party, city, validator or owner; pairs of the five most "
    "critical institutions; software (all validators); or single targets by id or name.  "
    "[default: cities, parties, entry nodes, a sole leader]",
)
@click.option("--full", is_flag=True, help="Simulate consensus in every outage, which is slower.")
@options.protocol
@options.validators
@options.overrides_option("Override a scenario value, such as calendar.extension=1h. Repeatable.")
@click.option(
    "--vary",
    metavar="PATH=A,B,C",
    multiple=True,
    help="Compare remedies with the first value, or repeat the test on the logs of several days.",
)
@click.option(
    "--seeds",
    type=click.IntRange(1, 1000),
    default=1,
    help="Repeat the test with this many consecutive seeds.  [default: 1]",
)
@click.option(
    "--rank",
    metavar="FIGURE",
    default="value_held_up",
    help="The figure that ranks the outages.  [default: value_held_up]",
)
@options.out("Parent directory of the test's folder.")
@click.option("--resume", is_flag=True, help="Continue an interrupted test with the same options.")
@options.jobs_per_core_option("Worker processes.")
@options.executor("outages")
@options.as_json
@click.option("--csv", "as_csv", is_flag=True, help="Print one CSV row per outage.")
@options.junit
@click.option(
    "--strict",
    is_flag=True,
    help="Fail if any outage misses an expectation; implies --full. "
    "--junit and --set expect.KEY imply it.",
)
def command(
    scenario: str,
    length_us: int,
    step_us: int,
    targets: str,
    full: bool,
    protocol: str | None,
    validators: int | None,
    overrides: tuple[str, ...],
    vary: tuple[str, ...],
    seeds: int,
    rank: str,
    out: Path,
    resume: bool,
    jobs: int | None,
    where: str,
    as_json: bool,
    as_csv: bool,
    junit: Path | None,
    strict: bool,
) -> int:
    """Find the outages that hold up most money, and write a page on them.

    Each city, party and entry node is taken down in turn, all through the opening hours. These
    outages replace the scenario's own faults. The scenario needs assets and days of 24 hours.

    A run must last 30 minutes beyond its outage, so a shorter scenario is lengthened. If that would
    add transactions, late outages are left out with a warning instead.

    The test exits with 1 if an outage breaches one of the scenario's upper bounds on held-up, late
    or failed value.

    The test's folder gets stress.html and rows.csv. --resume reads its journal.jsonl and
    starts.jsonl.
    """
    from chainsim.api import variation_export
    from chainsim.api.arguments import changes_of
    from chainsim.api.stress import PAGE, RESUME, Options, StressJob, states_expectation
    from chainsim.api.varying import rank_cells
    from chainsim.cli.common.junit_file import collect_junit_suites
    from chainsim.cli.common.progress import run_until_stopped
    from chainsim.cli.common.sweep_progress import count_progress_callback
    from chainsim.cli.write_and_run import vary as varying
    from chainsim.cli.write_and_run.stress_view import show_findings, show_limits, show_provisional
    from chainsim.explore.sweep.executors import LOCAL

    strict = strict or junit is not None  # CI must not read a report with unchecked rows
    with collect_junit_suites(junit, scenario) as suites:
        if as_json and as_csv:
            raise Refused("--json and --csv exclude each other")
        options.refuse_unwritable_folder(out)
        # Unless the user chose --jobs, say so if the work falls back to a single process.
        on_fallback = None if jobs else output.note
        if jobs is None:
            jobs = available_cores() if where == LOCAL else 1
        varied = varying.parse_vary_options(vary)
        changes = changes_of(overrides, protocol, validators)
        strict = strict or states_expectation(changes, varied)
        chosen = Options(
            scenario=scenario,
            overrides=changes,
            varied=varied,
            targets=_parse_targets(targets),
            length_us=length_us,
            step_us=step_us,
            seeds=seeds,
            rank=rank,
            full=full or strict,
        )
        if strict and not full:
            output.note("Every outage runs in full, because screening checks nothing.")
        with count_progress_callback("scenarios prepared") as show:
            job = StressJob(
                chosen,
                partial(load, scenario, to_run=True),
                out,
                say=output.note,
                progress=show,
                preview=show_provisional,
                program=output.invocation(),
                is_strict=strict,
            )
        if chosen.full and (
            warning := job.variants.long_run_warning(seeds, jobs, may_screen=False)
        ):
            output.note(f"warning: {warning}")
        with _suggest_resume_if_disk_full(job), count_progress_callback("runs") as show:
            work = partial(job.run, jobs, where, show, resume=resume, on_fallback=on_fallback)
            stop_code = run_until_stopped(work, jobs)

        code = stop_code
        if job.runs.rows:
            with _suggest_resume_if_disk_full(job):
                analysis = job.save()
            rows, extra_columns = rank_cells(analysis.ranking, job.command)
            if as_csv:
                output.write(variation_export.as_csv(rows, None, extra_columns))
            elif as_json:
                head = {
                    "ranked_by": analysis.ranking.figure,
                    "interrupted": not job.runs.is_complete,
                    "page": (job.folder / PAGE).as_posix(),
                    "gaps": job.gaps,
                    "findings": analysis.findings,
                }
                output.write_json(head | variation_export.as_json(rows, None, extra_columns))
            else:
                show_findings(output.console(), analysis, job.command, job.gaps)
            show_limits(output.console(stderr=as_csv or as_json), analysis, job.command)
            say = output.note if as_csv or as_json else output.line
            say(f"The page is {job.folder / PAGE}")
            if job.runs.is_complete:
                code = job.exit_code(analysis)
        varying.report_runs(job.runs, scenario, suites, names_failure=strict)
        if not job.runs.is_complete:
            output.note(RESUME)
        return code


def _parse_targets(text: str) -> tuple[str, ...]:
    """The words of ``--targets``. A name may have an apostrophe or, in double quotes, a comma."""
    words = next(csv.reader([" ".join(text.split())], skipinitialspace=True))
    return tuple(word.strip() for word in words if word.strip())


@contextmanager
def _suggest_resume_if_disk_full(job: StressJob) -> Iterator[None]:
    """If the disk fills up, tell the user to go on with ``--resume``, which keeps finished runs."""
    from chainsim.api.stress import RESUME

    try:
        yield
    except Refused as refusal:
        if not isinstance(refusal.__context__, OSError):
            raise
        raise Refused(f"{refusal} {RESUME}") from None
    except OSError as error:
        if error.errno not in DISK_FULL:
            raise
        output.note(f"Error: no space is left on the disk for {job.folder}. Free some space.")
        output.note(RESUME)
        raise Exit(ExitCode.INTERNAL) from None
