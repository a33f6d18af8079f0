"""The verb (scenario action) ``halt``: two authorities stop the trading in a bond or commodity, or
pause the whole ledger.

``HALT`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part, authority, trading_order
from scenarios.verbs.spec import VerbError


def _parts(planning: Planning, request: Request) -> list[Part]:
    verb = request.verb
    order = trading_order(planning.names, verb, tx.SeriesHalt, tx.Pause)
    if verb.redemptions is None:
        return [order]
    if not isinstance(order.body, tx.SeriesHalt):
        problem = "a halt of the ledger always stops redemptions"
        raise VerbError("redemptions", f"{problem}; remove `redemptions`, or halt one commodity")
    if verb.redemptions == "stop" and not planning.names.series[order.body.series].metal:
        problem = f"{verb.subject} is debt, which is repaid at maturity even during a halt"
        raise VerbError("redemptions", f"{problem}; remove `redemptions`")
    return [replace(order, body=replace(order.body, redemptions=verb.redemptions))]


HALT: Final = VerbKind(
    name="halt",
    noun="halt",
    subject="SERIES",
    required=(),
    optional=("redemptions", "by", "reference"),
    example="{goods}",
    transactions=(
        Sent(tx.SeriesHalt, "of a series", lambda verb: not verb.is_about_ledger),
        Sent(tx.Pause, "of the ledger", lambda verb: verb.is_about_ledger),
    ),
    owner=lambda planning, verb: authority(planning.names, verb),
    parts=_parts,
    changes="trading",
)
