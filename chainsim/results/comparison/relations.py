"""Says which planned transactions (*steps*) can explain each other's outcomes.

Steps are related through *keys*, pairs of a kind and a name such as ``("account", "bank-a/cash")``.
If a step ends otherwise with faults (*disturbed*) than without (*undisturbed*), ``causes`` looks
for an earlier difference on one of the keys that it depends on. A *deal* is a trade or queued
payment.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from chainsim.results.comparison.pairs import Pair
from nodes.ledger.transactions import SeriesHalt, SeriesRestrict
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS
from nodes.ledger.values.receipts import Posting
from nodes.ledger.values.records import BalanceKey
from scenarios.plan import refusal_causes
from scenarios.plan.order import Place, body_of, subjects_of
from scenarios.plan.refusal_causes import Key
from scenarios.workload import Submission

_UNFUNDED: Final = (E_FREE_BAL, E_FUNDS, "expired", "cancelled", "")
"""The outcomes of a step or deal that a lack of funds can explain."""
_GLOBAL_KEYS: Final[list[Key]] = [("type", "DAY_OPEN"), ("type", "HOLIDAYS_ADD"), ("type", "PAUSE")]
"""The keys of the steps that can change any later step's outcome without naming it."""


class Needs(NamedTuple):
    """The keys of the other steps that can explain why a step's outcome differs."""

    missing: list[Key]
    """Keys of steps that explain the difference if the faults made them come too late for it."""
    extra: list[Key]
    """Keys of steps that explain it if the faults made them come first, or changed their
    outcome."""


def net_funds(postings: Iterable[Posting]) -> Counter[BalanceKey]:
    """The change that ``postings`` make to each free balance."""
    net = Counter[BalanceKey]()
    for posting in postings:
        if posting.partition == "free":
            net[posting.account, posting.asset, posting.partition] += posting.delta
    return net


def funds(postings: Iterable[Posting], without: Iterable[Posting] = ()) -> list[Key]:
    """A key for each free balance that ``postings`` leave higher or lower than ``without``."""
    net = net_funds(postings)
    net.subtract(net_funds(without))
    return [("more" if delta > 0 else "less", " ".join(key)) for key, delta in net.items() if delta]


def holding(party: str, asset: str) -> Key:
    """The key of what a party has of an asset, in all its accounts."""
    return "holding", f"{party} {asset}"


def net_difference(pair: Pair) -> list[Posting]:
    """The postings of a step with faults minus those without, netted for each balance."""
    net = Counter[BalanceKey]()
    for sign, outcome in ((-1, pair.undisturbed), (1, pair.disturbed)):
        for posting in outcome.postings:
            net[posting.account, posting.asset, posting.partition] += sign * posting.delta
    return [Posting(*balance, delta) for balance, delta in net.items() if delta]


def funds_moved(pair: Pair) -> list[Key]:
    """The keys of the free balances that a step raised or lowered, in either run."""
    return funds(pair.undisturbed.postings or pair.disturbed.postings)


def funds_needed(pair: Pair) -> Needs:
    """The credits and debits that can explain why a step was funded in only one of the runs."""
    one, other = pair.undisturbed, pair.disturbed
    holdings = [holding for direction, holding in funds_moved(pair) if direction == "less"]
    credits_, debits = (
        [(direction, balance) for balance in holdings] for direction in ("more", "less")
    )
    if one.succeeded and other.code in _UNFUNDED:
        return Needs(credits_, debits)
    return Needs(debits, credits_) if other.succeeded and one.code in _UNFUNDED else Needs([], [])


def named(pair: Pair) -> list[Key]:
    """The keys of a step's deal, of what it names or moves, and of what its refusal asks for."""
    keys = [("name", account) for _, account in pair.accounts()]
    for outcome in (pair.undisturbed, pair.disturbed):
        keys += refusal_causes.lacked(pair.step, pair.place, outcome.code)
    # A limit stops a delivery or lets an allotment lapse, but never changes what a holder is paid.
    if pair.undisturbed.code != pair.disturbed.code or sale_of(pair.step):
        keys += (("limits", asset) for asset in _assets(pair))
    return [key for key in keys if key[0] != "account"]


def accounts(pair: Pair) -> list[Key]:
    """The keys of the accounts whose postings differ, or else of those that the step names."""
    one, other = set(pair.undisturbed.postings), set(pair.disturbed.postings)
    names = sorted({posting.account for posting in one ^ other}) or refusal_causes.names_of(
        pair.step, pair.place
    )
    return [("account", name) for name in names]


def affected(pair: Pair) -> list[Key]:
    """The keys of the deal, names and accounts that a step or deal changed in either run."""
    has_effect = pair.is_deal or pair.undisturbed.succeeded or pair.disturbed.succeeded
    keys = [pair.deal, *provided(pair.step, pair.place), *pair.accounts()]
    keys += (("holders", asset) for asset in _assets(pair))
    return [*keys, *shares(pair.step, keys)] if has_effect else []


def holders(pair: Pair, limited: set[str]) -> list[Key]:
    """The keys that relate a step to all others that move a series with a limit on holders."""
    return [("holders", asset) for asset in _assets(pair) if asset in limited]


def _assets(pair: Pair) -> list[str]:
    postings = (*pair.undisturbed.postings, *pair.disturbed.postings)
    return list(dict.fromkeys(posting.asset for posting in postings))


def _holdings_taken(pair: Pair, limited: set[str]) -> list[Key]:
    """The keys of the changed holdings of limited series that could explain the amounts of a step
    which takes a whole balance, as a redemption does."""
    if not (pair.undisturbed.succeeded and pair.disturbed.succeeded):
        return []
    undisturbed, disturbed = (
        [posting for posting in outcome.postings if posting.asset in limited and posting.delta < 0]
        for outcome in (pair.undisturbed, pair.disturbed)
    )
    return funds(undisturbed, disturbed)


def _unlicensed(pair: Pair) -> list[Key]:
    """The keys of the firms for whose licence a step was refused, in either run. Only the refusal
    names the custodian of an investor."""
    refusals = (details.parse(outcome.detail) for outcome in (pair.undisturbed, pair.disturbed))
    return [
        ("name", refusal.fields.name)
        for refusal in refusals
        if refusal and refusal.template is details.NO_LICENCE
    ]


def dependency_keys(pair: Pair, limited: set[str]) -> Iterator[list[Key]]:
    """The keys that a step depends on, apart from funds; the closest relation comes first."""
    yield _unlicensed(pair)
    yield shares(pair.step, [("account", posting.account) for posting in pair.undisturbed.postings])
    yield from (sale_of(pair.step), _holdings_taken(pair, limited))
    yield from (named(pair), holders(pair, limited), accounts(pair), _GLOBAL_KEYS)


def shares(step: Submission, keys: list[Key]) -> list[Key]:
    """A key for the part that each account in ``keys`` has in a step's offer or auction."""
    names = [name for kind, name in keys if kind == "account"]
    return [("share", f"{sale} {name}") for _, sale in sale_of(step) for name in names]


def provided(step: Submission, place: Place | None) -> list[Key]:
    """The keys of the deal, names and accounts that a different outcome of a step can affect."""
    if step.type == "SERIES_RESTRICT" and isinstance(body := body_of(step), SeriesRestrict):
        return [("type", step.type), ("limits", body.series)]
    if step.type == "SERIES_HALT" and isinstance(body := body_of(step), SeriesHalt):
        # Like a limit, it also stops the steps that name only their deal.
        return [("type", step.type), ("limits", body.series), ("name", body.series)]
    subjects = place.subjects if place else subjects_of(step.party, body_of(step))
    own = [("account", account) for account in subjects.accounts] if subjects else []
    return [*refusal_causes.provided(step, Place(0, subjects)), *own, *sale_of(step)]


def sale_of(step: Submission) -> list[Key]:
    """The key of the offer or auction that a step refers to, if any."""
    sale = getattr(body := body_of(step), "offer", "") or getattr(body, "auction", "")
    return [("name", sale)] if sale else []
