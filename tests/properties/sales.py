"""Random crashes, partitions and censorship around an auction, an offer and a buy-back."""

from chainsim.results.history.receipts import receipts_of
from scenarios.support.rng import Stream
from tests.simulation.markets.market_day import broken, down, run

HOUR_MS = 3_600_000
CLOSE_MS = 11 * HOUR_MS
OFFERS = """{ kind = "offer", series = "B", amount = "500.00 EUR", accounts = ["c/main"], \
min_order = "200.00 EUR", start = "9h", close = "11h", settle_after = "9h" }, \
{ kind = "offer", series = "B", amount = "500.00 EUR", accounts = ["a/main"], buyback = true, \
min_order = "200.00 EUR", start = "9h", close = "12h", settle_after = "9h" }"""


def auction(*bids, first_bid="10h", more=""):
    """An auction of 500 EUR that closes at 11:00; each bid is (dealer, price, EUR)."""
    rows = ", ".join(
        f'{{ dealer = "{dealer}", price = {price}, amount = "{amount}.00 EUR" }}'
        for dealer, price, amount in bids
    )
    return f"""{{ kind = "auction", id = "x", series = "B", target = "500.00 EUR", cash = "main", \
securities = "main", opens = "9h", first_bid = "{first_bid}", bid_interval = "10ms", \
closes = "11h", allots = "12h", settles = "34h", bids = [{rows}]{more} }}"""


def censor(client, node="v0"):
    return (
        f'{{ kind = "byzantine", node = "{node}", behaviour = "censor", clients = ["{client}"] }}'
    )


def _moment_ms(stream):
    """A time within milliseconds, seconds or hours of a step."""
    spread = stream.pick([200, 200, 8_000, HOUR_MS])
    return stream.pick([9, 10, 11, 11, 11, 12]) * HOUR_MS + stream.between(-spread, spread)


def _fault(stream, nodes):
    at, until = sorted((_moment_ms(stream), _moment_ms(stream)))
    at, until = f"{at}ms", f"{until + 1}ms"
    if stream.below(3):
        return down(nodes, at, until)
    if nodes.startswith("v"):
        return (
            f'{{ kind = "partition", groups = [{nodes.split()}], at = "{at}", until = "{until}" }}'
        )
    return f'{{ kind = "isolate", node = "{nodes}", at = "{at}", until = "{until}" }}'


def play(seed):
    """Run the schedule of a seed; return its result, and the auction's ceiling and limit."""
    stream = Stream(seed, "sales")
    bids = [(it, stream.between(88, 92), 100 * stream.between(1, 4)) for it in "abca"]
    best = max(price for _, price, _ in bids)
    ceiling, limit, more = stream.pick(
        [
            (500, 0, ""),
            (500, 0, ', accept = "500.00 EUR"'),
            (300, best, f', accept = "300.00 EUR", cut_off = {best}'),
        ]
    )
    first_bid = f"{CLOSE_MS - stream.pick([HOUR_MS, 3_000, 1_000, 50])}ms"
    protocol = stream.pick(["pbft", "qbft", "raft"])
    victims = ["a", "b", "c", "cb", "treasury", stream.pick(["v0", "v0 v1", "v2 v3"])]
    faults = [_fault(stream, it) for it in stream.sample(victims, stream.between(1, 4))]
    if protocol != "raft" and not stream.below(3):
        faults.append(censor(stream.pick(["a", "c", "cb"])))
    workloads = f"{auction(*bids, first_bid=first_bid, more=more)}, {OFFERS}"
    settings = [f"consensus.protocol={protocol}", f"seed={seed}", 'expect={refusals="ignore"}']
    return run(workloads, *faults, duration="40h", settings=settings), ceiling * 100, limit * 10_000


def problems(result, ceiling, limit_e4):
    """Yield the broken checks, the operators' failed steps, and any bids that the close ignored."""
    yield from broken(result)
    planned = result.measures.tables.requests.planned
    for row in planned:
        if row.plan.party in ("cb", "treasury") and not row.succeeded:
            yield f"{row.type}: {row.code}"
    (close,) = (row for row in planned if row.type == "AUCTION_CLOSE")
    data = {(it.client, it.number): dict(it.data) for it in receipts_of(result.chain)}
    known = [
        data[row.client, row.number]
        for row in planned
        if row.type == "BID" and row.succeeded and row.executed_us < close.offered_us
    ]
    demand = sum(int(bid["amount"]) for bid in known if int(bid["price_e4"]) >= limit_e4)
    if (accepted := data["cb", close.number].get("amount")) != str(min(demand, ceiling)):
        yield f"the close accepted {accepted} of {demand}"
