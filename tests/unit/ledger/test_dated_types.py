"""Every handler that reads the business date is declared "dated", or listed here with a reason."""

import inspect
from types import CodeType

from nodes.ledger.request_execution import HANDLERS
from nodes.ledger.transactions import TRANSFERS, types_with_trait

# fmt: off
FOLLOWS_A_DATED_TYPE = {
    "AUCTION_ALLOT", "AUCTION_SETTLE", "BID", "BID_COMMIT", "COUPON_PAY", "OFFER_SETTLE",
    "SUBSCRIBE", "TENDER",
}
# fmt: on
DATED_BY_A_RULE = {"DVP_ACCEPT", "DVP_MATCH", "DVP_SETTLE", *TRANSFERS}
"""A settlement date or a window; ``scenarios.plan.needed_days`` finds them in the plan."""
WORKS_WITHOUT_A_DAY = {"DAY_OPEN", "FORCED_TRANSFER", "HOLIDAYS_ADD", "SERIES_DEFINE", "UNFREEZE"}
EXPIRY_OF_CLAIMS = "_is_past_day"
"""Nearly every handler checks claims, but only a CLAIM_ADD can give one a date."""


def names_in(code: CodeType) -> set[str]:
    nested = (names_in(constant) for constant in code.co_consts if isinstance(constant, CodeType))
    return set(code.co_names).union(*nested)


def callees(function):
    """The ledger's functions that a function names, and the methods of the classes it names."""
    names, scope = names_in(function.__code__), function.__globals__
    modules = (vars(scope[name]) for name in names if inspect.ismodule(scope.get(name)))
    for namespace in (scope, *modules):
        for named in (namespace[name] for name in names & namespace.keys()):
            if str(getattr(named, "__module__", "")).startswith("nodes.ledger"):
                members = vars(named).values() if inspect.isclass(named) else [named]
                yield from filter(inspect.isfunction, members)


def reads_the_date(handler) -> bool:
    seen, waiting = set(), [handler]
    while waiting:
        function = waiting.pop()
        if function not in seen and function.__name__ != EXPIRY_OF_CLAIMS:
            seen.add(function)
            waiting += callees(function)
    return any({"today", "DAY"} & names_in(function.__code__) for function in seen)


def test_every_type_that_reads_the_business_date_says_whether_it_needs_one():
    readers = {name for name, handler in HANDLERS.items() if reads_the_date(handler)}
    explained = FOLLOWS_A_DATED_TYPE | DATED_BY_A_RULE | WORKS_WITHOUT_A_DAY
    assert readers - explained == types_with_trait("dated")
    assert explained <= readers
