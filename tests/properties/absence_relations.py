"""Compares the final ledger of a market in which a party was absent with that of the calm market.

The dispatcher's only word that counts here is each verb's reported outcome, which is itself
compared with the ledger.
"""

import warnings
from collections import Counter
from collections.abc import Callable, Iterator
from typing import NamedTuple

import chainsim
from chainsim.runs.build import build
from tests.properties.absent_markets import HOLDERS, VALIDATORS, Market

DEALS = ("issue", "pay", "sell", "redeem")
STAGES = {
    "NOC_GRANTED": "no-objection certificate",
    "APPLIED": "application",
    "SUSPENDED": "suspension",
}
"""The states in which a failed verb may leave a licence, and how its outcome must name each."""
COUNTED = ("owners", "owners_with_late_sales", "failed_verbs")
"""The comparisons of holdings, those after a delay overnight, and the verbs that a fault failed."""


class Outcome(NamedTuple):
    """A verb, and what the run says about it."""

    verb: dict
    text: str

    @property
    def ok(self) -> bool:
        return self.text == "OK"


class Ending:
    """Runs a scenario, and keeps its final ledger and the reported outcomes of its verbs."""

    def __init__(self, scenario: dict) -> None:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # such as that a verb waits for an offer's settlement
            simulation = build(chainsim.load(scenario), memoise=True)
        result = simulation.run()
        simulation.discard()
        (self.state,) = result.end.entries.values()
        self.receipts = [receipt for block in result.chain for receipt in block.receipts]
        self.violated = [
            check.name for check in result.checks if not check.ok and check.kind != "coverage"
        ]
        lines = [line for line in result.expectations if line.subject == "verb"]
        texts = {line.name.rpartition("(")[2].rstrip(")"): line.got for line in lines}
        self.outcomes = [Outcome(verb, texts[verb["origin"]]) for verb in scenario["steps"]]
        self.deals = [it for it in self.outcomes if any(kind in it.verb for kind in DEALS)]

    def entries(self, table: str) -> Iterator[tuple[tuple[str, ...], object]]:
        """The keys and values of one table of the state."""
        return ((key[1:], value) for key, value in self.state.items() if key[0] == table)

    def owner_of(self, account: str) -> str:
        return self.state["account", account].owner

    def holdings(self, owner: str) -> Counter:
        """The owner's minor units of each asset, over all its accounts and partitions."""
        totals = Counter()
        for (account, asset), balance in self.entries("balance"):
            if self.owner_of(account) == owner:
                totals[asset] += balance.total
        return +totals

    def has_paid_all_debt(self) -> bool:
        """Whether the coupon of LONG is paid, and SHORT is redeemed after its last coupon."""
        coupons = [coupon for _, coupon in self.entries("coupon")]
        supply = self.state["supply", "SHORT"]
        return (
            any(coupon.series == "LONG" for coupon in coupons)
            and all(coupon.paid == coupon.total for coupon in coupons)
            and supply.issued == supply.redeemed
        )

    def has_settled(self, verb: dict) -> bool:
        """Whether the ledger has settled a deal, which it knows by its quantity."""
        number, *_, asset = next(verb[kind] for kind in DEALS if kind in verb).split()
        minor = int(number) * (1000 if asset == "GOLD" else 100)
        if "sell" in verb:
            # A sale of matured debt may settle in cash alone, and so without a posting of the debt.
            settled = (it for _, it in self.entries("dvp") if it.status == "SETTLED")
            return any((it.series, it.delivery.amount) == (asset, minor) for it in settled)
        owner, change = (verb["from"], -minor) if "redeem" in verb else (verb["to"], minor)
        for receipt in self.receipts:
            postings = [it for it in receipt.postings if it.asset == asset]
            if sum(it.delta for it in postings if self.owner_of(it.account) == owner) == change:
                return True
        return False

    def has_late_sale(self, owner: str) -> bool:
        """Whether a sale or purchase of the owner has settled after the first day."""
        days = 0
        for receipt in self.receipts:
            if receipt.type == "DAY_OPEN":
                days += 1
            owners = (self.owner_of(posting.account) for posting in receipt.postings)
            if days > 1 and receipt.type == "DVP_SETTLE" and owner in owners:
                return True
        return False

    def settled_deals(self, owner: str) -> list[str]:
        """The settled deals that concern an owner. The ministry is the other side of an issue."""
        return [
            verb["origin"]
            for verb, _ in self.deals
            if owner in (verb.get("from", "ministry"), verb.get("to")) and self.has_settled(verb)
        ]


def _misreported_deals(end: Ending) -> Iterator[str]:
    for deal in end.deals:
        if deal.ok != end.has_settled(deal.verb):
            yield f"the ledger contradicts the outcome of {deal.verb['origin']}: {deal.text}"


def _unlisted_reservations(end: Ending) -> Iterator[str]:
    """Only the parties of a failed deal whose outcome says so may have something reserved."""
    listed = [deal.verb for deal in end.deals if not deal.ok and "reserved" in deal.text]
    owners = {verb.get(side) for verb in listed for side in ("from", "to")}
    for (account, asset), balance in end.entries("balance"):
        if balance.reserved and end.owner_of(account) not in owners:
            yield f"{asset} stays reserved in {account}"


def _is_listed(end: Ending, words: str) -> bool:
    """Whether the outcome of a failed verb has these words."""
    return any(words in outcome.text for outcome in end.outcomes if not outcome.ok)


def _unexplained_governance(end: Ending) -> Iterator[str]:
    """The verbs that are reported as done must add up to the parties, licences and seats."""
    newcomers, seats = set(), set(VALIDATORS)
    licences = {"east": "LICENSED", "west": "LICENSED", "idle": "LICENSED", "firm": "NONE"}
    for verb in (outcome.verb for outcome in end.outcomes if outcome.ok):
        if "onboard" in verb:
            newcomers.add(verb["onboard"])
        elif "license" in verb:
            licences[verb["license"]] = "NOC_GRANTED" if "as" in verb else "LICENSED"
        elif "suspend" in verb:
            licences[verb["suspend"]] = "SUSPENDED"
        elif "revoke" in verb:
            licences[verb["revoke"]] = "REVOKED"  # It keeps its seat, as one of four validators.
        elif "admit" in verb:
            newcomers.add(verb["admit"])
            seats.add(verb["admit"])
        elif "expel" in verb:
            seats.discard(verb["expel"])

    parties = {id_: party for (id_,), party in end.entries("party")}
    for id_ in ("firm", "saver", "stranger"):
        if id_ in parties and _is_listed(end, f"the registration of {id_}"):
            continue
        if (id_ in parties) != (id_ in newcomers):
            yield f"the outcomes contradict the registration of {id_}"
    for id_, expected in licences.items():
        if id_ not in parties or (licence := parties[id_].licence) == expected:
            continue
        if licence not in STAGES or not _is_listed(end, f"the {STAGES[licence]} of {id_}"):
            yield f"the licence of {id_} is {licence}, but the outcomes give {expected}"
    members = {member.id for member in end.state["configuration",].members}
    for id_ in sorted(members ^ seats):
        if id_ not in members or not _is_listed(end, f"{id_} got a seat"):
            yield f"the outcomes contradict the seat of {id_}"


def _breaches_of_run(end: Ending) -> Iterator[str]:
    yield from (f"the check {name} fails" for name in end.violated)
    yield from _misreported_deals(end)
    yield from _unlisted_reservations(end)
    yield from _unexplained_governance(end)


def compare(calm: Ending, end: Ending, reached: Callable[[str], None]) -> Iterator[str]:
    """What is wrong with the run of an absence. ``reached`` counts what was really compared."""
    yield from _breaches_of_run(end)
    for outcome, calm_outcome in zip(end.outcomes, calm.outcomes, strict=True):
        if calm_outcome.ok and not outcome.ok:
            reached("failed_verbs")
    if not (calm.has_paid_all_debt() and end.has_paid_all_debt()):
        return
    for owner in ("ministry", *HOLDERS):
        if end.settled_deals(owner) != calm.settled_deals(owner):
            continue
        reached("owners")
        if end.has_late_sale(owner):
            reached("owners_with_late_sales")
        held, expected = end.holdings(owner), calm.holdings(owner)
        for asset in sorted(held.keys() | expected.keys()):
            if difference := held[asset] - expected[asset]:
                yield f"{owner} ends with {difference:+} minor units of {asset}"


def breaches(market: Market, reached: Callable[[str], None]) -> list[str]:
    """All that is wrong with a market, without faults and while each party in turn is absent."""
    name, calm = market.scenario["name"], Ending(market.scenario)
    found = [f"{name}, without faults: {breach}" for breach in _breaches_of_run(calm)]
    for party, fault in market.absences.items():
        end = Ending(market.scenario | {"faults": [fault]})
        found += [f"{name}, without {party}: {it}" for it in compare(calm, end, reached)]
    return found
