"""``chainsim submit --due``: lists the routine transactions that are due on a real network.

Nothing happens on the ledger by itself: some party must send each *step*, such as opening a
business day or paying a coupon. With ``--out``, the party's own steps are written to a file that it
can submit.
"""

from __future__ import annotations

import datetime
import json
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.options import refuse_file_errors
from chainsim.support.exit_codes import ExitCode
from chainsim.support.output_kinds import DUE_STEPS, write_output
from chainsim.support.text.amounts import amount
from chainsim.support.text.quantities import plural

if TYPE_CHECKING:
    from chainsim.processes.deployed.routine import Due
    from scenarios.values.money import Decimals

due = click.option(
    "--due", "shows_due", is_flag=True, help="Without TYPE: show the day and the steps due."
)
date = click.option(
    "--date",
    metavar="DATE",
    type=click.DateTime(["%Y-%m-%d"]),
    help="With --due: list the steps up to this date.  [default: today]",
)
out = options.file("--out", "With --due: write the steps that this party can send, for --file.")


def show(
    path: Path, date: datetime.datetime | None, out: Path | None, timeout_us: int, as_json: bool
) -> int:
    """Prints what is due by ``date``, and writes the party's own steps to ``out``.

    The text marks each step as ``coming``, ``due`` or ``overdue``, relative to today's date on this
    machine. The JSON has these fields:

    - ``height``, ``business_day``: The block at which the ledger was read, and its business day.
    - ``until``: The last date that the list covers.
    - ``queued``: The number of queued payments and matched trades, which settle by themselves. A
      party without a validator sees only its own trades and queued payments.
    - ``exit_code``: It is 0 even if steps are overdue.
    - ``steps``: The due steps in the order to send them, each with the following fields.
    - ``due``, ``overdue``: The step's date, and whether that has passed.
    - ``type``, ``body``: The transaction, with the fields that the ledger determines.
    - ``senders``: The parties of which one must send it.
    - ``needs``: A value that a person must supply, or a step that must come first.
    - ``ready``: Whether ``--out`` writes it.
    - ``cost``: Null, or the ``account``, ``currency``, ``amount`` and ``shortfall`` of a
      ``COUPON_PAY`` or ``REDEEM``: in minor units, before tax, and at today's balances and rates.
      Only the issuer, the central bank and validators see it.
    """
    from chainsim.processes.deployed import reading, routine
    from chainsim.processes.deployed.folder import Folder

    if out is not None:
        options.refuse_unwritable(out, DUE_STEPS)
    with refuse_file_errors():
        folder = Folder(path)
        height, agenda = reading.due(folder, date and date.date(), timeout_us, settles=bool(out))
    ready, today = agenda.ready_for(folder.id), routine.calendar_date(folder, agenda.business_day)
    if out is not None:
        write_output(out, DUE_STEPS, routine.submit_file_text(ready, height))
        if early := [step.due for step in ready if step.due > routine.local_date()]:
            output.note(
                f"Warning: {out} has {plural(len(early), 'step')} dated after today, up to "
                f"{max(early)}. Sending it opens days and pays early, which can't be undone."
            )
    if agenda.until < (date.date() if date else routine.local_date()):
        remedy = "send these steps, and ask again" if date else "give --date for later days"
        output.note(f"The ledger is far behind, so the list ends on {agenda.until}: {remedy}.")
    if as_json:
        steps = [
            {"due": step.due, "type": step.type, "body": dict(step.fields), "senders": step.senders}
            | {
                "needs": step.needs,
                "overdue": agenda.is_overdue(step, today),
                "ready": step in ready,
            }
            | {"cost": msgspec.to_builtins(step.cost)}
            for step in agenda.steps
        ]
        days = {"business_day": agenda.business_day, "until": agenda.until}
        listing = {"steps": steps, "queued": agenda.queued, "exit_code": int(ExitCode.OK)}
        output.write_json({"height": height, **days, **listing})
        return ExitCode.OK
    lines = _lines(agenda, height, today, dict(folder.spec.genesis.decimals))
    output.write("\n".join(lines) + "\n")
    if out is not None:
        output.write(f"Wrote {plural(len(ready), 'step')} of {folder.id} to {out}.\n")
    return ExitCode.OK


def _lines(agenda: Due, height: int, today: datetime.date, decimals: Decimals) -> Iterator[str]:
    day = f"the business day is {agenda.business_day}" if agenda.business_day else "no day is open"
    count = plural(len(agenda.steps), "step") if agenda.steps else "nothing"
    yield f"At height {height}, {day}. Due by {agenda.until}: {count}."
    for step in agenda.steps:
        state = (
            "overdue" if agenda.is_overdue(step, today) else "coming" if step.due > today else "due"
        )
        body = ", ".join(f"{k} = {v if k == 'date' else json.dumps(v)}" for k, v in step.fields)
        needs = f"; needs {step.needs}" if step.needs else ""
        yield (
            f"  {state:7} {step.due}  {' or '.join(step.senders)}: {step.type} {body}".rstrip()
            + needs
        )
        if cost := step.cost:
            owed, short = (
                amount(n, cost.currency, decimals=decimals) for n in (cost.amount, cost.shortfall)
            )
            lack = f", and is {short} short" if cost.shortfall else ""
            yield f"{'':22}{cost.account} owes {owed}{lack}"
    if agenda.queued:
        yield f"Queued payments and matched trades, which settle by themselves: {agenda.queued:,}."
