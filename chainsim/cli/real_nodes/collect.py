"""``chainsim collect``: merges the traces of a deployed network into a run folder."""

from __future__ import annotations

from pathlib import Path

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.options import FOLDER, duration, refusing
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

    with refusing():
        found = Collection(folders, error_us)
        summary = run_recorded(found.scenario, out, "milestones", player=found.play)
        write_file(Path(summary.run_dir) / GENESIS, (found.folder.path / GENESIS).read_bytes())
    show(summary, found.scenario, as_json=as_json)
    if (real := found.real_calendar) is None:
        output.note("Lateness follows the ledger's days, because its dates are historical.")
    else:
        is_mixed = found.folder.spec.genesis.first_business_day < real.since
        output.note(
            "Lateness follows the real calendar: a payment day ends at midnight on this machine."
            + (f" Before {real.since}, it follows the ledger's days." if is_mixed else "")
        )
    if found.cut:
        output.note(
            f"The traces of {', '.join(found.cut)} have lost their ends, as in a power cut. "
            "Blocks and balances are complete, from the archives; checks that need every record "
            "are not judged."
        )
    if found.absent:
        output.note(f"Not judged, for lack of a complete trace: {', '.join(found.absent)}.")
    if found.cut_clients:
        output.note(
            f"The traces of {', '.join(found.cut_clients)} break off, as after a power cut or a "
            "kill. The export has all their executed requests; the summary counts only recorded "
            "requests and results."
        )
    if found.uncollected:
        output.note(
            f"The requests of {', '.join(found.uncollected)} are not judged or counted: their "
            "folders were not collected."
        )
    explained = {*found.cut_clients, *found.uncollected}
    if others := [id_ for id_ in found.unknown if id_ not in explained]:
        output.note(
            f"Not judged: the chain has requests of {', '.join(others)} that are in no "
            "trace. If the copies are complete and no backup was restored, the key was also used "
            "elsewhere. The figures count the requests that were recorded."
        )
    return summary.exit_code
