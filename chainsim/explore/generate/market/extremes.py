"""Draws extreme transactions, with which the random search tests the limits of the ledger.

They are copies of a transaction with fields changed at random (*variants*), accusations against
validators, and floods that fill the ledger's fixed limits. They are added to the ``Plan`` of a
``market`` workload, which is a list of *rounds* (points in time) of unsigned transactions
(``Draft``s). They use random streams of their own, so they don't change the rest of a seed's run.

Among the participants, ``sbp`` is the central bank, ``mof`` the ministry of finance, and a "dealer"
is a bank.
"""

from collections.abc import Iterator
from operator import attrgetter
from typing import Final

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

type Steps = Iterator[tuple[int, Draft]]
"""Transactions with the numbers of their rounds."""

VARIANT_ODDS: Final = 10
"""Each transaction type gets variants in one run out of this many."""
FLOOD_ODDS: Final = 30
"""One run in this many exceeds the maximum supply of a currency. The same odds apply to exceeding
the maximum number of individual tax rates."""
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
    """Pick a few transaction types. For each planned transaction of these types, yield as many
    variants as it has fields, nested ones included."""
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
            # Give each variant its own id, or all after the first accepted one would be duplicates.
            if isinstance(body, tx.SeriesDefine):
                body = replace(body, id=f"V{stream.bits(30)}", isin="")
            variant = Draft(draft.sender, fields.varied(body), draft.cosigners)
            # One variant in eight also claims that its amounts are in two random assets.
            if not stream.below(8):
                variant = replace(variant, units=tuple(stream.sample(units, 2)))
            yield number, variant


def _lowest_prices(plan: Plan, stream: Stream) -> Steps:
    """Add to each auction a bid at the lowest possible price, which tests the yield calculation
    but wins nothing. Also try to close the auction at a negative cut-off, which must be refused."""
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
    """Set individual tax rates for more holders than one series can store."""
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
    """Overfill the queue of payments that wait for funds. Each of its limits is exceeded: that for
    one party, for one bank's customers, for all customers, and for the whole queue."""
    banks, limit = plan.participants.trading("dealer"), queue_rules.MAX_WAITING_PER_PARTY
    if len(banks) < 3 or not plan.genesis.rules.queue_shares:
        return
    number, banks = stream.below(len(plan.rounds)), stream.sample(banks, 3)
    # Each payer is (party, account, number of payments).
    of_one_bank, of_all_banks = queue_rules.MAX_WAITING_PER_CUSTODIAN, queue_rules.OPEN_TO_CUSTOMERS
    payers: list[tuple[str, str, int]] = []
    for bank, slots in ((banks[0], of_one_bank), (banks[1], of_all_banks - of_one_bank)):
        # Each customer sends one payment more than a party may queue, until the slots are used up.
        # A last customer then sends a single payment, which only the shared limit can refuse.
        for count in (*[limit + 1] * (slots // limit), 1):
            customer = f"payer-{len(payers)}"
            account = tx.AccountOpen(id=f"{customer}/cash", owner=customer)
            yield number, _registration(plan, bank.id, customer)
            yield number, Draft(bank.id, account)
            payers.append((customer, account.id, count))
    # Two banks fill the slots that customers may not use, and the third finds the queue full.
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
