"""The programme cap: a limit in USD on all outstanding securities, at their issue-day exchange
rates.

Each holding carries its share of the cap, in *parts* of a cent (see ``cap_parts``). An issue adds
its value. Transfers move that share and redemptions release it, both pro rata. The total is rounded
up to whole cents, so rounding never lets the cap be exceeded.
"""

from collections import Counter
from collections.abc import Mapping

from nodes.ledger.context import TxContext
from nodes.ledger.store.kinds import PROGRAMME
from nodes.ledger.values import details
from nodes.ledger.values.cap_parts import cents_and_rounding
from nodes.ledger.values.codes import E_CAP, Refused
from nodes.ledger.values.contract_records import CAP_CHANGE, CapChange, notes_in
from nodes.ledger.values.records import Programme


def check_cap(ctx: TxContext, parts: int) -> Programme:
    """Return the use of the cap with ``parts`` of a US cent more; E_CAP if that exceeds the cap."""
    cap_cents = ctx.genesis.policies.programme_cap_cents
    used = ctx.get(PROGRAMME) or Programme()
    total = Programme(*cents_and_rounding(used.cap_parts + parts))
    if cap_cents is not None and total.locked_cents > cap_cents:
        raise Refused(E_CAP, details.ISSUANCE_CAP.text(total.locked_cents, cap_cents))
    return total


def count_against_cap(ctx: TxContext, parts: int) -> None:
    """Count ``parts`` of a US cent against the cap on total issuance; E_CAP if that exceeds it."""
    if ctx.genesis.policies.has_cap:
        _store_total(ctx, check_cap(ctx, parts))


def release(ctx: TxContext, parts: int) -> None:
    """Give back to the cap on total issuance the ``parts`` that burned securities had used."""
    if not parts:
        return
    used = ctx.get(PROGRAMME) or Programme()
    assert used.cap_parts >= parts, "no holding takes more than the programme counts"
    _store_total(ctx, Programme(*cents_and_rounding(used.cap_parts - parts)))


def _store_total(ctx: TxContext, total: Programme) -> None:
    ctx.put(PROGRAMME, total)
    ctx.note("programme_cents", total.locked_cents)
    if total.rounding:  # Reports need the exact total, to tell how much each series uses.
        ctx.note("programme_rounding", total.rounding)


def changes_of_use(data: Mapping[str, str], series: str, parts_before: int) -> Counter[str]:
    """The parts by which a transaction has changed each series' use of the cap.

    ``data`` is its receipt's, by name. ``series`` is one whose supply it has changed, and
    ``parts_before`` is the use of all series before it.
    """
    changes = Counter[str]()
    for change in notes_in(data.items(), CAP_CHANGE, CapChange):
        changes[change.series] += int(change.parts)
    if not changes and "programme_cents" in data:
        # Only a contract changes the supply of several series at once, and it notes each.
        total = Programme(int(data["programme_cents"]), int(data.get("programme_rounding", 0)))
        changes[series] = total.cap_parts - parts_before
    return changes
