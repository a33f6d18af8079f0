"""The verb (scenario action) ``redeem``: withdraws cash or a commodity from the ledger.

Cash is burned by the central bank, and the owner co-signs. A commodity token is exchanged for metal
by its owner, and the vault co-signs. Bonds are refused, because they are repaid at maturity.

``REDEEM`` declares the verb's arguments for the scenario loader.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, source_account_owner
from scenarios.verbs.parts import Part, authority
from scenarios.verbs.spec import Need, VerbError


def _parts(planning: Planning, request: Request) -> list[Part]:
    """Build the verb's transaction, as ``Part(sender, body, co-signers)``."""
    names, verb = planning.names, request.verb
    money = names.money(verb.subject, "redeem")
    series = names.series.get(money.asset)
    tx_type = "COMMODITY_REDEEM" if series and series.metal else ""
    account = names.account(str(verb.from_), money.asset, "from", tx_type)
    if series is None:
        burn = tx.CashBurn(account=account.id, amount=money)
        return [Part(authority(names, verb), burn, (account.owner,))]
    if series.is_token:
        raise VerbError("redeem", f"only a contract can burn the token {series.id}; use a `call`")
    if not series.metal:
        problem = f"{series.id} is repaid to all its holders on {series.maturity_date}"
        raise VerbError("redeem", f'{problem}; use the workload {{ kind = "coupons" }} for that')
    body = tx.CommodityRedeem(series=series.id, account=account.id, amount=money.amount)
    need = Need(account.id, series.id, money.amount)  # the balance that the transaction takes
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
    owner=source_account_owner,
    parts=_parts,
    settlements=("burn",),
)
