"""The programme cap: a limit in USD on all outstanding securities, at their issue-day exchange
rates.

Each holding carries its share of the cap (``Balance.locked_cents``). An issue adds its value,
rounded up to whole cents, so rounding never lets the cap be exceeded. Transfers move that share and
redemptions release it, both pro rata.
"""

from nodes.ledger.context import TxContext
from nodes.ledger.store.kinds import PROGRAMME
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_CAP, Refused
from nodes.ledger.values.records import Programme


def count_against_cap(ctx: TxContext, cents: int) -> None:
    """Count ``cents`` (USD) against the cap on total issuance; E_CAP if that exceeds it."""
    cap_cents = ctx.genesis.policies.programme_cap_cents
    if cap_cents is None:
        return
    used = ctx.get(PROGRAMME) or Programme()
    locked_cents = used.locked_cents + cents
    if locked_cents > cap_cents:
        raise Refused(E_CAP, details.ISSUANCE_CAP.text(locked_cents, cap_cents))
    ctx.put(PROGRAMME, Programme(locked_cents))
    ctx.note("programme_cents", locked_cents)


def release(ctx: TxContext, cents: int) -> None:
    """Give back to the cap on total issuance the US cents that burned securities had used."""
    if not cents:
        return
    used = ctx.get(PROGRAMME) or Programme()
    assert used.locked_cents >= cents, "no holding takes more than the programme counts"
    ctx.put(PROGRAMME, Programme(used.locked_cents - cents))
    ctx.note("programme_cents", used.locked_cents - cents)
