"""Plans the scenario action (*verb*) ``move``, by which investors change their custodian.

The subject of a move is one investor, or a bank or exchange whose customers all leave. Each
customer gets a *lane*: a sequence of transactions that is independent of the other customers'. A
lane opens the new account, and then has one transfer for each old account and asset. The balances
are unknown at planning time, so the amounts are placeholders that are filled in during the run.

A move may be incomplete:

- Frozen and reserved amounts stay behind, as does a coupon whose record date has passed. The
  outcome lists them, and repeating the move fetches them. But a move that the licensor orders ends
  the holds of contracts, and takes their amounts.
- A customer whose holdings are all frozen gets no new account. The move fails with ``E_FROZEN``, as
  do later verbs that name this customer, until the move is repeated.
- A customer keeps sending its transactions through the same *entry nodes* (the setting ``via``).
  The
  outcome names the customers whose entry nodes all belong to their old custodian.

The verb's result is the first refusal in any lane. Even if the scenario expects that refusal, the
verb counts as unexpected if another customer is refused with a different code or gets no result.
"""

from typing import Final

from nodes.chain_spec import EntryNodes
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.parties import CUSTODIANS
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.outcomes.custody import move_hash
from nodes.ledger.rules import RuleSet
from nodes.ledger.settlement.restraint import MOVE_ORDER
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR
from scenarios.verbs.custody import Custody
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, stated_actor
from scenarios.verbs.parts import Part, account_id_error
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
    if verb.by and names.roles[verb.by] != LICENSOR:
        raise VerbError("by", "expected the licensor; without `by`, the customers act themselves")
    # With `by`, the licensor forces the transfers, and the central bank co-signs.
    cosigners = (names.with_role(CENTRAL_BANK),) if verb.by else ()
    rules = RuleSet(planning.governance.rules_before(move.at_us))
    ends_holds = bool(verb.by) and rules.moves_end_holds
    assets, parts = (*names.currencies, *names.series), []
    # These coupons are already owed to the old accounts, but not yet paid.
    today, recorded = surroundings.date_at(move.at_us), []
    for series in names.series.values():
        for coupon in schedule(series, surroundings.days.closed):
            if coupon.record_date < today <= coupon.payment_date:
                recorded.append((series.id, coupon.number))
    # If the subject is a firm, try every party; those with no account at the firm are skipped
    # below.
    for investor in names.roles if names.roles[move.subject] in CUSTODIANS else [move.subject]:
        if investor != move.subject and names.joins_us.get(investor, 0) > move.at_us:
            continue
        custody = names.custody(investor, [*names.moves(investor, move.at_us), move])
        if custody.lacks_id:
            raise account_id_error("move", investor, move.to)
        # ``home`` is the account that the investor's name stands for after this move.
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
        old_firms = {custodian_of[id_] for id_ in sources} - {move.to}
        nodes = _old_entry_nodes(surroundings.topology.entry_nodes, investor, old_firms, move.to)
        lane = Lane(
            investor, accounts, planned, assets, tuple(recorded), target == home, nodes, ends_holds
        )
        # A repeated move opens the account again, in case the ledger refused that the first time.
        opening = tx.AccountOpen(id=target, owner=investor)
        parts.append(Part(move.to, opening, (investor,), lane=lane))
        # The travel rule demands a hash of the payer's and payee's details, even in a move.
        details = move_hash(investor, target)
        for source, asset in lane.holdings:
            amount = tx.Money(asset, 1)
            transfer = tx.Transfer(source=source, target=target, amount=amount, travel_hash=details)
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
    otherwise (). A custodian's nodes are its own validator and its entry nodes, except for entry
    nodes that the new custodian ``to`` shares."""
    named = {node for custodian in left for node in routes.own.get(custodian, ())}
    theirs = left | (named - {to, *routes.of(to)})
    route = routes.of(investor)
    return route if theirs.issuperset(route) else ()


def _planned_sources(sources: list[str], custody: Custody) -> tuple[str, ...]:
    """The old accounts for which transfers are planned: the investor's original accounts, and the
    latest ``RECENT_ACCOUNTS`` from earlier moves. Most will be empty when the lane runs, so their
    transfers are then redirected to any other old account that still holds something."""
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
