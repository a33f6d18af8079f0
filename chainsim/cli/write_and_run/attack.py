"""``chainsim attack``: shows what a group of validators could do to a market.

For each *goal*, such as halting the ledger, the group's attack is tried in a simulated run (its
``demonstration``). The results go to the terminal and to an HTML page, which the output calls the
*sheet*. ``chainsim.api.attack`` does the work.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import complete, load
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.system.cores import available_cores
from chainsim.support.text.columns import align_columns
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.studies.attack.wording import AttackWording
    from scenarios.schema import Scenario


@click.command("attack")
@click.argument("scenario", metavar="NAME|FILE", shell_complete=complete)
@click.argument("who", nargs=-1)
@options.protocol
@options.validators
@options.overrides_option("Override a scenario value, such as clients.replies=quorum. Repeatable.")
@options.out("Parent directory of the test's folder.")
@options.jobs_per_core_option("Worker processes.")
@options.as_json
@options.verbose
@click.option(
    "--strict",
    is_flag=True,
    help="Fail if a goal is possible that fewer seats would prevent, or WHO are all leaders.",
)
def command(
    scenario: str,
    who: tuple[str, ...],
    protocol: str | None,
    validators: int | None,
    overrides: tuple[str, ...],
    out: Path,
    jobs: int | None,
    as_json: bool,
    strict: bool,
) -> int:
    """Show what a group of validators could do to the others.

    WHO are ids of validators, or selectors such as role:exchange, city:dubai and owner:NAME.
    Without them, the scenario's groups are listed. Each attack is saved as a scenario file.
    """
    from chainsim.api import loading
    from chainsim.api.arguments import changes_of
    from chainsim.api.attack import AttackJob, AttackTest
    from chainsim.cli.common.progress import run_until_stopped
    from chainsim.cli.common.sweep_progress import count_progress_callback

    changes = changes_of(overrides, protocol, validators)
    loaded = load(scenario, changes)
    if not who:
        if strict:
            raise Refused("--strict needs the validators to test, such as role:exchange")
        _list_groups(loaded, scenario, as_json=as_json)
        return ExitCode.OK
    options.refuse_unwritable_folder(out)
    job = AttackJob(
        loaded, who, out, lambda extra: loading.load(scenario, changes.with_settings([extra]))
    )
    if warning := job.long_run_warning():
        output.note(f"warning: {scenario}: {warning}")
    on_fallback = None if jobs else output.note
    jobs = jobs or available_cores()
    with count_progress_callback("attacks") as show:
        stop_code = run_until_stopped(partial(job.run, jobs, show, on_fallback), jobs)
    wording = job.save()
    test = AttackTest(wording, job.folder)
    if as_json:
        head = {"interrupted": bool(stop_code), "page": str(job.page), "verdict": test.verdict}
        output.write_json(head | {"notes": test.notes, "findings": test.findings})
    else:
        _print_goals(wording, job.page)
    if strict or test.exit_code == ExitCode.INTERNAL:
        return stop_code or test.exit_code
    return stop_code


def _list_groups(scenario: Scenario, argument: str, *, as_json: bool) -> None:
    """Prints the groups that the user could name, such as ``role:exchange``, with their members."""
    from chainsim.studies.attack.members import groups_of

    validators = [seat.id for seat in scenario.validators]
    groups = {}
    for selector, nodes in groups_of(scenario).items():
        if seated := [id_ for id_ in nodes if id_ in validators]:
            groups[selector] = seated
    if as_json:
        output.write_json({"groups": groups})
        return
    rows = [
        (selector, f"{len(seated)} of {len(validators)}  {', '.join(seated)}")
        for selector, seated in groups.items()
    ]
    for line in align_columns(rows):
        output.line(line)
    example = shell.join((argument, max(groups, key=lambda selector: len(groups[selector]))))
    output.line(f"Name groups or validators, as in: {output.invocation()} attack {example}")


def _print_goals(wording: AttackWording, page: Path) -> None:
    """Prints a table of the goals and whether the group reaches them, and the suggested remedy. The
    notes on method and assumptions follow only if they fit on the screen, or with ``--verbose``."""
    from rich.console import Group
    from rich.table import Column, Table
    from rich.text import Text

    console = output.console()
    goals = wording.findings.goals
    table = Table(
        Column("They try to", no_wrap=True),
        Column("Needs", justify="center", no_wrap=True),
        Column("", no_wrap=True),
        Column("What happened", overflow="fold"),
        box=None,
        padding=(0, 1, 0, 0),
        pad_edge=False,
    )
    for row in goals:
        label, needs, answer, happened = wording.cells(row)
        table.add_row(label, needs, Text(answer, "bold red" if row.is_open else ""), Text(happened))
    answers = Group(
        Text(f"{wording.title()}\n{wording.verdict()}", style="bold"),
        table,
        Text(" ".join(wording.powers())),
        *(Text(alarm, style="bold red") for alarm in wording.alarms()),
        Text(" ".join(("Remedy:", *wording.remedy())), style="bold"),
    )
    method = Text(" ".join((*wording.remarks(), *wording.assumptions())), style="dim")
    settings = [Text(wording.leader_option(), "bold")] if wording.leader_option() else []
    closing = Text(f"{wording.limits()}\nThe sheet, with all assumptions, is {page}", style="dim")
    if runs := [row.demonstration for row in goals if row.demonstration]:
        # Suggest the most telling attack: one that succeeded, with the largest amount.
        file = max(runs, key=lambda run: (bool(run.reached), run.subject.amount)).file
        closing.append(f"\nTo see an attack: {output.invocation()} run {shell.quote(file)}")

    def fits(*parts: Group | Text) -> bool:
        lines = console.render_lines(Group(*parts, *settings))
        return options.is_verbose() or len(lines) < console.height

    # On a small screen, cut each explanation to one line, so that the headline doesn't scroll away.
    # A pipe or a file has no screen, and gets every finding whole.
    if console.file.isatty() and not fits(answers, closing):
        for cell in table.columns[-1].cells:
            assert isinstance(cell, Text)
            cell.no_wrap, cell.overflow = True, "ellipsis"
    console.print(answers)
    for setting in settings:
        console.print(setting, soft_wrap=True)  # so that it can be copied whole
    if fits(answers, method, closing):
        console.print(method)
    console.print(closing, soft_wrap=True)
