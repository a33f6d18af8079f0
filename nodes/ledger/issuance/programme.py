"""The programme cap in USD. Each issue is valued at the exchange rate of its day.

Every holding carries the US cents that it takes from the programme (``Balance.locked_cents``). An
issue adds the value of its amount, rounded up to whole cents. What moves takes its share along, and
what is redeemed releases the weighted average of its holding. So rounding never lets the cap be
exceeded.
"""

from __future__ import annotations

from nodes.ledger.codes import E_CAP, Refused
from nodes.ledger.context import Act
from nodes.ledger.records import Programme
from nodes.ledger.state import PROGRAMME


def take(act: Act, cents: int) -> None:
    """Take US cents from the programme. Raises E_CAP if that exceeds the cap."""
    used: Programme = act.get(PROGRAMME) or Programme()
    locked_cents = used.locked_cents + cents
    cap_cents = act.genesis.policies.programme_cap_cents
    if locked_cents > cap_cents:
        raise Refused(E_CAP, f"{locked_cents} of {cap_cents} US cents would be outstanding")
    act.put(PROGRAMME, Programme(locked_cents))
    act.note("programme_cents", locked_cents)


def release(act: Act, cents: int) -> None:
    """Return the US cents of burned holdings."""
    if not cents:
        return
    used: Programme = act.get(PROGRAMME) or Programme()
    assert used.locked_cents >= cents, "no holding takes more than the programme counts"
    act.put(PROGRAMME, Programme(used.locked_cents - cents))
    act.note("programme_cents", used.locked_cents - cents)
