"""The verdict on a run as a typed value, which the summary stores.

A run can pass all its checks and still deserve a warning, such as a late coupon. Such a fact is a
*concern*. An *order* is an authority's ruling, such as a freeze, and a *step* is a planned
transaction. Several concerns compare the run with the same run without faults.
"""

from typing import Literal

import msgspec

Tone = Literal["good", "warning", "bad"]
"""Green, amber or red: ``bad`` if the run fails, ``warning`` if it passes with reservations."""
Concern = Literal[
    "diverged",
    "escaped",
    "shortfall",
    "unpaid",
    "failed",
    "late",
    "no-call-accepted",
    "overnight",
    "changed",
    "open",
    "unanswered",
    "missed-bids",
    "extended",
    "censored",
    "resisted",
    "dropped",
    "outage",
    "short-outages",
    "unserved",
    "held",
    "behind",
    "backlog",
    "unmet",
    "doubt",
    "untested-order",
    "liveness-not-judged",
    "idle-faults",
    "untested-faults",
    "stuck",
]
"""The kinds of concern, most serious first.

- ``diverged``: A validator's ledger was wrong at some time.
- ``escaped``: Money settled that an order would have blocked, had the faults not delayed the order.
- ``shortfall``: A vault reported less stock than the tokens that it backs, even if only for a time.
- ``unpaid``, ``failed``, ``late``: Settlements had that outcome.
- ``no-call-accepted``: The ledger accepted none of a load's calls of contracts.
- ``overnight``: Intraday credit was not repaid on its day.
- ``changed``: The faults changed a balance.
- ``open``: Money that was planned to move by the end still waits.
- ``unanswered``: At the end, requests had waited for ten seconds or more without a result.
- ``missed-bids``: A bidder that was planned to win missed its auction or offer.
- ``extended``: The operator kept a day open after its close.
- ``censored``: Byzantine validators kept a request out for ten seconds or more, or faked its
  result.
- ``resisted``: Members of a coalition refused to sign the removal of one of them.
- ``dropped``: Clients gave up some transactions.
- ``outage``, ``short-outages``: The service had one long outage, or short ones that add up to that.
- ``unserved``: A party's business waited for over a minute because the party had no service.
- ``held``: At the end, requests still wait for an earlier step.
- ``behind``: The network fell behind a steady load.
- ``backlog``: A backlog grew in the stages of a load, but the last stage is no overload.
- ``unmet``: An expectation about the business was missed, without affecting the exit code.
- ``doubt``: A check or an expectation passed with a warning.
- ``untested-order``: The run can't show whether money would escape a delayed order. Either the
  blocked step waited for the order, or there is no run without faults to compare with.
- ``liveness-not-judged``: The run allows no verdict on liveness.
- ``idle-faults``: A fault had no effect.
- ``untested-faults``: On real nodes, a fault took effect, but met no request and no outage.
- ``stuck``: After a replayed list of events, some honest validator decided nothing new.
"""
Failure = Literal["safety", "liveness"]


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """A run's verdict: its tone, its concerns and the properties that failed."""

    tone: Tone
    """``good``, ``warning`` or ``bad``, for the summary's three closing marks."""
    concerns: tuple[Concern, ...] = ()
    """The run's concerns: ``diverged``, ``escaped``, ``shortfall``, ``unpaid``, ``failed``,
    ``late``, ``no-call-accepted``, ``overnight``, ``changed``, ``open``, ``unanswered``,
    ``missed-bids``, ``extended``, ``censored``, ``resisted``, ``dropped``, ``outage``,
    ``short-outages``, ``unserved``, ``held``, ``behind``, ``unmet``, ``doubt``, ``untested-order``,
    ``liveness-not-judged``, ``idle-faults``, ``untested-faults``, ``stuck``."""
    violated: tuple[Failure, ...] = ()
    """The kinds of property that failed, expected or not. Safety includes money."""
    ignored: tuple[Failure, ...] = ()
    """The violated kinds of property that the scenario sets to ``ignore``."""
    judged: bool = True
    """Whether any check reached a verdict."""
    undecided: bool = False
    """Whether requests are open at the end, and liveness has no verdict."""
