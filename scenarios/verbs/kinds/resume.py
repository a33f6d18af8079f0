"""The verb (scenario action) ``resume``: restarts the trading that a ``halt`` has stopped.

``RESUME`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part, authority, trading_order


def _parts(planning: Planning, request: Request) -> list[Part]:
    return [trading_order(planning.names, request.verb, tx.SeriesResume, tx.Unpause)]


RESUME: Final = VerbKind(
    name="resume",
    noun="end of a halt",
    subject="SERIES",
    required=(),
    optional=("by", "reference"),
    example="{goods}",
    transactions=(
        Sent(tx.SeriesResume, "of a series", lambda verb: not verb.is_about_ledger),
        Sent(tx.Unpause, "of the ledger", lambda verb: verb.is_about_ledger),
    ),
    owner=lambda planning, verb: authority(planning.names, verb),
    parts=_parts,
    changes="trading",
)
