"""Says which planned transactions (*steps*) can explain each other's outcomes.

A scenario is run with faults (*disturbed*) and without (*undisturbed*), and a ``Pair`` holds one
step's outcomes in both runs. If they differ, the module ``causes`` looks for an earlier step that
explains why. For example, a payment failed because the payment that should have funded it was late.

Steps are matched through *keys*, pairs of a kind and a name such as ``("account", "bank-a/cash")``.
One step can explain another if it affects a key on which the other depends. The kinds "more" and
"less" mean that a free balance rose or fell. A "name" is any id that a step mentions. "limits"
stands for the restrictions on a series (a security), "holders" for who holds it, and "holding" for
what one party has of it.

A *deal* is a trade or queued payment. ``limited`` is the set of series that limit who may hold
them. A step's ``place`` says which deal and accounts it concerns.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from chainsim.results.comparison.pairs import Pair
from nodes.ledger.transactions import ContractCall, SeriesHalt, SeriesRestrict
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS
from nodes.ledger.values.receipts import Posting
from nodes.ledger.values.records import BalanceKey
from scenarios.plan import refusal_causes
from scenarios.plan.order import StepPlace, body_of, subjects_of
from scenarios.plan.refusal_causes import Key
from scenarios.workload import Submission

_UNFUNDED: Final = (E_FREE_BAL, E_FUNDS, "expired", "cancelled", "")
"""The outcomes of a step or deal that a lack of funds can explain."""
_GLOBAL_KEYS: Final[list[Key]] = [("type", "DAY_OPEN"), ("type", "HOLIDAYS_ADD"), ("type", "PAUSE")]
"""The keys of the steps that any later step may depend on, such as the opening of a day."""


class Needs(NamedTuple):
    """The keys of the other steps that can explain why a step's outcome differs."""

    missing: list[Key]
    """Keys of steps that explain the difference if the faults delayed them until after this one."""
    extra: list[Key]
    """Keys of steps that explain the difference if the faults moved them before this one, or
    changed their outcome."""


def net_funds(postings: Iterable[Posting]) -> Counter[BalanceKey]:
    """The change that ``postings`` make to each free balance."""
    net = Counter[BalanceKey]()
    for posting in postings:
        if posting.partition == "free":
            net[posting.account, posting.asset, posting.partition] += posting.delta
    return net


def funds(postings: Iterable[Posting], without: Iterable[Posting] = ()) -> list[Key]:
    """A "more" or "less" key for each free balance that ends higher or lower after ``postings``
    than after the postings ``without``."""
    net = net_funds(postings)
    net.subtract(net_funds(without))
    return [("more" if delta > 0 else "less", " ".join(key)) for key, delta in net.items() if delta]


def holding(party: str, asset: str) -> Key:
    """The key of a party's holding of an asset, across all its accounts."""
    return "holding", f"{party} {asset}"


def net_difference(pair: Pair) -> list[Posting]:
    """The postings of a step with faults minus those without, netted for each balance."""
    net = Counter[BalanceKey]()
    for sign, outcome in ((-1, pair.undisturbed), (1, pair.disturbed)):
        for posting in outcome.postings:
            net[posting.account, posting.asset, posting.partition] += sign * posting.delta
    return [Posting(*balance, delta) for balance, delta in net.items() if delta]


def moved_funds_keys(pair: Pair) -> list[Key]:
    """The keys of the free balances that a step raised or lowered, in either run."""
    return funds(pair.undisturbed.postings or pair.disturbed.postings)


def funds_needed(pair: Pair) -> Needs:
    """The credits and debits that can explain why a step was funded in only one of the runs."""
    undisturbed, disturbed = pair.undisturbed, pair.disturbed
    debited = [balance for direction, balance in moved_funds_keys(pair) if direction == "less"]
    credits_ = [("more", balance) for balance in debited]
    debits = [("less", balance) for balance in debited]
    if undisturbed.succeeded and disturbed.code in _UNFUNDED:
        return Needs(missing=credits_, extra=debits)
    if disturbed.succeeded and undisturbed.code in _UNFUNDED:
        return Needs(missing=debits, extra=credits_)
    return Needs([], [])


def named(pair: Pair) -> list[Key]:
    """The keys of the ids that a step mentions, and of the steps that could have prevented its
    refusal. Keys of the kind "account" are left to the function ``accounts`` below."""
    keys = [("name", account) for _, account in pair.accounts()]
    for outcome in (pair.undisturbed, pair.disturbed):
        keys += refusal_causes.lacked(pair.step, pair.place, outcome.code)
    # Limits on holders can explain a different result code, or a different allotment in a sale.
    # They can't explain any other difference in amounts.
    if pair.undisturbed.code != pair.disturbed.code or sale_keys(pair.step):
        keys += (("limits", asset) for asset in _assets(pair))
    return [key for key in keys if key[0] != "account"]


def accounts(pair: Pair) -> list[Key]:
    """The keys of the accounts whose postings differ, or else of those that the step names."""
    one, other = set(pair.undisturbed.postings), set(pair.disturbed.postings)
    names = sorted({posting.account for posting in one ^ other}) or refusal_causes.ids_named_by(
        pair.step, pair.place
    )
    return [("account", name) for name in names]


def affected_keys(pair: Pair) -> list[Key]:
    """The keys of all that a step or deal really changed; none if the step failed in both runs."""
    has_effect = pair.is_deal or pair.undisturbed.succeeded or pair.disturbed.succeeded
    keys = [pair.deal, *provided_keys(pair.step, pair.place), *pair.accounts()]
    keys += (("holders", asset) for asset in _assets(pair))
    return [*keys, *shares(pair.step, keys)] if has_effect else []


def holders(pair: Pair, limited: set[str]) -> list[Key]:
    """The keys that relate a step to all others that move a series with a limit on holders."""
    return [("holders", asset) for asset in _assets(pair) if asset in limited]


def _assets(pair: Pair) -> list[str]:
    postings = (*pair.undisturbed.postings, *pair.disturbed.postings)
    return list(dict.fromkeys(posting.asset for posting in postings))


def _taken_holding_keys(pair: Pair, limited: set[str]) -> list[Key]:
    """For a step that succeeded in both runs, the keys of the balances of limited series from which
    it took different amounts. A redemption, for example, takes whatever the account holds."""
    if not (pair.undisturbed.succeeded and pair.disturbed.succeeded):
        return []
    undisturbed, disturbed = (
        [posting for posting in outcome.postings if posting.asset in limited and posting.delta < 0]
        for outcome in (pair.undisturbed, pair.disturbed)
    )
    return funds(undisturbed, disturbed)


def _unlicensed_firm_keys(pair: Pair) -> list[Key]:
    """The keys of the firms whose licence made the ledger refuse the step, in either run. They are
    read from the refusal, because an investor's transaction doesn't name its custodian."""
    refusals = (details.parse(outcome.detail) for outcome in (pair.undisturbed, pair.disturbed))
    return [
        ("name", refusal.fields.name)
        for refusal in refusals
        if refusal and refusal.template is details.NO_LICENCE
    ]


def dependency_keys(pair: Pair, limited: set[str]) -> Iterator[list[Key]]:
    """The keys that a step depends on, apart from funds; the closest relation comes first."""
    yield _unlicensed_firm_keys(pair)
    yield contract_keys(pair.step)
    yield shares(pair.step, [("account", posting.account) for posting in pair.undisturbed.postings])
    yield from (sale_keys(pair.step), _taken_holding_keys(pair, limited))
    yield from (named(pair), holders(pair, limited), accounts(pair), _GLOBAL_KEYS)


def shares(step: Submission, keys: list[Key]) -> list[Key]:
    """If the step belongs to an offer or auction, a key for the part that each account in ``keys``
    has in that sale, such as ``("share", "auction-1 bank-a/bonds")``."""
    names = [name for kind, name in keys if kind == "account"]
    return [("share", f"{sale} {name}") for _, sale in sale_keys(step) for name in names]


def provided_keys(step: Submission, place: StepPlace | None) -> list[Key]:
    """The keys of all that a step could change, judged by its plan and not by its outcome."""
    if step.type == "SERIES_RESTRICT" and isinstance(body := body_of(step), SeriesRestrict):
        return [("type", step.type), ("limits", body.series)]
    if step.type == "SERIES_HALT" and isinstance(body := body_of(step), SeriesHalt):
        # A halt, like a limit, also stops steps that name only their deal and not the series.
        return [("type", step.type), ("limits", body.series), ("name", body.series)]
    subjects = place.subjects if place else subjects_of(step.party, body_of(step))
    account_keys = [("account", account) for account in subjects.accounts] if subjects else []
    provided = refusal_causes.provided(step, StepPlace(0, subjects))
    return [*provided, *account_keys, *sale_keys(step), *contract_keys(step)]


def contract_keys(step: Submission) -> list[Key]:
    """The key of the contract that a step calls, if any. Only its code knows which rows a call
    reads, so any other call of it may explain the outcome."""
    if step.type == "CONTRACT_CALL" and isinstance(body := body_of(step), ContractCall):
        return [("contract", body.contract)]
    return []


def sale_keys(step: Submission) -> list[Key]:
    """The key of the offer or auction that a step refers to, if any."""
    sale = getattr(body := body_of(step), "offer", "") or getattr(body, "auction", "")
    return [("name", sale)] if sale else []
