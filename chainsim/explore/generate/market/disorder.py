"""Fuzzes the ledger by disturbing the planned transactions of a ``market`` workload.

A market plans random deals as a list of *rounds*, each with the transactions (``Draft``) that are
sent at one time. This module delays, repeats and alters those transactions, and spreads each round
over blocks. The search for bugs then executes them directly on a ledger, without a network.

No client waits for a result in such a run. So any well-formed transaction is allowed, even one that
locks its sender out or replaces the validators.
"""

import heapq
from collections.abc import Iterator
from datetime import timedelta
from operator import attrgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.explore.generate.market.extremes import extremes
from chainsim.explore.generate.market.fields import Fields
from consensus.declaration import Declaration
from nodes.ledger import transactions as tx
from nodes.ledger.values.records import EXCHANGE, MINISTRY
from scenarios.support.rng import PPM, Stream
from scenarios.workload.base import Context, Submission
from scenarios.workload.market import Market
from scenarios.workload.market.near_misses import draw_restriction_pair
from scenarios.workload.market.participants import Trader
from scenarios.workload.market.plan import ROUNDS_PER_DAY, Draft, Plan

MAX_PAGES: Final = 6
"""A payment to many holders can be made in parts (*pages*). This many small pages at most are
inserted before the planned payment."""
MAX_LAG: Final = 3 * ROUNDS_PER_DAY
"""The longest delay of a transaction, in rounds."""
BACKDATED_ODDS: Final = 5
"""One trade in this many gets a settlement date before the run."""
BACKDATED_DAYS: Final = (7, 200)
"""How many days before the run a backdated trade is due. 7 is before the run's record dates, and
200 is before the last half-yearly coupon."""
SETTLEMENTS: Final = (tx.AuctionSettle, tx.DvpSettle, tx.OfferSettle)
"""The transactions that end a deal of several steps."""


class Disorder(msgspec.Struct, frozen=True, kw_only=True):
    """The rates at which one seed delays, repeats or alters a market's planned transactions.
    Probabilities are in parts per million."""

    blocks: int
    """Maximum number of blocks for one round of the market."""
    delayed: int = 0
    """Probability that a transaction is sent in another round, mostly a later one."""
    lagging: int = 0
    """Probability, per kind of transaction, that all of that kind are sent some rounds late."""
    overdue: int = 0
    """Probability that a payment that is owed, such as a coupon, is sent up to three days late."""
    repeated: int = 0
    """Probability that a transaction is also sent in a random round."""
    varied: int = 0
    """Probability that a copy with another value or signer precedes or replaces a transaction."""
    paged: int = 0
    """Probability that a payment to many holders begins with pages of one or two holders."""
    obstacles: int = 0
    """The number of restrictions, such as freezes, that are imposed and lifted in random rounds."""
    changes: int = 0
    """The number of attempts to change the validator set."""

    @classmethod
    def drawn(cls, stream: Stream) -> Disorder:
        """Pick random rates. Each is zero in some seeds, so that deals can also complete."""
        return cls(
            blocks=stream.pick((1, 2, 4, 16)),
            delayed=stream.pick((0, 0, 30_000, 150_000)),
            lagging=stream.pick((0, 0, 50_000, 150_000)),
            repeated=stream.pick((0, 50_000, 200_000)),
            varied=stream.pick((0, 50_000, 200_000, 500_000)),
            paged=stream.pick((0, PPM)),
            obstacles=stream.pick((0, 0, 2, 6)),
            changes=stream.pick((0, 0, 0, 4, 12)),
        )


def disturbed(market: Market, context: Context, protocol: Declaration) -> Iterator[Submission]:
    """Plan a market workload, often enlarged, and randomly delay, repeat and alter its steps."""
    stream = context.stream("disorder")
    disorder = Disorder.drawn(stream)
    # The market lasts 1, 1.5 or 2 times as long, and has up to four times as many deals (cycles).
    longer_us = market.stop + (market.stop - market.start) * stream.below(3) // 2
    cycles = market.cycles * stream.pick((1, 2, 4))
    plan = replace(market, cycles=cycles, stop=min(longer_us, context.duration_us)).plan(context)
    rare = extremes(plan, protocol)
    return heapq.merge(rare, _disturb_into_blocks(plan, disorder, stream), key=attrgetter("at_us"))


def drawn_out(market: Market, context: Context) -> Iterator[Submission]:
    """Plan a market workload whose deals stay open for longer and may expire within the run. That
    gives the extra transactions of ``probing.py`` more chances to interfere with open deals."""
    stream = context.stream("disorder")
    blocks, paged = stream.pick((1, 2, 4)), stream.pick((0, PPM))
    disorder = Disorder(blocks=blocks, paged=paged, overdue=stream.pick((0, 500_000, 800_000)))
    plan = market.plan(context)
    # Half of the deals that would expire only at the end of the run get an earlier deadline.
    for number, drafts in enumerate(plan.rounds):
        for index, draft in enumerate(drafts):
            if getattr(draft.body, "deadline_us", 0) == context.duration_us and stream.bits(1):
                deadline_us = plan.time_us(number + stream.between(2, 2 * MAX_LAG))
                drafts[index] = replace(draft, body=replace(draft.body, deadline_us=deadline_us))
    _backdate_trades(plan)
    return _disturb_into_blocks(plan, disorder, stream)


def _backdate_trades(plan: Plan) -> None:
    """Make some trades due long before the run, so that a coupon's record date falls between their
    due date and their settlement."""
    stream = plan.context.stream("backdated")
    for drafts in plan.rounds:
        for index, draft in enumerate(drafts):
            if isinstance(draft.body, tx.DvpPropose) and not stream.below(BACKDATED_ODDS):
                due = plan.date_of(0) - timedelta(stream.pick(BACKDATED_DAYS))
                drafts[index] = replace(draft, body=replace(draft.body, settlement_date=due))


def delayed(plan: Plan) -> list[list[Draft]]:
    """Return a plan's rounds with some payments made late or in pages. One time in three, all deals
    also settle only in the last round, after the coupons and redemptions of their bonds."""
    stream = plan.context.stream("delays")
    paged, overdue = stream.pick((0, PPM)), stream.pick((0, 0, 500_000))
    rounds = _disturbed_rounds(plan, Disorder(blocks=1, paged=paged, overdue=overdue), stream)
    if stream.below(3):
        return rounds
    settlements = [
        draft for drafts in rounds for draft in drafts if isinstance(draft.body, SETTLEMENTS)
    ]
    rounds = [
        [draft for draft in drafts if not isinstance(draft.body, SETTLEMENTS)] for drafts in rounds
    ]
    rounds[-1] += settlements
    return rounds


def _disturb_into_blocks(plan: Plan, disorder: Disorder, stream: Stream) -> Iterator[Submission]:
    """Disturb a plan, and spread each round over blocks: equal times mean the same block."""
    context = plan.context
    for number, drafts in enumerate(_disturbed_rounds(plan, disorder, stream)):
        start_us, length_us = plan.time_us(number), plan.time_us(number + 1) - plan.time_us(number)
        blocks = sorted(stream.below(disorder.blocks) for _ in drafts)
        for draft, block in zip(_interleave_senders(drafts, stream), blocks, strict=True):
            at_us = start_us + length_us * block // disorder.blocks
            yield draft.submission(min(at_us, context.duration_us), context)


def _disturbed_rounds(plan: Plan, disorder: Disorder, stream: Stream) -> list[list[Draft]]:
    """Return a plan's rounds with transactions delayed, repeated, altered, split or added."""
    count = len(plan.rounds)
    rounds: list[list[Draft]] = [[] for _ in range(count)]
    bodies = (draft.body for drafts in plan.rounds for draft in drafts)
    # An altered field mostly gets a value that occurs in one of these structs.
    samples = (*plan.genesis.accounts, *plan.genesis.series, *bodies) if disorder.varied else ()
    fields = Fields(stream, samples, map(plan.time_us, range(count)))
    lags = {  # type of transaction -> the rounds by which all of that type are late
        body: stream.between(1, MAX_LAG) for body in tx.TYPES if stream.chance(disorder.lagging)
    }
    for number, drafts in enumerate(plan.rounds):
        for draft in drafts:
            send_round = min(count - 1, number + lags.get(type(draft.body), 0))
            if stream.chance(disorder.delayed):
                send_round = max(0, min(count - 1, send_round + stream.pick((-1, 1, 1, 2, 4, 8))))
            # ``TRAITS`` tags types of transaction; this tag marks those that pay what is owed.
            if disorder.overdue and "meets obligations" in draft.body.TRAITS:
                late = stream.between(1, MAX_LAG) * stream.chance(disorder.overdue)
                send_round = min(count - 1, send_round + late)
            if stream.chance(disorder.repeated):
                rounds[stream.below(count)].append(draft)
            # Only payments that can be made in pages have an integer ``limit``, the page's size.
            if isinstance(getattr(draft.body, "limit", ""), int) and stream.chance(disorder.paged):
                page = replace(draft, body=replace(draft.body, limit=stream.pick((1, 1, 2))))
                rounds[send_round] += [page] * stream.between(1, MAX_PAGES)
            if stream.chance(disorder.varied):
                rounds[send_round].append(_vary_draft(draft, plan, fields, stream))
                if stream.chance(PPM // 4):
                    continue  # the altered copy replaces the original
            rounds[send_round].append(draft)
    for send_round, draft in (
        *_obstacles(plan, disorder, stream),
        *_changes(plan, disorder, stream),
    ):
        rounds[min(count - 1, send_round)].append(draft)
    return rounds


def _obstacles(plan: Plan, disorder: Disorder, stream: Stream) -> Iterator[tuple[int, Draft]]:
    """Yield (round, transaction) for restrictions on traders or the issuer, and their ends."""
    people = plan.participants
    # The issuer is the ministry of finance (``mof``), if it has an account.
    issuer = Trader(people.mof, MINISTRY, people.treasury, people.treasury)
    issuers = [issuer] if people.treasury else []
    for _ in range(disorder.obstacles if people.traders else 0):
        at = stream.below(len(plan.rounds))
        impose, lift = draw_restriction_pair(plan, stream.pick((*people.traders, *issuers)))
        yield from ((at, impose), (at + stream.between(1, 8), lift))


def _changes(plan: Plan, disorder: Disorder, stream: Stream) -> Iterator[tuple[int, Draft]]:
    """Yield (round, transaction) for random changes of the validator set, signed by roughly a
    quorum, and for revocations of exchanges' licences."""
    people = plan.participants
    members = [id_ for id_ in plan.genesis.committee.ids if id_ in people.parties]
    # ``pvara`` is the authority that licenses exchanges.
    firms = [id_ for id_ in people.of_role(EXCHANGE) if id_ not in members]
    for _ in range(disorder.changes if members else 0):
        at = stream.below(len(plan.rounds))
        subject = stream.pick(stream.pick((members, firms or members)))
        sender, *others = stream.sample(members, max(1, len(members) - stream.pick((0, 0, 1, 2))))
        change = stream.pick(("add", "add", "remove") if subject in firms else ("remove", "rotate"))
        key = None if change == "remove" else plan.key_of(plan.name("validator"))
        body = tx.body_of(
            "VALIDATOR_UPDATE", {"change": change, "validator": subject, "public_key": key}
        )
        yield at, Draft(sender, body, (*others, *plan.pick([], firms)))
        if people.pvara and people.parties[subject].role == EXCHANGE and plan.one_in(2):
            at = max(0, at + stream.between(-2, 8))
            yield at, Draft(people.pvara, tx.LicenceSet(party=subject, state="SUSPENDED"))
            yield at, Draft(people.pvara, tx.LicenceSet(party=subject, state="REVOKED"))


def _vary_draft(draft: Draft, plan: Plan, fields: Fields, stream: Stream) -> Draft:
    """Copy a transaction and change one thing: usually a field of its body, and otherwise its
    sender, a co-signer or its expiry."""
    parties = list(plan.participants.parties)
    match stream.below(12):
        case 0:
            return replace(draft, sender=stream.pick(parties))
        case 1:
            return replace(draft, cosigners=(*draft.cosigners[1:], stream.pick(parties)))
        case 2:
            return replace(draft, expiry_height=stream.between(1, 2 * len(plan.rounds)))
    return replace(draft, body=fields.varied(draft.body))


def _interleave_senders(drafts: list[Draft], stream: Stream) -> Iterator[Draft]:
    """Shuffle a round's transactions, but keep the order of those with the same sender."""
    queues: dict[str, list[Draft]] = {}
    for draft in reversed(drafts):
        queues.setdefault(draft.sender, []).append(draft)
    senders = [draft.sender for draft in drafts]
    stream.shuffle(senders)
    return (queues[sender].pop() for sender in senders)
