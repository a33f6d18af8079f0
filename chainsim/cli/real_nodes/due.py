"""``chainsim submit --due``: shows the steps that are due, and writes them as a file."""

from __future__ import annotations

import datetime
import json
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.options import refusing
from chainsim.support.exit_codes import ExitCode
from chainsim.support.output_files import write_or_refuse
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

    with refusing():
        folder = Folder(path)
        height, found = reading.due(folder, date and date.date(), timeout_us, settles=bool(out))
    ready, today = found.ready_for(folder.id), routine.calendar_date(folder, found.business_day)
    if out is not None:
        write_or_refuse(out, routine.file_text(ready, height))
        if early := [it.due for it in ready if it.due > routine.local_date()]:
            output.note(
                f"Warning: {out} has {plural(len(early), 'step')} dated after today, up to "
                f"{max(early)}. Sending it opens days and pays early, which can't be undone."
            )
    if found.until < (date.date() if date else routine.local_date()):
        remedy = "send these steps, and ask again" if date else "give --date for later days"
        output.note(f"The ledger is far behind, so the list ends on {found.until}: {remedy}.")
    if as_json:
        steps = [
            {"due": it.due, "type": it.type, "body": dict(it.fields), "senders": it.senders}
            | {"needs": it.needs, "overdue": found.is_overdue(it, today), "ready": it in ready}
            | {"cost": msgspec.to_builtins(it.cost)}
            for it in found.steps
        ]
        days = {"business_day": found.business_day, "until": found.until}
        listing = {"steps": steps, "queued": found.queued, "exit_code": int(ExitCode.OK)}
        output.write_json({"height": height, **days, **listing})
        return ExitCode.OK
    lines = _lines(found, height, today, dict(folder.spec.genesis.decimals))
    output.write("\n".join(lines) + "\n")
    if out is not None:
        output.write(f"Wrote {plural(len(ready), 'step')} of {folder.id} to {out}.\n")
    return ExitCode.OK


def _lines(found: Due, height: int, today: datetime.date, decimals: Decimals) -> Iterator[str]:
    day = f"the business day is {found.business_day}" if found.business_day else "no day is open"
    count = plural(len(found.steps), "step") if found.steps else "nothing"
    yield f"At height {height}, {day}. Due by {found.until}: {count}."
    for it in found.steps:
        state = "overdue" if found.is_overdue(it, today) else "coming" if it.due > today else "due"
        body = ", ".join(f"{k} = {v if k == 'date' else json.dumps(v)}" for k, v in it.fields)
        needs = f"; needs {it.needs}" if it.needs else ""
        yield f"  {state:7} {it.due}  {' or '.join(it.senders)}: {it.type} {body}".rstrip() + needs
        if cost := it.cost:
            owed, short = (
                amount(n, cost.currency, decimals=decimals) for n in (cost.amount, cost.shortfall)
            )
            lack = f", and is {short} short" if cost.shortfall else ""
            yield f"{'':22}{cost.account} owes {owed}{lack}"
    if found.queued:
        yield f"Queued payments and matched trades, which settle by themselves: {found.queued:,}."
