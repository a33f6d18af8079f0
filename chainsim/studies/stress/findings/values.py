"""The findings of a stress test, from which the terminal, the HTML page and JSON are rendered.

A stress test simulates a market many times, each time with one outage, and compares the harm:

- The *target* is what goes down, such as a city or a bank, and the *start* is when. Every target
  gets the *common* starts, at regular times. A *search* adds promising starts, within a budget of
  runs.
- The harm is first estimated. An outage is *confirmed* once it has been simulated in full.
- A *hold-up* is the most value that waits at one moment because of the outage. A *halt* is a stop
  of the whole ledger.
- A *setting* is one choice of the values that the user compares, such as the number of validators.
  A *sample* is one business day and seed.

Amounts are in minor units of their section's asset, and lengths of time in microseconds.
"""

from datetime import datetime
from typing import Literal

import msgspec

from chainsim.results.figures.harm.queued import Queued
from chainsim.results.judging.remedy import Harm
from chainsim.results.values.money.setbacks import Setback
from chainsim.results.values.money.totals import HoldUp
from chainsim.studies.stress.findings.remedies import Setting

LimitVerdict = Literal["no breach found", "unconfirmed", "breached"]


class Outage(msgspec.Struct, frozen=True, kw_only=True):
    """One run of the test, and its harm in one asset. An unknown figure is None."""

    target: str
    """The name of the city or institution."""
    is_city: bool
    start: datetime | None
    when: str
    """The start in words. It includes the date and the sample if the test has several."""
    point: tuple[str, ...]
    """The settings that produce this run, each as ``PATH=VALUE``."""
    seed: int
    is_confirmed: bool
    value: int | None
    """The figure that ranks the test."""
    at_least: bool
    """Whether ``value`` is only a lower bound."""
    hold_up: HoldUp | None
    value_failed: int | None
    value_late: int | None
    halt_us: int
    is_pair: bool = False
    """Whether the target is two institutions together."""
    is_beyond_budget: bool = False
    """Whether the search left out starts of this target, whose worst harm may thus be larger."""
    is_brief: bool = False
    """Whether value is held up, but all of it for less than a minute."""
    is_entry_node: bool = False
    cut_off_by: str = ""
    """If the ledger worked but no party could reach it: the report's phrase that explains why."""
    has_moves: bool = False
    """Whether a server or a party *moved*: it resumed at a standby site. False unless confirmed."""
    move_ends_halt: bool = False
    """Whether such a move ended the longest halt."""
    doubled_us: int = 0
    """The part of the longest halt in which a quorum was back, but still waited for a view-change
    time-out that had doubled during the outage."""
    is_software: bool = False
    """Whether the target is all validators together, as when their common software fails."""


class Quorum(msgspec.Struct, frozen=True, omit_defaults=True):
    """The numbers of validators that the ledger has, that it needs, and that an outage hits."""

    total: int
    needed: int
    lost: int
    loses_all_leaders: bool = False
    """Whether the outage hits every validator that may lead."""


class LargestHoldUp(msgspec.Struct, frozen=True, kw_only=True):
    """The outage with the highest ``value_held_up``, unless all its waits last under a minute."""

    outage: Outage
    quorum: Quorum
    setbacks: tuple[Setback, ...]
    """All that the outage delayed or made fail; empty unless it is confirmed."""
    equals: tuple[str, ...]
    """The other targets whose outage holds up as much, to within 1 %."""
    institution: Outage | None
    """If the target is a city or a pair, the largest hold-up by a single institution."""


class LargestFailure(msgspec.Struct, frozen=True, kw_only=True):
    """The outage with the highest ``value_failed``."""

    outage: Outage
    setbacks: tuple[Setback, ...]
    """The failed settlements, the largest value first; empty unless the outage is confirmed."""
    failing_outages: int
    are_all_at_auctions: bool
    """Whether each failing outage overlaps an auction's bidding or settlement."""
    equals: tuple[str, ...] = ()
    """The other targets whose outage makes as much fail, to within 1 %."""


class LateFinish(msgspec.Struct, frozen=True, kw_only=True):
    """An outage after which settlement went on past the close."""

    outage: Outage
    value: int
    late_us: int
    """Rounded to whole minutes, like ``finish``."""
    finish: datetime
    outlasts_close: bool
    """Whether the outage itself lasted until the close."""


class Section(msgspec.Struct, frozen=True, kw_only=True):
    """The findings in one asset under the first setting; None where no outage does that harm."""

    asset: str
    """The currency or series in which these findings count."""
    worst: Outage | None
    """The worst outage by the figure that ranks the test."""
    hold_up: LargestHoldUp | None
    """The largest hold-up, with its ``outage``."""
    failure: LargestFailure | None
    """The largest failure, with its ``outage``: the most value that never settled because of one.
    Unsold bonds count at face value here, but at their price in a hold-up."""
    finish: LateFinish | None
    """The latest finish: the ``outage`` after which settlement went on for longest past the
    close."""
    overrun: LateFinish | None
    """The outage in which most value settles after the close. It often starts earlier."""
    targets: tuple[Outage, ...]
    """The worst outage of each target, the worst first."""
    critical: dict[str, str | None]
    """With several days or seeds, the worst target of each; None if nothing harms it."""
    has_brief_hold_ups: bool = False
    """Whether any outage holds up value only for less than a minute, and so gets no finding."""
    failures: tuple[Outage, ...] = ()
    """The largest failure of each target that has any, on whichever day; the largest first."""


class Remedy(msgspec.Struct, frozen=True, kw_only=True):
    """A setting's total harm, and its worst cases in the asset of the first section."""

    setting: Setting
    hold_up: Outage | None
    failure: Outage | None
    is_beyond_budget: bool = False
    """Whether the search left out starts under this setting, so that more may fail."""


class Limit(msgspec.Struct, frozen=True, kw_only=True):
    """The verdict on one of the scenario's upper bounds on held-up, late or failed value."""

    figure: str
    wanted: str
    """The bound, such as ``<= 1 million PLN``."""
    settings: tuple[str, ...]
    """The varied settings under which it was judged; empty if nothing is varied."""
    verdict: LimitVerdict
    """``unconfirmed``: an estimate breaches the limit, and no full run has checked that."""
    outage: Outage
    """The worst outage by this figure."""
    value: int | None
    """The figure in that outage, in the limit's asset; None if it is unknown."""
    got: str
    """That value in words, with the size of a breach."""


class Scope(msgspec.Struct, frozen=True, kw_only=True):
    """The targets and starts that were tested under the first setting."""

    outages: int
    """The number of tested outages."""
    peaks: int
    """The number of those outages whose start the search has added to the common starts."""
    cities: int
    """The number of targets that are cities."""
    institutions: int
    """The number of targets that are institutions."""
    starts: int
    """The number of common starts in one sample."""
    days: int
    """The number of tested days."""
    samples: int
    """The number of combinations of a varied day and a seed."""
    length_us: int | None
    """None unless all runs take a varied target down for the same time."""
    moves_outage: bool
    """False if ``run --vary --rank`` varies neither a fault's target nor its start."""
    hours: str | None
    """The opening hours, if the scenario has any."""
    has_real_days: bool
    """Whether a day lasts 24 hours."""
    pairs: int = 0
    """The number of targets that are two institutions together."""
    starts_tried: int = 0
    """The number of starts among which the search has chosen the added ones."""
    has_equal_seeds: bool = False
    """Whether several seeds replay the same business, and so count as one sample."""
    beyond_budget: tuple[str, ...] = ()
    """The targets with starts that the search could not afford. If there are any, the largest
    failure is a lower bound."""
    held_up_after_us: int | None = None
    """The scenario's ``calendar.held_up_after``, if it has one."""
    entry_nodes: int = 0
    """The number of the ``institutions`` that are entry nodes."""
    has_software: bool = False
    """Whether one target is all validators together."""
    hits_standbys: bool = False
    """Whether the outage of any target includes its standby sites."""


class Findings(msgspec.Struct, frozen=True, kw_only=True):
    """All that a stress test concludes."""

    ranked_by: str
    """The figure that ranks the outages."""
    is_complete: bool
    """Whether the test ran to its end."""
    scope: Scope
    """What was tested."""
    without_outage: Harm
    """The harm without any outage, as the mean over the samples; empty if it is unknown, or nothing
    is due."""
    halted_by: tuple[str, ...]
    """The targets whose outage halts the ledger for a minute or more, the longest halt first."""
    longest_halt_us: int
    """The longest halt in any outage."""
    sections: tuple[Section, ...]
    """One for the home currency and for each asset without a rate to it, if they come to harm."""
    remedies: tuple[Remedy, ...]
    """The compared values of ``--vary``, beginning with the reference; empty if there is only one.
    Each has its ``setting``, its ``mean`` harm, the ``dishonest_validators`` that it tolerates, and
    a ``judgement`` that compares it with the first setting. ``on_normal_day`` compares only the
    harm without an outage, and ``in_outages`` only the harm that outages add."""
    queued_without_outage: tuple[Queued, ...] = ()
    """The value that waits for cash on a day without an outage, and its mean wait, as the mean over
    the samples."""
    halts_us: tuple[int, ...] = ()
    """The longest halt of each target in ``halted_by``."""
    limits: tuple[Limit, ...] = ()
    """For each upper bound on held-up, late or failed value, and each of the varied ``settings``:
    its ``figure``, the bound in ``wanted``, and the worst ``outage`` with its ``value``. The
    ``verdict`` is ``breached``, ``no breach found``, or ``unconfirmed`` after an interruption."""
    not_judged: tuple[str, ...] = ()
    """The scenario's other expectations; empty with ``--strict``."""

    @property
    def has_breach(self) -> bool:
        """Whether a full run breaches one of the ``limits``."""
        return any(limit.verdict == "breached" for limit in self.limits)
