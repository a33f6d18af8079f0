"""The outcome of a run as a typed value, which the summary stores."""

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
"""A fact that leads the verdict although no check fails, most serious first. ``unpaid``, ``failed``
and ``late`` are outcomes of settlements; ``changed`` means that the faults changed a balance, and
``open`` that money which was planned to move by the end still waits. ``extended`` means that the
operator kept a day open after its close, and ``overnight`` that credit outlasted its day. ``stuck``
means that some honest validator decided nothing new after the steps of a schedule.
``diverged`` means that a validator's ledger was wrong at some time, and ``unserved`` that a party's
business waited for over a minute because the party had no service. ``censored`` means that
Byzantine validators kept a request out for ten seconds or more, or faked its result. ``escaped``
means that money settled which an order blocks without the faults; blocked money is no concern.
``untested-order`` means that the plan made a step wait for the delayed order that blocked it,
unexpectedly, or that the target of a delayed order paid in a run without a comparison.
``behind`` means that the network fell behind a steady load in a load test.
``shortfall`` means that a vault stated less stock than there were tokens, even if only for a time.
``unmet`` means that an expectation of business is missed, but decides no exit code.
``untested-faults`` means that a fault had an effect, but met no request and caused no outage."""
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
    ``stuck``."""
    violated: tuple[Failure, ...] = ()
    """The kinds of property that failed, expected or not. Safety includes money."""
    ignored: tuple[Failure, ...] = ()
    """The violated kinds of property that the scenario sets to ``ignore``."""
    judged: bool = True
    """Whether any check reached a verdict."""
    undecided: bool = False
    """Whether requests are open at the end, and liveness has no verdict."""
