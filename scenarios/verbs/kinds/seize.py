"""The verb (scenario action) ``seize``: the licensor (role ``pvara``) transfers a holding without
its owner's consent, and the central bank (role ``sbp``) co-signs.

``SEIZE`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import FREEZE_ORDER, Part, authority


def _parts(planning: Planning, request: Request) -> list[Part]:
    names, verb = planning.names, request.verb
    money = names.money(verb.subject, "seize")
    source = names.account(str(verb.from_), money.asset, "from").id
    # If neither verb names an order, the seizure executes the freeze, and so must cite it.
    executes_freeze = planning.surroundings.genesis.rules.seizures_execute_freezes and (
        planning.cash_accounts.has_frozen_amount(source, money.asset, FREEZE_ORDER, request.at_us)
    )
    body = tx.ForcedTransfer(
        source=source,
        target=names.account(str(verb.to), money.asset, "to").id,
        amount=money,
        order=verb.order or (FREEZE_ORDER if executes_freeze else request.id),
    )
    return [Part(authority(names, verb, LICENSOR), body, (names.with_role(CENTRAL_BANK),))]


SEIZE: Final = VerbKind(
    name="seize",
    noun="seizure",
    subject="AMOUNT",
    required=("from_", "to"),
    optional=("order", "by", "reference"),
    example="{amount} from {payer} to {payee} order court 7",
    transactions=(Sent(tx.ForcedTransfer),),
    owner=lambda planning, verb: authority(planning.names, verb, LICENSOR),
    parts=_parts,
)
