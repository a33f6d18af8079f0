"""The verb (scenario action) ``move``: takes an investor, or a firm's customers, to a new
custodian.

Each customer gets a *lane*: a sequence of transactions that waits for no other customer's. A lane
opens the new account, and then has a transfer for each old account and asset. The plan can't know
what will be free, so the amounts are placeholders, which the dispatcher replaces during the run.

Frozen and reserved amounts stay, and so does a coupon whose record date has passed. The outcome
lists them, and a repeated move fetches them. It also names the customers that can send only through
their old custodian's nodes, because a customer keeps its *entry nodes* (the setting ``via``).

The first refusal in any lane is the verb's result. If the scenario expects that code, a customer
with another code or no result still marks the verb as unexpected (``!``).

A customer whose holdings are all frozen gets no new account. The result is ``E_FROZEN``, also for
later verbs that name the customer, until the move is repeated. A verb that names the old account
leaves the customer where it is.
"""

from __future__ import annotations

from typing import Final

from nodes.chain_spec import EntryNodes
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.parties import CUSTODIANS
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.outcomes.custody import MOVE_ORDER, move_hash
from scenarios.verbs.custody import Custody
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, stated_actor
from scenarios.verbs.parts import Part, no_account_id
from scenarios.verbs.spec import Lane, VerbError

RECENT_ACCOUNTS: Final = 8
"""The maximum number of accounts from earlier moves for which a lane plans transfers. Without a
limit, the plan would grow with the square of the number of moves. Leftovers of one asset in more
former accounts than this may need several moves."""


def _parts(planning: Planning, request: Request) -> list[Part]:
    """The transactions of all lanes, one lane after the other."""
    surroundings, names, verb = planning.surroundings, planning.names, request.verb
    move = planning.governance.move(verb, request.at_us)
    if names.roles[move.to] not in CUSTODIANS or move.to == move.subject:
        raise VerbError("to", "expected another bank or exchange, which takes the holdings over")
    if verb.by and names.roles[verb.by] != "pvara":
        raise VerbError("by", "expected the licensor; without `by`, the customers act themselves")
    # With `by`, the licensor ("pvara") forces the transfers, and the central bank ("sbp") co-signs.
    cosigners = (names.with_role("sbp"),) if verb.by else ()
    assets, parts = (*names.currencies, *names.series), []
    # These coupons are already owed to the old accounts, but not yet paid.
    today, recorded = surroundings.date_at(move.at_us), []
    for series in names.series.values():
        for coupon in schedule(series, surroundings.days.closed):
            if coupon.record_date < today <= coupon.payment_date:
                recorded.append((series.id, coupon.number))
    for investor in names.roles if names.roles[move.subject] in CUSTODIANS else [move.subject]:
        if investor != move.subject and names.joins_us.get(investor, 0) > move.at_us:
            continue
        custody = names.custody(investor, [*names.moves(investor, move.at_us), move])
        if custody.lacks_id:
            raise no_account_id("move", investor, move.to)
        custodian_of, home = custody.custodians, custody.home
        target = next((id_ for id_ in reversed(custodian_of) if custodian_of[id_] == move.to), "")
        sources = [
            id_
            for id_, custodian in custodian_of.items()
            if id_ != target and move.subject in (investor, custodian)
        ]
        if not (home and sources):
            continue
        accounts = (*sources, target)
        planned = _planned_sources(sources, custody)
        left = {custodian_of[id_] for id_ in sources} - {move.to}
        nodes = _old_entry_nodes(surroundings.topology.entry_nodes, investor, left, move.to)
        lane = Lane(investor, accounts, planned, assets, tuple(recorded), target == home, nodes)
        # A repetition has this step too, since the ledger may have refused it the first time.
        opening = tx.AccountOpen(id=target, owner=investor)
        parts.append(Part(move.to, opening, (investor,), lane=lane))
        # The travel rule demands a hash of the payer's and payee's details, even in a move.
        seal = move_hash(investor, target)
        for source, asset in lane.holdings:
            amount = tx.Money(asset, 1)
            transfer = tx.Transfer(source=source, target=target, amount=amount, travel_hash=seal)
            order = tx.ForcedTransfer(source=source, target=target, amount=amount, order=MOVE_ORDER)
            parts.append(
                Part(verb.by or investor, order if verb.by else transfer, cosigners, lane=lane)
            )
    if not parts:
        expected = "an investor at another custodian, or a bank or exchange with customers"
        raise VerbError("move", f"{move.subject} has no accounts to move; expected {expected}")
    return parts


def _old_entry_nodes(routes: EntryNodes, investor: str, left: set[str], to: str) -> tuple[str, ...]:
    """An investor's entry nodes, if all of them belong to the custodians that it has ``left``;
    otherwise (). A node belongs to such a custodian if it is that custodian's own, or one that it
    sends through and the new custodian doesn't."""
    named = {node for custodian in left for node in routes.own.get(custodian, ())}
    theirs = left | (named - {to, *routes.of(to)})
    route = routes.of(investor)
    return route if theirs.issuperset(route) else ()


def _planned_sources(sources: list[str], custody: Custody) -> tuple[str, ...]:
    """The old accounts that get transfers of their own. Most are empty when the lane runs, and the
    dispatcher uses their transfers for whatever is left in the other old accounts."""
    original = [id_ for id_ in sources[: len(custody.own)] if id_ in custody.own]
    return (*original, *sources[len(original) :][-RECENT_ACCOUNTS:])


MOVE: Final = VerbKind(
    name="move",
    noun="move transaction",  # One move has several for each customer.
    subject="PARTY",
    required=("to",),
    optional=("by",),
    example="",
    transactions=(
        Sent(tx.Transfer, "without `by`"),
        Sent(tx.ForcedTransfer, "with `by`"),
    ),
    owner=stated_actor,
    parts=_parts,
    is_governance=True,
)
