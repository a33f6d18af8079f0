"""Computes the facts for the four tiles at the dashboard's top: health, quorum, money and speed.

Each ``*_of`` function reads a ``Scene``, the data of one frame, and returns plain values.
``sentences/`` and ``panels/tiles.py`` only put them into words. A *member* is a validator of the
current validator set, and a *trouble* is a period in which a member is down, cut off or otherwise
impaired. ``scene.margin`` says how many more failures would halt the network.
"""

from enum import Enum, auto
from typing import Final, NamedTuple

from chainsim.chain.browse.programme import Token
from chainsim.dashboard.model.open_requests import Waiter
from chainsim.dashboard.model.probe import CUT
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.model.slowness import is_too_slow
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.spans import NEVER_US

RECENT_US: Final = 2_000_000
"""The time over which the speed is judged."""


class Health(Enum):
    """The network's present state. A degraded network still serves requests."""

    STARTING = auto()
    """The validators are booting."""
    HEALTHY = auto()
    """No outage is under way, and every validator takes part. Parties don't count."""
    DEGRADED = auto()
    """A validator has trouble, links are cut, the ledger is overloaded, or a rule was violated."""
    STOPPED = auto()
    """There is no quorum, no validator to lead it, or another outage is under way."""
    FORKED = auto()
    """Honest nodes hold different ledgers."""


class Flow(Enum):
    """The fate of recent requests."""

    FLOWING = auto()
    DELAYED = auto()
    """Requests become final, but one has waited for the recent time beyond the block interval."""
    IDLE = auto()
    WAITING = auto()
    """A request has waited throughout the recent time, and none became final."""
    RESUMED = auto()
    """An outage has ended within the recent time."""
    OVERLOADED = auto()
    """An overload's backlog has not cleared, or an exhausted resource makes requests late."""
    EASING = auto()
    """An overload's backlog is left, but clearly more requests are served than offered."""
    STALLED = auto()
    """A request waits in an outage, or has outlasted the request time-out without any block."""
    ENDED = auto()


class Network(NamedTuple):
    """The network's health, and when that began."""

    health: Health
    since_us: int


class Quorum(NamedTuple):
    """The number of validators whose votes can be relied on, and the number that a block needs."""

    voting: int
    needed: int
    spare: int
    """The number of further failures that leave a working quorum; negative if there is none."""
    slow: int
    """The number of those ``voting`` that can't keep up, and so are not spare."""
    has_only_slow_spares: bool
    """Whether one more failure would leave a quorum, but only one that includes slow validators."""
    has_unreliable: bool
    """Whether Byzantine validators, or ones with a wrong state, vote too; ``voting`` omits them."""
    lacks_leader: bool
    """Whether none of the validators that are allowed to lead is able to."""


class Safety(NamedTuple):
    """The findings that put money in doubt."""

    is_safe: bool
    """False after a fork, if the balances don't add up, or if a check of safety or money failed."""
    short: list[Token]
    """The commodity tokens, such as gold, whose vault has reported too little stock."""
    halted: list[Token]
    """The tokens that an authority has halted."""


class Speed(NamedTuple):
    """The pace at which requests become final."""

    flow: Flow
    wait_us: int
    """The longest recent wait for finality, including that of open requests."""
    dry_us: int
    """The time for which the network has had requests without any becoming final."""
    absent: list[Waiter]
    """The clients that wait because of a problem of their own, the longest wait first."""


def network_of(scene: Scene) -> Network:
    """Judges the network's health. If it is degraded, it has been so since the oldest of the causes
    that still apply."""
    if scene.fork:
        return Network(Health.FORKED, scene.fork.at_us)
    if not scene.service.periods:
        return Network(Health.STARTING, 0)
    if scene.outages and not scene.outages[-1].is_over:
        return Network(Health.STOPPED, scene.outages[-1].from_us)
    # A halt that begins in this instant is not recorded as an outage yet.
    if scene.margin.halted and not scene.margin.needs_byzantine:
        return Network(Health.STOPPED, scene.now_us)
    # Collect the times at which the present causes of a degradation began.
    causes_us = [trouble.from_us for trouble in scene.troubles.values()]
    causes_us += [check.at_us for check in scene.unsafe_checks]
    if scene.service.periods[-1].state != "serving":
        causes_us.append(scene.service.periods[-1].from_us)
    if (overloaded_us := scene.overloaded_since_us) is not None:
        causes_us.append(overloaded_us)
    if scene.view_change:
        causes_us += [change.started_us for change in scene.model.view_changes[-1:]]
    if not causes_us and has_cut_links(scene):
        active = (line for line in scene.model.history.faults if line.until_us is None)
        causes_us.append(max((line.from_us for line in active), default=scene.now_us))
    if causes_us:
        return Network(Health.DEGRADED, min(causes_us))
    return Network(Health.HEALTHY, _recovered_us(scene))


def has_cut_links(scene: Scene) -> bool:
    """Whether a link between two members is cut."""
    members = [place for place, node in enumerate(scene.probe.nodes) if node.id in scene.committee]
    return any(scene.probe.links[one][other] == CUT for one in members for other in members)


def _recovered_us(scene: Scene) -> int:
    """When the last trouble of a healthy network ended."""
    ends_us = [period.until_us for period in scene.service.periods if period.state != "serving"]
    ends_us += [until_us for _, until_us in scene.overloads]
    sets = scene.voters.sets
    for validators, successor in zip(sets, (*sets[1:], None), strict=True):
        # A trouble counts only while its validator is a member.
        left_us = successor.from_us if successor else NEVER_US
        for node in validators.members:
            for from_us, until_us, mark in scene.stretches.get(node, ()):
                if mark.is_trouble and from_us < left_us:
                    ends_us.append(min(until_us, left_us))
    return min(max(ends_us, default=0), scene.now_us)


def quorum_of(scene: Scene) -> Quorum:
    """Counts the reliable votes. A PBFT validator that has asked for a view change ``alone`` isn't
    counted, because it votes again only after the others have changed view too."""
    margin, alone = scene.margin, len(scene.alone)
    has_unreliable = any(
        (node.byzantine or node.diverged) and node.id not in scene.absent for node in scene.voting
    )
    voters = (node for node in margin.taking_part if node not in scene.alone)
    slow = sum(is_too_slow(scene, node, scene.now_us - RECENT_US) for node in voters)
    # `margin.more` failures halt the network, so one fewer is spare.
    surplus = margin.more - alone - 1
    voting, spare = len(margin.taking_part) - alone, max(0, surplus - slow)
    if margin.lacks_leader:
        voting = len(set(scene.committee.ids).difference(scene.absent))
    elif margin.halted:
        voting = margin.quorum - margin.short
    states = [period.state for period in scene.service.periods[-1:]]
    lacks_leader = margin.lacks_leader or "no-leader" in states
    if margin.halted or lacks_leader or voting < margin.quorum:
        spare = -1
    # In a halted network, mention unreliable votes only if a quorum could form with them.
    if margin.halted:
        has_unreliable = margin.needs_byzantine and not lacks_leader
    has_only_slow_spares = spare == 0 and surplus > 0
    return Quorum(
        voting, margin.quorum, spare, slow, has_only_slow_spares, has_unreliable, lacks_leader
    )


def money_safety(scene: Scene) -> Safety:
    """Judges whether money is safe, from the balances, the checks and the vaults' reports."""
    books = scene.model.money
    is_broken = books.unequal() or books.half_settled or books.overdrawn
    tokens = scene.register.programme.tokens if scene.info.has_series else ()
    return Safety(
        is_safe=not (scene.fork or is_broken or scene.unsafe_checks),
        short=[token for token in tokens if backed_ppm(token) is not None],
        halted=[token for token in tokens if token.is_halted],
    )


def backed_ppm(token: Token) -> int | None:
    """The share of a token that its vault's stock backs, in parts per million; None unless the
    vault has reported a shortfall."""
    if token.refused_backing:  # the vault's last report, which the ledger refused as too low
        return token.refused_backing.backed_ppm
    return token.backing.backed_ppm if token.backing and token.backing.is_short else None


def speed_health(scene: Scene) -> Speed:
    """Judges the requests that are open, or have become final recently."""
    now_us, lanes = scene.now_us, scene.lanes
    state = scene.service.periods[-1].state if scene.service.periods else "serving"
    (wait_us,) = lanes.requests.waits_us([now_us - RECENT_US, now_us + 1])
    last_block_us = scene.model.blocks[-1].at_us if scene.model.blocks else 0
    # A leader may wait for the block interval before it proposes.
    settings = scene.model.history.settings
    limit_us = settings.now.answer_us
    interval_us = max(settings.at(us).block_interval_us for us in (now_us - RECENT_US, now_us))
    # The network answers only for the time in which a client could reach it.
    waiters = sorted(lanes.requests.waiters())
    owed_us = min((max(each.since_us, each.excused_until_us) for each in waiters), default=now_us)
    is_overdue = now_us - max(owed_us, last_block_us) > limit_us
    dry_us = max(0, now_us - max(owed_us, lanes.requests.last_final_us))
    absent = [
        each for each in waiters if each.since_us + RECENT_US <= now_us < each.excused_until_us
    ]
    if scene.mode == "OVER":
        flow = Flow.ENDED
    elif is_overdue or (state in OUTAGE_STATES and lanes.requests.oldest_open_us <= now_us):
        flow = Flow.STALLED
    elif scene.overloaded_since_us is not None:
        flow = Flow.EASING if scene.is_backlog_shrinking else Flow.OVERLOADED
    elif now_us - max(lanes.requests.oldest_open_us, lanes.requests.last_final_us) >= RECENT_US:
        flow = Flow.WAITING
    elif any(
        outage.is_over and now_us - outage.until_us < RECENT_US for outage in scene.outages[-1:]
    ):
        flow = Flow.RESUMED
    elif wait_us >= RECENT_US + interval_us:
        flow = Flow.DELAYED
    else:
        flow = Flow.FLOWING if wait_us and state not in OUTAGE_STATES else Flow.IDLE
    return Speed(flow, wait_us, dry_us, absent)
