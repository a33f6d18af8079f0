"""``chainsim report``: renders a recorded run as an HTML page, a Perfetto trace or charts.

Some runs simulate *the protocol alone*, without ledger or clients. The page of such a run shows
only its *account*: a recorded, step-by-step description of what happened.
"""

from __future__ import annotations

from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING

import rich_click as click
from click.exceptions import Exit

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import open_recorded_scenario
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.install_advice import install_command
from chainsim.support.output_kinds import CHART, PERFETTO, REPORT, write_output

if TYPE_CHECKING:
    from chainsim.report.replay.observed import Observed
    from scenarios.schema import Scenario

SLIDES = {"pdf": "charts.pdf", "png": "charts.png", "svg": "charts.svg"}
FORMATS = {"html": run_folder.REPORT, "perfetto": run_folder.PERFETTO, **SLIDES}
"""Format -> default file name in the run folder."""


def require_report_extra(purpose: str, library: str = "Bokeh") -> None:
    """Raises ``Refused``, with install advice, if a library of the ``report`` extra is missing."""
    if find_spec(library.lower()) is not None:
        return
    command = install_command("bokeh", "matplotlib")
    raise Refused(f"{purpose} needs {library}, which isn't installed. Run: {command}")


@click.command("report")
@click.argument("run", default=run_folder.LAST, shell_complete=options.complete_run)
@options.written_file("Output file.  [default: report.html, perfetto.json or charts.* in RUN]")
@click.option(
    "--format",
    "format_",
    type=click.Choice(list(FORMATS)),
    help="A page that opens offline, a trace for ui.perfetto.dev, or charts for slides.  "
    "[default: by the extension of -o, or html]",
)
@options.trusted_code
def command(run: str, target: Path | None, format_: str | None) -> None:
    """Render a recorded run as an offline HTML page, a Perfetto trace, or charts.

    RUN is a path, a unique prefix of a name in runs/, or @last (the default). The run is
    replayed to trace its messages, unless it stored them. If the replay differs, or would take
    thousands of blocks, the page shows the recorded data and lists what is missing.

    Charts are drawn from the recording: one PDF page, PNG file or SVG file per chart.
    """
    format_ = _format_of(target, format_)
    folder = run_folder.find(run)
    target = target or folder / FORMATS[format_]
    if format_ == "html" and _is_protocol_alone(folder):
        _write_account_page(folder, target)
        return
    if format_ in SLIDES:
        require_report_extra("A chart", "Matplotlib")
    if format_ != "perfetto":
        require_report_extra("A report")
    if format_ in SLIDES:
        _write_charts(folder, target)
        return
    kind = PERFETTO if format_ == "perfetto" else REPORT
    options.refuse_unwritable(target, kind)
    with open_recorded_scenario(folder) as (scenario, lost_code):
        observed = _observed(scenario, folder, lost_code, slices=format_ == "perfetto")
        text = _render(observed, format_)
    write_output(target, kind, text)
    recording = observed.recording
    if recording is None:  # the replay succeeded; say how many of its messages the page shows
        output.note(str(observed.messages.thinning))
    else:
        output.note(f"Drawn from the recording: {recording.why}.\nMissing: {recording.missing}.")
    output.write(f"{target}\n")


def _format_of(target: Path | None, stated: str | None) -> str:
    """The stated format, or else that of the extension. Raises ``Refused`` if they disagree."""
    if target is None:
        return stated or "html"
    by_suffix = {Path(file).suffix: name for name, file in FORMATS.items()}
    implied = by_suffix.get(target.suffix.lower(), "html")
    format_ = stated or implied
    if format_ in SLIDES and format_ != implied:
        raise Refused(f"-o {target}: expected a name that ends in .{format_}")
    options.refuse_other_format(target, Path(FORMATS[format_]).suffix)
    return format_


def _is_protocol_alone(folder: Path) -> bool:
    from chainsim.runs.replay import read_recorded_summary

    recorded = read_recorded_summary(folder)
    return recorded is not None and recorded.schedule is not None


def _write_account_page(folder: Path, target: Path) -> None:
    """Write the page of a run of the protocol alone, from its recorded account."""
    from chainsim.report.pages.account_page import account_page
    from chainsim.report.replay.observed import read_summary

    summary = read_summary(folder)
    assert summary.schedule
    write_output(target, REPORT, account_page(summary, summary.schedule))
    output.write(f"{target}\n")


def _write_charts(folder: Path, target: Path) -> None:
    from chainsim.chain.schema import NO_LEDGER
    from chainsim.report.exports.slides import files_of, read_run, write

    for file in files_of(target):
        options.refuse_unwritable(file, CHART)
    with output.writing(target), output.drawing():
        run = read_run(folder, folder.name)
        written = write([run], target)
    if run.summary.schedule:
        output.note(f"The charts are empty, because {NO_LEDGER}.")
    output.write("".join(f"{path}\n" for path in written))


def _observed(scenario: Scenario, folder: Path, lost_code: str, *, slices: bool) -> Observed:
    """Replays a run to collect the data for its report. ``lost_code`` says which of the user's code
    prevents that, and ``slices`` asks for the spans of a Perfetto trace."""
    from chainsim.cli.common.progress import run_progress_callback
    from chainsim.report.replay.observed import Diverged, Stopped, observe

    try:
        with run_progress_callback(scenario) as progress:
            return observe(scenario, folder, progress, slices=slices, lost_code=lost_code)
    except Stopped:
        output.note("Interrupted: no report was written.")
        raise Exit(ExitCode.INTERRUPTED) from None
    except Diverged as error:
        output.note(f"{folder}: {error}\nNo report was written: the files are from different runs.")
        raise Exit(ExitCode.DIVERGED) from None


def _render(observed: Observed, format_: str) -> str:
    if format_ == "perfetto":
        from chainsim.report.exports.perfetto import trace

        return trace(observed)
    from chainsim.report.pages.page import page

    return page(observed)
