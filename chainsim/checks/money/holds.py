"""Judges the money that contracts move, from the receipts and without the contracts' code.

A *hold* is an amount that a call has reserved. A call may reserve only what its sender owns, and a
contract may pay only out of its own holds, under the rules of a transfer. Whether the contract was
right to do so is for its own invariants to say.

The functions yield *objections*: reasons why the ledger should have refused a movement.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money import eligibility
from chainsim.checks.money.audit_step import (
    AUTHORITY,
    CONSENT,
    RESTRAINTS,
    UNDECIDED,
    AuditStep,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books, Unknown
from nodes.ledger.transactions import ContractCall, Money
from nodes.ledger.values.contract_records import (
    MOVEMENT,
    HeldAmount,
    MovedLeg,
    Movement,
    notes_in,
)
from nodes.ledger.values.receipts import Receipt


def _call(step: AuditStep, body: ContractCall) -> Objections:
    if all(deployed.id != body.contract for deployed in step.books.genesis.contracts or ()):
        yield Objection(CONSENT, "calls {}, which is no contract", body.contract)
    yield UNDECIDED  # Only the contract knows why it refuses.


def without_movements(receipt: Receipt) -> Receipt:
    """A receipt without the postings of contracts' movements, which come after all others."""
    moved = sum(len(movement.legs) for movement in notes_in(receipt.data, MOVEMENT, Movement))
    return replace(receipt, postings=receipt.postings[: max(0, len(receipt.postings) - 2 * moved)])


def movement_steps(step: AuditStep, receipt: Receipt) -> Iterator[tuple[AuditStep, Objections]]:
    """Yield a step for each movement in ``receipt``, with its objections. ``step`` covers the rest
    of that receipt. Book each before the next, since limits on holders depend on the earlier."""
    first = len(step.receipt.postings)
    for movement in notes_in(receipt.data, MOVEMENT, Movement):
        postings = receipt.postings[first : first + 2 * len(movement.legs)]
        first += len(postings)
        part = AuditStep(step.books, replace(receipt, postings=postings, minted=()), step.body)
        yield part, _movement(part, movement)


def _movement(step: AuditStep, movement: Movement) -> Objections:
    call = step.body if isinstance(step.body, ContractCall) else None
    if movement.contract != (call and call.contract) and (call or movement.kind != "release"):
        yield Objection(CONSENT, "moves a hold of {} without a call of it", movement.contract)
    try:
        for leg in movement.legs:
            yield from eligibility.check_whole_units(step.books, leg.asset, leg.amount)
            if movement.kind == "reserve":
                travels = call is not None and call.travel_hash is not None
                yield from _reserve(step, leg, HeldAmount(movement.contract, leg.amount, travels))
            else:
                yield from _take(step, movement, leg)
    except Unknown as missing:
        yield Objection(CONSENT, "{}", str(missing))


def _reserve(step: AuditStep, leg: MovedLeg, held: HeldAmount) -> Objections:
    books, source = step.books, step.books.account(leg.source)
    if source.owner != step.sender:
        yield Objection(
            CONSENT, "reserves in {} without the consent of {}", source.id, source.owner
        )
    may_give = books.party(step.sender).role in ("investor", "vasp", "dealer", "sbp", "mof")
    if not may_give or _is_own_debt(books, step.sender, leg.asset):
        yield Objection(AUTHORITY, "the role of {} may not give {}", step.sender, leg.asset)
    yield from eligibility.verified(books, source)
    yield from _licensed(books, source.owner)
    yield from eligibility.may_spend(step, CONSENT, source.id, leg.asset, leg.amount)
    step.shift(source.id, leg.asset, leg.amount, "free", "reserved")
    books.holds[source.id, leg.asset][leg.hold] = held


def _take(step: AuditStep, movement: Movement, leg: MovedLeg) -> Objections:
    """Audit a release or a payment out of a hold."""
    books = step.books
    holds = books.holds[leg.source, leg.asset]
    held = holds.pop(leg.hold, None) or HeldAmount("", 0, has_travel_data=False)
    if held.contract != movement.contract or held.amount < leg.amount:
        yield Objection(
            CONSENT, "takes more out of {} than {} holds", leg.source, movement.contract
        )
    elif held.amount > leg.amount:
        holds[leg.hold] = replace(held, amount=held.amount - leg.amount)
    if movement.kind == "release":
        step.shift(leg.source, leg.asset, leg.amount, "reserved", "free")
        return
    source, target = books.account(leg.source), books.account(leg.target)
    yield from eligibility.verified(books, source, target)
    yield from _licensed(books, source.owner)
    yield from eligibility.may_receive(books, target)
    if movement.kind == "trade" and _is_own_debt(books, target.owner, leg.asset):
        yield Objection(CONSENT, "the ministry trades its own debt")
    if books.is_frozen(source.id):
        frozen = books.describe_freeze(source.id)
        yield Objection(RESTRAINTS, "pays out of {}, which is {}", source.id, frozen)
    yield from eligibility.may_transfer(step, leg.asset, leg.amount, source.owner, target.owner)
    if leg.asset not in books.securities and not held.has_travel_data:
        cash = Money(leg.asset, leg.amount)
        yield from eligibility.check_travel_rule(books, source.id, target.id, cash, None)
    step.post(source.id, leg.asset, -leg.amount, "reserved")
    step.post(target.id, leg.asset, leg.amount)


def _is_own_debt(books: Books, party: str, asset: str) -> bool:
    security = books.securities.get(asset)
    return books.party(party).role == "mof" and security is not None and not security.terms.metal


def _licensed(books: Books, payer: str) -> Objections:
    firm = books.exchange_of(books.party(payer))
    if firm is not None and firm.licence != "LICENSED":
        yield Objection(AUTHORITY, "{} pays, although {} is {}", payer, firm.id, firm.licence)


def end_holds(step: AuditStep, account: str, asset: str, wanted: int) -> None:
    """Expect an authority's order to end whole holds, newest first, until ``wanted`` is free."""
    holds = step.books.holds.get((account, asset), {})
    for number in sorted(holds, reverse=True):
        if step.balance(account, asset) >= wanted:
            break
        step.shift(account, asset, holds[number].amount, "reserved", "free")
        if step.succeeded:
            del holds[number]


RULES: Final[dict[type, Rule]] = {ContractCall: _call}
