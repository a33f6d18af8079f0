"""``chainsim designs``: says which design of a network is better, and at what.

A *design* is a scenario that says who runs the validators, where, and with which standby sites.
``chainsim.api.designs`` lists the designs and writes the page; ``designs_view`` prints the table.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import complete, load
from chainsim.results.storage import run_folder
from chainsim.support.output_kinds import DESIGNS_PAGE
from chainsim.support.system.cores import available_cores


@click.command("designs")
@click.argument(
    "scenarios", metavar="NAME|FILE...", nargs=-1, required=True, shell_complete=complete
)
@click.option("--vary", metavar="PATH=A,B", multiple=True, help="Make a design of each value.")
@click.option("--protocol", metavar="A,B", help="Make a design of each: pbft, qbft, besu or raft.")
@click.option("--validators", metavar="A,B", help="Make a design of each number of validators.")
@options.overrides_option("Override a scenario value in every design. Repeatable.")
@click.option(
    "--for",
    "length_us",
    metavar="TIME",
    default="2h",
    callback=options.duration,
    help="The time for which a city is lost.  [default: 2h]",
)
@click.option(
    "--fault",
    "faults",
    metavar="FAULT",
    multiple=True,
    help='A further outage for every design, like "crash bank-a at=15:00 for=1h". Repeatable.',
)
@click.option(
    "--group",
    metavar="WHO",
    multiple=True,
    help="The attackers, like role:exchange. Repeatable.  [default: all but the state]",
)
@click.option(
    "--label",
    "labels",
    metavar="NAME",
    multiple=True,
    help="A design's display name; give one per design, in order.",
)
@options.written_file("The HTML page.  [default: a new file in runs]")
@options.jobs_per_core_option("Worker processes.")
@options.as_json
def command(
    scenarios: tuple[str, ...],
    vary: tuple[str, ...],
    protocol: str | None,
    validators: str | None,
    overrides: tuple[str, ...],
    length_us: int,
    faults: tuple[str, ...],
    group: tuple[str, ...],
    labels: tuple[str, ...],
    target: Path | None,
    jobs: int | None,
    as_json: bool,
) -> int:
    """Compare two to four designs of a network, and write a page on them.

    The table says who controls each design, what the loss of a city costs, and how soon payments
    are final. Every design meets the same outages, in place of its own faults. A question that
    can't be answered for all designs is left out, with the reason. The page has the command that
    repeats each answer. Exits with 0 whichever design is better.

    \b
    chainsim designs sovereign-week week-standby week-seven-seats
    chainsim designs sovereign-week --protocol pbft,raft
    """
    from chainsim.api.arguments import changes_of
    from chainsim.api.designs import designs_of, save_page
    from chainsim.cli.common.progress import run_until_stopped
    from chainsim.cli.plan_network.designs_view import DesignsView
    from chainsim.cli.write_and_run.fault_options import (
        parse_validator_counts,
        refuse_unquoted_fault,
    )
    from chainsim.cli.write_and_run.vary import parse_vary_options, values_of
    from chainsim.studies.designs.memo.wording import Memo
    from chainsim.studies.designs.study import DesignStudy

    refuse_unquoted_fault(scenarios, faults)
    designs = designs_of(
        scenarios,
        partial(load, to_run=True),
        changes_of(overrides, None, None),
        protocols=values_of(protocol or ""),
        sizes=() if validators is None else parse_validator_counts(validators),
        varied=parse_vary_options(vary),
        labels=labels,
    )
    if target is None:
        options.refuse_unwritable_folder(run_folder.RUNS)
    else:
        options.refuse_other_format(target, ".html")
        options.refuse_unwritable(target, DESIGNS_PAGE)
    study = DesignStudy(
        designs, length_us=length_us, faults=faults, group=group, program=output.invocation()
    )

    def memo_so_far() -> Memo:
        return Memo(study.comparison(), has_group=bool(group))

    jobs = jobs or available_cores()
    with DesignsView(memo_so_far, is_quiet=as_json) as view:
        view.print_designs()
        work = partial(study.run, jobs, view.print_row, view.show_progress, view.warn_of_time)
        stop_code = run_until_stopped(work, jobs)
    view.print_conclusion()
    memo = memo_so_far()
    page = save_page(memo, target)
    if as_json:
        head = {"interrupted": bool(stop_code), "page": page.as_posix(), "verdict": memo.verdict()}
        output.write_json(head | {"notes": memo.notes(), "findings": memo.comparison})
    else:
        output.line(f"The page, with the command for each answer, is {page}")
    return stop_code
