"""Adds transactions that no ordinary market sends: many variants of one step, proofs against
validators, and floods that fill the ledger's fixed limits.

``disorder`` merges them into the plan of a ``market`` workload, which is a list of rounds of
unsigned transactions (``Draft``). They have their own random streams and times, so the rest of a
run is drawn the same without them. Among the participants, ``sbp`` is the central bank, ``mof`` the
ministry of finance, and a "dealer" a bank.
"""

from __future__ import annotations

from collections.abc import Iterator
from operator import attrgetter
from typing import Final, TypeAlias

from msgspec.structs import replace

from chainsim.explore.generate.market.accusations import accusations
from chainsim.explore.generate.market.fields import Fields, size_of
from consensus.declaration import Declaration
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.terms import MAX_HOLDER_RATES
from nodes.ledger.queues import queue_rules
from nodes.ledger.values.records import MAX_AMOUNT, MAX_SUPPLY
from scenarios.support.rng import Stream
from scenarios.syntax.conversion import struct_type
from scenarios.workload.base import Submission
from scenarios.workload.market.payments import TRAVEL_HASH
from scenarios.workload.market.plan import Draft, Plan

Steps: TypeAlias = Iterator[tuple[int, Draft]]
"""Transactions with the numbers of their rounds."""

VARIANT_ODDS: Final = 10
"""One run in this many sends variants of all the steps of a given transaction type."""
FLOOD_ODDS: Final = 30
"""One run in this many fills the supply of a currency, and likewise a series' list of tax rates."""
QUEUE_FLOOD_ODDS: Final = 100
"""One run in this many fills the queue of payments, which takes as long as a dozen other runs."""


def extremes(plan: Plan, protocol: Declaration) -> list[Submission]:
    """Draw the transactions to add to a plan, in the order of their times."""
    context, steps = plan.context, list[tuple[int, Draft]]()
    steps += accusations(protocol, plan, context.stream("extremes/accusations"))
    for generator, odds in (
        (_variants, 1),
        (_lowest_prices, 1),
        (_full_supply, FLOOD_ODDS),
        (_full_tax_list, FLOOD_ODDS),
        (_full_queue, QUEUE_FLOOD_ODDS),
    ):
        # The stream is named after the function, so renaming a generator would change its draws.
        stream = context.stream(f"extremes/{generator.__name__}")
        if not stream.below(odds):
            steps += generator(plan, stream)
    sent = [
        draft.submission(plan.time_us(number), context)
        for number, draft in steps
        if number < len(plan.rounds)
    ]
    return sorted(sent, key=attrgetter("at_us"))


def _variants(plan: Plan, stream: Stream) -> Steps:
    """Precede the steps of a few types by as many variants as they have fields, at any depth."""
    types = [cls for cls in tx.TYPES if not stream.below(VARIANT_ODDS)]
    steps = [
        (number, draft)
        for number, drafts in enumerate(plan.rounds)
        for draft in drafts
        if type(draft.body) in types
    ]
    value_sources = (
        *plan.genesis.accounts,
        *plan.genesis.series,
        *(draft.body for _, draft in steps),
    )
    fields = Fields(stream, value_sources, map(plan.time_us, range(len(plan.rounds))), by_size=True)
    units = (*plan.genesis.currencies, *(series.id for series in plan.genesis.series))
    for number, draft in steps:
        for _ in range(size_of(struct_type(type(draft.body)))):
            body = draft.body
            # Otherwise, one accepted definition would make all later ones duplicates.
            if isinstance(body, tx.SeriesDefine):
                body = replace(body, id=f"V{stream.bits(30)}", isin="")
            variant = Draft(draft.sender, fields.varied(body), draft.cosigners)
            # One variant in eight also states, as its ``units``, two random assets.
            if not stream.below(8):
                variant = replace(variant, units=tuple(stream.sample(units, 2)))
            yield number, variant


def _lowest_prices(plan: Plan, stream: Stream) -> Steps:
    """Add a bid at the lowest price to each auction, and try a cut-off below it. The bid has an
    extreme yield or none, and changes no allotment."""
    auctions = set[str]()
    for number, drafts in enumerate(plan.rounds):
        for draft in drafts:
            bid = draft.body
            if isinstance(bid, tx.Bid) and bid.price_e4 and bid.auction not in auctions:
                auctions.add(bid.auction)
                lowest = replace(bid, reference=stream.bits(30), price_e4=1)
                yield number, Draft(draft.sender, lowest)
                negative = tx.AuctionClose(auction=bid.auction, cutoff_e4=-1, amount=0)
                yield number, Draft(plan.participants.sbp, negative)


def _full_supply(plan: Plan, stream: Stream) -> Steps:
    """Mint more of a currency than the ledger can count."""
    if not plan.participants.traders:
        return
    account = stream.pick(plan.participants.traders).cash
    amount = tx.Money(stream.pick(plan.genesis.currencies), MAX_AMOUNT)
    minting = Draft(plan.participants.sbp, tx.CashMint(account=account, amount=amount))
    number = stream.below(len(plan.rounds))
    for _ in range(MAX_SUPPLY // MAX_AMOUNT + 1):
        yield number, minting


def _full_tax_list(plan: Plan, stream: Stream) -> Steps:
    """Give more holders of a taxed series a rate of their own than the series can list."""
    people = plan.participants
    taxed = [(0, series.id) for series in plan.genesis.series if series.tax]
    for number, drafts in enumerate(plan.rounds):
        taxed += [
            (number, draft.body.series) for draft in drafts if isinstance(draft.body, tx.TaxRateSet)
        ]
    if not (taxed and people.mof and people.trading("dealer")):
        return
    (number, series), bank = stream.pick(taxed), people.trading("dealer")[0].id
    for index in range(MAX_HOLDER_RATES + 1):
        holder = f"taxpayer-{index}"
        yield number, _registration(plan, bank, holder)
        rate = tx.TaxRateSet(series=series, party=holder, rate_e4=index)
        yield number, Draft(people.mof, rate, (people.sbp,))


def _full_queue(plan: Plan, stream: Stream) -> Steps:
    """Queue unfunded payments beyond each limit: that of a party, of one bank's customers, of all
    customers, and of the whole queue."""
    banks, limit = plan.participants.trading("dealer"), queue_rules.MAX_WAITING_PER_PARTY
    if len(banks) < 3 or not plan.genesis.rules.queue_shares:
        return
    number, banks = stream.below(len(plan.rounds)), stream.sample(banks, 3)
    # ``places`` counts places in the queue. Each payer is (party, account, number of payments).
    of_one_bank, of_all_banks = queue_rules.MAX_WAITING_PER_CUSTODIAN, queue_rules.OPEN_TO_CUSTOMERS
    payers: list[tuple[str, str, int]] = []
    for bank, places in ((banks[0], of_one_bank), (banks[1], of_all_banks - of_one_bank)):
        # The last customer has all its own places left, but finds none.
        # The others each send one payment more than a party may have waiting.
        for count in (*[limit + 1] * (places // limit), 1):
            customer = f"payer-{len(payers)}"
            account = tx.AccountOpen(id=f"{customer}/cash", owner=customer)
            yield number, _registration(plan, bank.id, customer)
            yield number, Draft(bank.id, account)
            payers.append((customer, account.id, count))
    # Two banks take the places that are reserved for firms.
    payers += [
        (bank.id, bank.cash, count) for bank, count in zip(banks, (limit, limit, 1), strict=True)
    ]
    amount = tx.Money(plan.genesis.currency, MAX_AMOUNT)
    for payer, source, count in payers:
        target = next(bank.cash for bank in banks if bank.cash != source)
        body = tx.PaymentQueue(source=source, target=target, amount=amount, travel_hash=TRAVEL_HASH)
        for _ in range(count):
            yield number + 1, Draft(payer, body)


def _registration(plan: Plan, bank: str, investor: str) -> Draft:
    body = tx.PartyRegister(id=investor, role="investor", public_key=plan.key_of(investor))
    return Draft(bank, body)
