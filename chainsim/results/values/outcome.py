"""The verdict on a run as a typed value, which the summary stores.

A run can pass all its checks and still deserve a warning, such as a late coupon. Such a fact is a
*concern*. An *order* is an authority's ruling, such as a freeze, and a *step* is a planned
transaction.
"""

from typing import Literal

import msgspec

Tone = Literal["good", "warning", "bad"]
"""Green, amber or red. A run is ``bad`` if it fails, and ``good`` if it leaves no doubt."""
Concern = Literal[
    "diverged",
    "escaped",
    "shortfall",
    "unpaid",
    "failed",
    "late",
    "overnight",
    "changed",
    "open",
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
    "unmet",
    "doubt",
    "untested-order",
    "liveness-not-judged",
    "idle-faults",
    "untested-faults",
    "stuck",
]
"""A fact that leads the verdict although no check fails, most serious first.

- ``diverged``: A validator's ledger was wrong at some time.
- ``escaped``: Money settled which an order blocks without the faults. Blocked money is no concern.
- ``shortfall``: A vault stated less stock than there were tokens, even if only for a time.
- ``unpaid``, ``failed``, ``late``: Settlements had that outcome.
- ``overnight``: Intraday credit outlasted its day.
- ``changed``: The faults changed a balance.
- ``open``: Money that was planned to move by the end still waits.
- ``extended``: The operator kept a day open after its close.
- ``censored``: Byzantine validators kept a request out for ten seconds or more, or faked its
  result.
- ``unserved``: A party's business waited for over a minute because the party had no service.
- ``behind``: The network fell behind a steady load in a load test.
- ``unmet``: An expectation of business is missed, but decides no exit code.
- ``untested-order``: The plan unexpectedly made a step wait for the delayed order that blocked it,
  or the target of a delayed order paid in a run that was not compared with one without faults.
- ``untested-faults``: A fault had an effect, but met no request and caused no outage.
- ``stuck``: Some honest validator decided nothing new after the steps of a schedule.
"""
Failure = Literal["safety", "liveness"]


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """A run's verdict: its tone, its concerns and the properties that failed."""

    tone: Tone
    """``good``, ``warning`` or ``bad``, for the summary's three closing marks."""
    concerns: tuple[Concern, ...] = ()
    """The run's concerns: ``diverged``, ``escaped``, ``shortfall``, ``unpaid``, ``failed``,
    ``late``, ``overnight``, ``changed``, ``open``, ``missed-bids``, ``extended``, ``censored``,
    ``resisted``, ``dropped``, ``outage``, ``short-outages``, ``unserved``, ``held``, ``behind``,
    ``unmet``, ``doubt``, ``untested-order``, ``liveness-not-judged``, ``idle-faults``,
    ``untested-faults``, ``stuck``."""
    violated: tuple[Failure, ...] = ()
    """The kinds of property that failed, expected or not. Safety includes money."""
    ignored: tuple[Failure, ...] = ()
    """The violated kinds of property that the scenario sets to ``ignore``."""
    judged: bool = True
    """Whether any check reached a verdict."""
    undecided: bool = False
    """Whether requests are open at the end, and liveness has no verdict."""
