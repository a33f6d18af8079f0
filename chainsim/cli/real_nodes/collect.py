"""``chainsim collect``: merges the traces of a deployed network into a run folder.

Each real node records its own events in a *trace*. The merged traces are checked and summarised
like a simulated run, and notes say what could not be judged because some are incomplete.
"""

from pathlib import Path

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.options import FOLDER, duration, refuse_file_errors
from chainsim.cli.common.run_output import show
from chainsim.results.storage.run_folder import GENESIS
from chainsim.support.output_files import write_file


@click.command("collect")
@click.argument("folders", metavar="FOLDER...", type=FOLDER, nargs=-1, required=True)
@options.out("Parent directory of the run folder.")
@click.option(
    "--clock-error",
    "error_us",
    metavar="TIME",
    default="100ms",
    callback=duration,
    help="Maximum clock offset between any two machines.  [default: 100ms]",
)
@options.trusted_code
@options.as_json
@options.verbose
def command(folders: tuple[Path, ...], out: Path, error_us: int, as_json: bool) -> int:
    """Merge the traces of a deployed network into a run folder, and check them.

    FOLDER is a node's folder, or a folder that contains several. Keys and data/ aren't needed.
    If you collect copies, copy the parties' folders first, so that no party's copy has results
    newer than the validators' copies. For several machines, set --clock-error.
    """
    from chainsim.processes.deployed.collect import Collection
    from chainsim.runs.folder_writing.recorded import run_recorded

    with refuse_file_errors():
        traces = Collection(folders, error_us)
        summary = run_recorded(traces.scenario, out, "milestones", player=traces.play)
        write_file(Path(summary.run_dir) / GENESIS, (traces.folder.path / GENESIS).read_bytes())
    show(summary, traces.scenario, as_json=as_json)
    # Say by which calendar a payment counts as late: the real one, or the ledger's business days.
    if (real := traces.real_calendar) is None:
        output.note("Lateness follows the ledger's days, because its dates are historical.")
    else:
        is_mixed = traces.folder.spec.genesis.first_business_day < real.since
        output.note(
            "Lateness follows the real calendar: a payment day ends at midnight on this machine."
            + (f" Before {real.since}, it follows the ledger's days." if is_mixed else "")
        )
    if traces.cut:
        output.note(
            f"The traces of {', '.join(traces.cut)} have lost their ends, as in a power cut. "
            "Blocks and balances are complete, from the archives; checks that need every record "
            "are not judged."
        )
    if traces.absent:
        output.note(f"Not judged, for lack of a complete trace: {', '.join(traces.absent)}.")
    if traces.cut_clients:
        output.note(
            f"The traces of {', '.join(traces.cut_clients)} break off, as after a power cut or a "
            "kill. The export has all their executed requests; the summary counts only recorded "
            "requests and results."
        )
    if traces.uncollected:
        output.note(
            f"The requests of {', '.join(traces.uncollected)} are not judged or counted: their "
            "folders were not collected."
        )
    explained = {*traces.cut_clients, *traces.uncollected}
    if others := [id_ for id_ in traces.unknown if id_ not in explained]:
        output.note(
            f"Not judged: the chain has requests of {', '.join(others)} that are in no "
            "trace. If the copies are complete and no backup was restored, the key was also used "
            "elsewhere. The figures count the requests that were recorded."
        )
    return summary.exit_code
