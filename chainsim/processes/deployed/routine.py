"""Lists the routine transactions that are due on a deployed ledger, and writes a file to send them.

A *step* is one such transaction, such as opening a business day or paying a coupon. The ledger
doesn't take these steps by itself, so a party has to submit them.

Each step gets a *reference* (idempotency key). The ledger keeps the first result for a reference
for good, even if it is a refusal. So the reference includes the height at which the step was
listed. Sending the same file twice then has no further effect, while a later listing gives a
refused step a new reference, and thus another chance.
"""

import datetime
import json
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from chainsim.processes.deployed.folder import Folder
from chainsim.support import wall_clock
from nodes.ledger.due import DAY_OPEN, Cost, DueStep, amount_owed, steps_due
from nodes.ledger.execution import Ledger
from nodes.ledger.store import kinds

MAX_AHEAD: Final = datetime.timedelta(days=366)
"""A listing looks at most this far beyond the ledger's current business day."""
HISTORICAL: Final = datetime.timedelta(days=31)
"""A ledger may re-enact past dates. It is taken to do so if its business day is more than this long
before the day of deployment. Its steps then aren't compared with today's date."""


class Due(msgspec.Struct, frozen=True):
    """The steps that are due by the date ``until``, in the order to send them."""

    business_day: datetime.date | None
    until: datetime.date
    steps: tuple[DueStep, ...]
    queued: int
    """The number of queued payments and matched trades, which the ledger settles by itself."""

    def is_overdue(self, step: DueStep, today: datetime.date) -> bool:
        """Whether the step's date has passed; ``today`` is the ``calendar_date``."""
        return step.due < min(self.until, today)

    def ready_for(self, party: str) -> list[DueStep]:
        """Returns the steps that ``party`` can send now. The list ends at a DAY_OPEN that the party
        can't send yet, because the later steps belong to that new day."""
        ready = []
        for step in self.steps:
            if party in step.senders and not step.needs:
                ready.append(step)
            elif step.type == DAY_OPEN:
                break
        return ready


def local_date() -> datetime.date:
    """Today's date in this machine's time zone."""
    now = datetime.datetime.fromtimestamp(wall_clock.calendar_us() // 10**6, datetime.UTC)
    return now.astimezone().date()


def first_real_day(folder: Folder) -> datetime.date:
    """Returns the earliest business day on which a ledger counts as following the calendar."""
    return folder.settings.began.date() - HISTORICAL


def calendar_date(folder: Folder, business_day: datetime.date | None) -> datetime.date:
    """Returns the date that the ledger should have reached: today, or the ledger's own business day
    if it re-enacts past dates."""
    day = business_day or folder.spec.genesis.first_business_day
    return day if day < first_real_day(folder) else local_date()


def due_on(ledger: Ledger, until: datetime.date, party: str | None = None) -> Due:
    """Lists what is due by ``until``. With ``party``, others' trades and queues are left out."""
    day = business_day(ledger)
    start = day or ledger.genesis.first_business_day
    until = min(max(until, day or until), start + MAX_AHEAD)
    steps = steps_due(ledger, until)
    if party is not None:
        steps = [step for step in steps if step.type != "DVP_SETTLE" or party in step.senders]
    queue = ledger.get(kinds.QUEUE, party) if party else ledger.get(kinds.QUEUE)
    return Due(day, until, tuple(steps), queue.waiting if queue else 0)


def with_amounts_owed(ledger: Ledger, due: Due, party: str | None = None) -> Due:
    """Adds to each coupon and redemption the amount owed and the issuer's shortfall of cash. With
    ``party``, this is done only where that party may read the issuer's account."""
    # ``left`` is the cash of each (account, currency) that remains after the earlier steps.
    steps, left = list(due.steps), dict[tuple[str, str], int]()
    ctx = ledger.reader()
    for place, step in enumerate(steps):
        if step.type not in ("COUPON_PAY", "REDEEM"):
            continue
        fields: dict[str, Any] = dict(step.fields)
        series = ctx.existing((kinds.SERIES, fields["series"]))
        issuer = ctx.existing((kinds.ACCOUNT, series.issuer_account))
        if party in (None, issuer.owner, issuer.custodian):
            cash = issuer.id, series.currency
            owed = amount_owed(ledger, series, fields.get("number"))
            free = left.get(cash, ledger.balance(*cash))
            left[cash] = max(0, free - owed)
            steps[place] = replace(step, cost=Cost(*cash, owed, max(0, owed - free)))
    return replace(due, steps=tuple(steps))


def business_day(ledger: Ledger) -> datetime.date | None:
    """The ledger's business day; None before the first DAY_OPEN."""
    opened = ledger.get(*kinds.DAY)
    return opened.date if opened else None


def count_overdue(folder: Folder, ledger: Ledger) -> int:
    """The number of steps that were due before today."""
    due = due_on(ledger, today := calendar_date(folder, business_day(ledger)))
    return sum(due.is_overdue(step, today) for step in due.steps)


def submit_file_text(steps: list[DueStep], height: int) -> str:
    """Returns the text for ``submit --file`` of the steps listed at ``height``; ``[]`` if none."""
    lines = []
    for step in steps:
        reference = "/".join(map(str, ("due", height, step.type, *dict(step.fields).values())))
        order = {"reference": reference, "type": step.type, "body": dict(step.fields)}
        lines.append(json.dumps(order))
    return "\n".join(lines or ["[]"]) + "\n"
