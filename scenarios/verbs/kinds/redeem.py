"""The verb (scenario action) ``redeem``: withdraws cash or a commodity from the ledger.

The central bank burns cash, and the owner co-signs. The owner redeems a commodity, and the vault
co-signs.

``REDEEM`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from __future__ import annotations

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, giver
from scenarios.verbs.parts import Part, authority
from scenarios.verbs.spec import Need, VerbError


def _parts(planning: Planning, request: Request) -> list[Part]:
    names, verb = planning.names, request.verb
    money = names.money(verb.subject, "redeem")
    series = names.series.get(money.asset)
    sends = "COMMODITY_REDEEM" if series and series.metal else ""
    account = names.account(str(verb.from_), money.asset, "from", sends)
    if series is None:
        burn = tx.CashBurn(account=account.id, amount=money)
        return [Part(authority(names, verb), burn, (account.owner,))]
    if not series.metal:
        problem = f"{series.id} is repaid to all its holders on {series.maturity_date}"
        raise VerbError("redeem", f'{problem}; use the workload {{ kind = "coupons" }} for that')
    body = tx.CommodityRedeem(series=series.id, account=account.id, amount=money.amount)
    need = Need(account.id, series.id, money.amount)
    return [Part(account.owner, body, (authority(names, verb, "vault"),), need=need)]


REDEEM: Final = VerbKind(
    name="redeem",
    noun="withdrawal",
    subject="AMOUNT",
    required=("from_",),
    optional=("by", "reference"),
    example="{amount} from {payer}",
    transactions=(
        Sent(tx.CommodityRedeem, "of a commodity"),
        Sent(tx.CashBurn, "of cash"),
    ),
    owner=giver,
    parts=_parts,
    settlements=("burn",),
)
