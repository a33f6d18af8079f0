"""The verb ``pay``: a transfer of any asset, which settles at once unless it may queue.

A *verb* is one action in a scenario, written as a user would say it::

    { pay = "10 USD", from = "alice", to = "bob" }

``PAY`` declares the verb, and ``_parts`` turns it into the ledger's terms: a TRANSFER of 1,000
cents from the account ``alice/cash`` to ``bob/cash``, which Alice sends. Nothing is signed or sent
here. ``scenarios.verbs.planner`` gives the transaction its time, and in the run the dispatcher
hands it to Alice's client.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, source_account_owner
from scenarios.verbs.parts import Part, travel_hash
from scenarios.verbs.spec import VerbError


def _parts(planning: Planning, request: Request) -> list[Part]:
    """The transactions (*parts*) of a payment: a single transfer, or a queued payment."""
    verb = request.verb
    # Users name parties and decimal amounts, but the ledger takes only accounts and whole minor
    # units, so that every validator computes the same balances. The sender is the owner of the
    # paying account. Its balance isn't checked here: only the ledger knows what is left when the
    # transfer executes.
    body: tx.Transfer | tx.PaymentQueue
    if verb.queue:
        sender, body = planning.names.payment(verb, tx.PaymentQueue)
        if body.amount.asset in planning.names.series:
            raise VerbError("queue", "only a payment of cash can wait in the queue; remove `queue`")
    else:
        sender, body = planning.names.payment(verb, tx.Transfer)
    # The travel rule requires the details of payer and payee for a large payment between exchanges.
    # Every validator can read a transaction, so only their hash goes into it.
    if verb.travel_data is not None:
        body = replace(body, travel_hash=travel_hash(verb.travel_data))
    return [Part(sender, body)]


PAY: Final = VerbKind(
    name="pay",
    noun="payment",
    # The word after `pay` is an amount.
    subject="AMOUNT",
    required=("from_", "to"),
    optional=("reference", "travel_data", "queue"),
    example="{amount} from {payer} to {payee}",
    transactions=(
        Sent(tx.Transfer, applies=lambda verb: not verb.queue),
        Sent(tx.PaymentQueue, "with `queue`", lambda verb: bool(verb.queue)),
    ),
    # A payment's `reference` (its idempotency key) belongs to the party in `from`, so two payers
    # can use the same one.
    owner=source_account_owner,
    parts=_parts,
    # Summaries call a transfer a "payment" if only verbs made such transfers.
    settlements=("transfer",),
)
