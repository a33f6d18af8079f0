"""``chainsim compare``: shows the differences between recorded runs, as a table or HTML."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.study_run.report import require_report_extra
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.output_kinds import COMPARISON, write_output
from scenarios.support import shell
from scenarios.support.data_files import shipped

if TYPE_CHECKING:
    from chainsim.report.comparison.differences import Comparison


@click.command("compare")
@click.argument("runs", metavar="[RUN]...", nargs=-1, shell_complete=options.complete_run)
@click.option("--all", "everything", is_flag=True, help="Show equal values and all details too.")
@click.option(
    "--label",
    "labels",
    metavar="NAME",
    multiple=True,
    help="A run's display name; give one per run, in order.  [default: its folder]",
)
@options.written_file("Also write an HTML file with charts and every value.")
@options.as_json
@options.verbose
def command(
    runs: tuple[str, ...],
    everything: bool,
    labels: tuple[str, ...],
    target: Path | None,
    as_json: bool,
) -> int:
    """Show the differences between recorded runs.

    Each RUN is a path, a unique prefix of a name in runs/, @prev, or @last (the default). A single
    run is compared with the one before it. If @last is given, prefixes don't match that run.
    Nothing is executed. Traces of the same scenario are compared up to the first milestone that
    differs. Exits with 0 if the runs are equal, otherwise with 1. To compare scenarios, use the
    command designs.
    """
    if len(runs) < 2:
        with _pointing_to_designs(runs):
            later = run_folder.find(runs[0] if runs else run_folder.LAST)
        runs = tuple(map(run_folder.as_path_argument, (run_folder.run_before(later), later)))
    if labels and len(labels) != len(runs):
        raise Refused(f"got {len(labels)} labels for {len(runs)} runs: give one --label per run")
    if len(set(labels)) < len(labels):
        raise Refused("two runs have the same --label")
    if target is not None:
        options.refuse_other_format(target, ".html")
        require_report_extra("HTML")
        require_report_extra("HTML", "Matplotlib")
        options.refuse_unwritable(target, COMPARISON)
    from chainsim.cli.study_run.compare_view import print_comparison
    from chainsim.report.comparison.differences import compare

    last = [run_folder.find(run) for run in runs if run_folder.means_last_run(run)]
    with _pointing_to_designs(runs):
        folders = [run_folder.find(run, taken=last) for run in runs]
    compared = compare(folders, labels)
    if len(set(folders)) < len(folders):
        output.note(f"The same run is given more than once: {', '.join(map(str, folders))}")
    if target is not None:
        _write_html_page(compare(folders, labels, name_by_difference=True), folders, target)
    if as_json:
        output.write_json(_comparison_json(compared))
    else:
        verbose = options.is_verbose()
        print_comparison(output.console(), compared, verbose=verbose, everything=everything)
    if target is not None and not as_json:
        output.write(f"{target}\n")
    return ExitCode.OK if compared.equal else ExitCode.EXPECTATION


@contextmanager
def _pointing_to_designs(arguments: tuple[str, ...]) -> Iterator[None]:
    """Context for finding runs, which names the command ``designs`` if the user may have meant it.
    A scenario's name is also a prefix of its runs' names, so it is no error in itself."""
    scenarios = [word for word in arguments if word in shipped() or Path(word).suffix == ".toml"]
    are_designs = len(set(scenarios)) == len(arguments) > 1
    words = scenarios if are_designs else [*scenarios[:1], "OTHER"]
    pointer = f"To compare scenarios, use: {output.invocation()} designs {shell.join(words)}"
    try:
        yield
    except run_folder.RunNotFound as error:
        if not scenarios:
            raise
        raise Refused(f"{str(error).removesuffix('.')}. {pointer}") from None
    if are_designs:
        output.note(f"This compares recorded runs. {pointer}")


def _write_html_page(compared: Comparison, folders: list[Path], target: Path) -> None:
    """Writes the HTML page. If the charts can't be drawn, the page says why."""
    from chainsim.report.comparison.differences import run_display_names
    from chainsim.report.drawing.figure_files import svg
    from chainsim.report.exports.slides import charts, read_run
    from chainsim.report.pages.page import comparison
    from chainsim.report.replay.observed import NoSummary

    drawn, missing = [], ""
    try:
        runs = [read_run(*pair) for pair in zip(folders, compared.runs, strict=True)]
        with output.drawing():
            drawn = [(chart.sentence, svg(chart.figure)) for chart in charts(runs)]
    except NoSummary as error:
        missing = str(error)
    write_output(
        target, COMPARISON, comparison(compared, run_display_names(folders), drawn, missing)
    )


def _comparison_json(compared: Comparison) -> dict[str, object]:
    fields = ("section", "name", "values", "change", "equal")
    rows = [{field: getattr(row, field) for field in fields} for row in compared.rows]
    return {
        "equal": compared.equal,
        "runs": compared.runs,
        "rows": rows,
        "partings": compared.partings,
        "effect": compared.effect,
    }
