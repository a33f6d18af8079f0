"""Random outages and absences around a sale or a chain of payments, and who must get the money.

Money may fail only if a party that it needs was away at a deadline. ``problems`` judges that from
the drawn periods and the receipts alone; it shares no code with the dispatcher or the results.

    python -m tests.properties.deadlines FIRST_SEED COUNT
"""

import sys
from collections import Counter
from typing import NamedTuple

from chainsim.results.history.receipts import receipts_of
from scenarios.support.rng import Stream
from tests.simulation.markets.market_day import broken, leg, pay, run, script, step

HOUR = 3_600
"""Times in this module are in seconds."""
OPENS, CLOSES, SETTLES = 9 * HOUR, 11 * HOUR, 34 * HOUR
ENOUGH = 60
"""A party can act in this time, even after a change of leader and several waits for absentees."""
CLIENTS = ("a", "b", "c", "cb", "treasury", "vault")
QUORUM = "quorum"
_DEMANDS = {True: "must settle", False: "must fail", None: "may do either"}


class Away(NamedTuple):
    """A period in which clients, or the ``QUORUM``, are away."""

    names: tuple[str, ...]
    start: int
    end: int


class Need(NamedTuple):
    """``buyer`` gets its bonds only if ``party`` acts, at ``planned`` or later, before the central
    bank's step at ``deadline``. ``opener`` opens the sale."""

    buyer: str
    party: str
    planned: int
    deadline: int
    opener: str = "cb"


class Episode(NamedTuple):
    workloads: str
    moments: list[int]
    """The times around which faults begin and end."""
    needs: list[Need]
    balances: dict[tuple[str, str], int]
    """By (party, asset): the change in EUR if no party misses a deadline."""
    short: str = ""
    """The party whose payment fails without faults. Only a first attempt that is late, because
    the party was away, may find later money."""


def _auction(first_bid, *dealers):
    bids = ", ".join(f'{{ dealer = "{it}", price = 90, amount = "100.00 EUR" }}' for it in dealers)
    return f"""{{ kind = "auction", id = "x", series = "B", target = "500.00 EUR", cash = "main", \
securities = "main", opens = "{OPENS}s", first_bid = "{first_bid}s", bid_interval = "1s", \
closes = "{CLOSES}s", allots = "12h", settles = "{SETTLES}s", bids = [{bids}] }}"""


def auction(stream):
    """Two dealers bid."""
    first = CLOSES - stream.pick([2, 3, 10, 1_800])
    needs = [Need(it, it, first + n, CLOSES) for n, it in enumerate("ac")]
    bonds = {("a", "B"): 100, ("c", "B"): 100}
    return Episode(_auction(first, "a", "c"), [OPENS, first, CLOSES, CLOSES], needs, bonds)


def offer(stream):
    """A bank orders half an hour into an offer, with money that it has just been paid."""
    ordered = OPENS + 1_800
    lent = ordered - stream.pick([1, 2, 600])
    sale = f"""{{ kind = "offer", series = "B", amount = "500.00 EUR", accounts = ["b/main"], \
min_order = "500.00 EUR", start = "{OPENS}s", close = "{CLOSES}s", settle_after = "9h" }}"""
    needs = [
        Need("b", party, planned, CLOSES, opener="treasury")
        for party, planned in (("c", lent), ("b", ordered))
    ]
    workloads = f"{sale}, {script(pay(f'{lent}s', 'c', 'b', '900.00 EUR'))}"
    return Episode(workloads, [OPENS, lent, CLOSES, CLOSES], needs, {("b", "B"): 500})


def loan(stream):
    """A dealer pays for its allotment with a loan."""
    lent = SETTLES - stream.pick([1, 2, 10, 1_800])
    workloads = f"{_auction(10 * HOUR, 'b')}, {script(pay(f'{lent}s', 'c', 'b', '200.00 EUR'))}"
    needs = [Need("b", "c", lent, SETTLES)]
    return Episode(workloads, [lent, SETTLES, SETTLES], needs, {("b", "B"): 100})


def chain(stream):
    """A bank spends its cash on a bond, and then passes on a payment. These have no deadline."""
    at, rows = CLOSES, [(OPENS - HOUR, "a", "c", 'quantity = "100.00 EUR B"')]
    rows += [(OPENS - HOUR + 60, "c", "a", 'amount = "100.00 EUR", quantity = "100.00 EUR B"')]
    for payer, payee in ("ca", "ab", "bc"):
        at += stream.pick([1, 1, 2, 5])
        rows.append((at, payer, payee, 'amount = "100.00 EUR"'))
    log = ", ".join(
        f'{{ time = "{at // HOUR:02}:{at // 60 % 60:02}:{at % 60:02}", '
        f'from = "{payer}", to = "{payee}", {what} }}'
        for at, payer, payee, what in rows
    )
    cash = {("a", "EUR"): -100, ("b", "EUR"): 0, ("c", "EUR"): 100}
    return Episode(f'{{ kind = "log", rows = [{log}] }}', [CLOSES, at], [], cash)


def _link(kind, at, payer, payee, amount):
    """The steps with which ``payer`` pays. In a trade, it buys a bond from ``a``."""
    if kind != "trade":
        return [step(f"{at}s", payer, kind, leg(payer, payee, amount))]
    delivery, payment = leg("a", payer, "100.00 EUR B"), leg(payer, "a", amount)
    legs = f"delivery = {{ {delivery} }}, payment = {{ {payment} }}"
    terms = f'id = "t{at}", counterparty = "{payer}", {legs}, deadline = "20h"'
    return [
        step(f"{OPENS - HOUR}s", "a", "DVP_PROPOSE", terms),
        step(f"{at}s", payer, "DVP_MATCH", f'id = "t{at}"'),
    ]


def queues(stream):
    """Money goes from ``c`` through ``b`` and ``a`` to the treasury, in plain and queued payments
    and trades. A queued link may be planned before its money. If the last payment is too large,
    it must fail, although ``c`` makes up the difference afterwards."""
    plain, queued = "TRANSFER", "PAYMENT_QUEUE"
    first, second = stream.pick([plain, queued]), stream.pick([plain, queued, queued, "trade"])
    gap, is_too_large = stream.pick([1, 2, 10, 600]), stream.between(0, 2) == 0
    second_at = CLOSES + gap * (1 if second == plain else stream.pick([1, -1]))
    last = pay(f"{CLOSES + 2 * gap}s", "a", "treasury", f"{600 + is_too_large}.00 EUR")
    steps = [
        *_link(first, CLOSES, "c", "b", "500.00 EUR"),
        *_link(second, second_at, "b", "a", "500.00 EUR"),
        last.replace("treasury/main", "treasury/cash"),
        pay(f"{CLOSES + 3 * gap}s", "c", "b", "1.00 EUR"),
        *_link(queued, CLOSES + 4 * gap, "b", "a", "1.00 EUR"),
    ]
    cash = {("b", "EUR"): 0, ("c", "EUR"): -501, ("a", "EUR"): 501 if is_too_large else -99}
    return Episode(script(*steps), [CLOSES, CLOSES + 4 * gap], [], cash, "a" * is_too_large)


def _periods(stream, moments):
    """Up to three faults. Their ends often coincide, or lie seconds apart."""

    def moment():
        spread = stream.pick([3, 10, 1_800])
        return stream.pick(moments) + stream.between(-spread, spread)

    common_end = max(moments) + stream.pick([-2, 0, 5, 900, HOUR])
    groups = [(QUORUM,), CLIENTS, *((it,) for it in "abc"), ("cb",), ("treasury",)]
    groups += [tuple(stream.sample(CLIENTS, count)) for count in (2, 3)]
    groups += [(it,) for it in "abc"]
    taken = set()
    for names in stream.sample([*groups, (QUORUM,), CLIENTS], stream.between(1, 3)):
        end = stream.pick([common_end, common_end + stream.between(-3, 3), moment()])
        early = min(moments) - stream.between(1, 600)
        start = min(stream.pick([moment(), early]), end - stream.pick([1, 20, 1_200]))
        yield Away(names, start, end), taken.isdisjoint(names)
        taken.update(names)


def _fault(stream, away, *, may_stop):
    """One of the faults that keep these nodes away. A process is stopped by only one fault."""
    nodes = list(away.names)
    if nodes == [QUORUM]:
        nodes = stream.sample(["v0", "v1", "v2", "v3"], stream.between(2, 4))
    kinds = ["isolate", "partition", *(["crash", "crash", "pause"] if may_stop else [])]
    kind = stream.pick(kinds)
    target = f"groups = {[[it] for it in nodes]}" if kind == "partition" else f"nodes = {nodes}"
    return f'{{ kind = "{kind}", {target}, at = "{away.start}s", until = "{away.end}s" }}'


def play(seed):
    """Run the schedule of a seed; return its episode, its periods and its result."""
    stream = Stream(seed, "deadlines")
    episode = (auction, offer, loan, chain, queues)[seed % 5](stream)
    drawn = list(_periods(stream, episode.moments))
    faults = [_fault(stream, away, may_stop=is_first) for away, is_first in drawn]
    settings = [
        f"seed={seed}",
        f"consensus.protocol={('pbft', 'qbft', 'raft')[seed % 3]}",
        'expect={refusals="ignore"}',
        *stream.pick([[], [], ["network.transport=ordered"], ["network.transport=tcp"]]),
    ]
    duration = "40h" if episode.needs else "14h"
    result = run(episode.workloads, *faults, duration=duration, settings=settings)
    return episode, [away for away, _ in drawn], result


def _first_chance(periods, names, start, length):
    """The first time from ``start`` at which ``names`` and the quorum stay for ``length``."""
    for away in sorted(periods, key=lambda it: it.start):
        if {QUORUM, *names} & {*away.names} and away.start < start + length and start < away.end:
            start = away.end
    return start


def _could_act(periods, episode, buyer):
    """Whether the parties that ``buyer`` needs could act in turn before the deadline; None if
    seconds decide that. An outage, or the central bank's absence, postpones a deadline."""
    needs = [it for it in episode.needs if it.buyer == buyer]
    if not needs:
        return True
    last = needs[-1]
    earliest = _first_chance(periods, ["cb"], last.deadline, 1)
    ready = opened = _first_chance(periods, [last.opener], OPENS, ENOUGH)
    for need in needs:
        ready = _first_chance(periods, [need.party], max(ready, need.planned), ENOUGH)
    if ready <= earliest:
        return True
    latest = _first_chance(periods, ["cb"], max(opened, last.deadline), ENOUGH) + ENOUGH
    own = [it for it in periods if QUORUM not in it.names]  # a validator may keep a request
    soonest = (_first_chance(own, [it.party], it.planned, 1) for it in needs)
    return False if max(soonest) > latest else None


def problems(episode, periods, result):
    """Yield broken checks, money that failed without an absence, and absences that did no harm."""
    yield from broken(result)
    changes = Counter()
    for receipt in receipts_of(result.chain):
        for posting in receipt.postings:
            changes[posting.account.partition("/")[0], posting.asset] += posting.delta
    transfers = (it for it in receipts_of(result.chain) if it.type == "TRANSFER")
    attempts = [it.code for it in transfers if it.client == episode.short]
    was_late = attempts == ["OK"] and any(episode.short in it.names for it in periods)
    for (party, asset), amount in episode.balances.items():
        if was_late and party == episode.short:
            continue
        could_act = _could_act(periods, episode, party)
        if could_act is not None and changes[party, asset] != 100 * amount * could_act:
            yield f"{party} got {changes[party, asset]} cents of {asset} after {periods}"


def main(first_seed, count):
    outcomes = Counter()
    for seed in range(first_seed, first_seed + count):
        episode, periods, result = play(seed)
        wrong = list(problems(episode, periods, result))
        outcomes["wrong schedules" if wrong else "right schedules"] += 1
        outcomes.update(_DEMANDS[_could_act(periods, episode, it)] for it, _ in episode.balances)
        for problem in wrong:
            sys.stdout.write(f"seed {seed}: {problem}\n")
    sys.stdout.write(f"{dict(outcomes)}\n")
    return bool(outcomes["wrong schedules"])


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
