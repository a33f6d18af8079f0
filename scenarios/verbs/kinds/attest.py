"""The verb (scenario action) ``attest``: a vault reports how much of a commodity it holds.

``ATTEST`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part, authority
from scenarios.verbs.spec import VerbError


def _parts(planning: Planning, request: Request) -> list[Part]:
    names, verb, surroundings = planning.names, request.verb, planning.surroundings
    stock = names.money(verb.subject, "attest")
    if stock.asset not in names.series or not names.series[stock.asset].has_vault:
        raise VerbError("attest", f"{stock.asset} is no commodity, so no vault holds it")
    if not surroundings.days.has_days:
        raise VerbError("", 'a report needs a business day; add the workload { kind = "days" }')
    planning.issues.reports.note(verb, request.at_us)
    # Only the run knows what has been redeemed by then, so the dispatcher fills that in.
    report = tx.VaultReport(series=stock.asset, amount=stock.amount, redeemed=0)
    at_us = max(request.at_us, surroundings.first_issue_us)
    return [Part(authority(names, verb, "vault"), report, at_us=at_us)]


ATTEST: Final = VerbKind(
    name="attest",
    noun="vault report",
    subject="AMOUNT",
    required=(),
    optional=("by", "reference"),
    example="{stock}",
    transactions=(Sent(tx.VaultReport),),
    owner=lambda planning, verb: authority(planning.names, verb, "vault"),
    parts=_parts,
    changes="stock",
)
