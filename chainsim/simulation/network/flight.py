"""Works out the combined effect (a ``Flight``) of all of a link's faults on one message.

Each active fault puts a ``LinkRule`` on the link. A *clog* buffers all messages until it ends, a
*hold* buffers selected ones, and a *mangle* drops, delays, copies or damages selected ones.

The order of faults doesn't matter. Losses combine to ``1 - (1 - a)(1 - b)``, and so do the
probabilities of ``duplicate`` and ``reorder``. The highest latency and the lowest bandwidth apply.
Delays are added, and a clog buffers whatever isn't lost.

Each fault counts its effects in a ``Touched``, so that the summary can say whether it did anything.
If several faults have the same effect on a message, such as dropping it, only the fault that began
first gets the credit. The others count the message as ``covered``.
"""

from typing import Final

import msgspec

from chainsim.simulation.draws import Draws, Identity
from chainsim.simulation.links import CHANCE_BITS, LinkRule
from chainsim.simulation.mangling import Claims, Clogged, Mangler, corrupt_field, corrupted_by
from consensus.messages import Message
from nodes.touched import COPIED, DAMAGED, DELAYED, HELD, LOST, Touched
from scenarios.faults.primitives import Mangle

CHANCE_MASK: Final = (1 << CHANCE_BITS) - 1
"""A probability (*chance*) is an integer, in units of ``2 ** -CHANCE_BITS``."""
LOSS_SHIFT: Final = 24
"""The position, in a 64-bit random number, of the bits that decide a loss."""


class Flight(msgspec.Struct):
    """The combined effect of a link's faults on one message."""

    message: Message
    claims: Claims
    """Each hold's decision on this message, kept so that it stays the same after a release."""
    cause: str = ""
    """Why the message is lost; empty if it isn't."""
    clog: Clogged | None = None
    """The buffer of the fault that holds the message, if any."""
    manglings: list[Mangle] = []
    """The ``mangle`` actions that delay, copy or replay the message."""
    latecomers: list[tuple[Touched, int]] = []
    """For each fault that delays or replays the message: its counters, and the time from the
    message's arrival to the replay's arrival (0 for a delay)."""
    late_us: int = 0
    """The delay that is added to the link's latency."""
    latency_us: int | None = None
    """Replaces the link's latency; None: unchanged."""
    bandwidth_bps: int | None = None
    """The bandwidth that faults allow on this link; None: unlimited."""
    duplicate: int | None = None
    """Replaces the network's chance that the message arrives twice; None: unchanged."""
    reorder: int | None = None
    """Replaces the network's chance that the message is reordered; None: unchanged."""
    acts: list[tuple[Touched, str]] = []
    """(a fault's counters, its effect), to be counted only if the message isn't lost."""
    strikes: bool = False
    """Whether this message is the first to be affected by one of the link's faults."""

    def arrives(self, *, copied: bool, detoured: bool, rules: tuple[LinkRule, ...]) -> None:
        """Count the effects of all faults on a message that isn't lost. ``copied`` and ``detoured``
        say whether it was duplicated and reordered."""
        for touched, what in self.acts:
            self.touch(touched, what)
        if copied or detoured:
            for rule in rules:
                if copied and rule.duplicate:
                    self.touch(rule.touched, COPIED)
                if detoured and rule.reorder:
                    self.touch(rule.touched, DELAYED)

    def note_arrival(self, at_us: int) -> None:
        """Given the message's arrival time, update each fault's earliest late or replayed
        arrival."""
        for touched, replay_us in self.latecomers:
            if touched.late_arrival_us is None or at_us + replay_us < touched.late_arrival_us:
                touched.late_arrival_us = at_us + replay_us

    def touch(self, touched: Touched, what: str) -> None:
        """Count the effect ``what`` for a fault, and set ``strikes`` if it is the fault's first."""
        self.strikes = self.strikes or not touched.counts
        touched.add(what)


def flight_of(
    rules: tuple[LinkRule, ...], identity: Identity, message: Message, now_us: int, draws: Draws
) -> Flight:
    """Apply the rules of a link to a message. Each rule is applied as if there were no others."""
    flight = Flight(message, Claims(identity))
    slowest = narrowest = None
    pacing: list[LinkRule] = []  # the rules that set a latency or a bandwidth
    for rule in rules:
        touched = rule.touched
        touched.chances += 1
        if _drops_message(rule, flight, identity, message, now_us, draws):
            if flight.cause:
                touched.covered += 1
            else:
                flight.cause = rule.cause
                flight.touch(touched, LOST)
            continue
        if rule.latency_us is not None:
            pacing.append(rule)
            if flight.latency_us is None or rule.latency_us > flight.latency_us:
                flight.latency_us, slowest = rule.latency_us, rule
        if rule.bandwidth_bps is not None:
            pacing.append(rule)
            if flight.bandwidth_bps is None or rule.bandwidth_bps < flight.bandwidth_bps:
                flight.bandwidth_bps, narrowest = rule.bandwidth_bps, rule
        if rule.duplicate is not None:
            flight.duplicate = chance_of_either(flight.duplicate or 0, rule.duplicate)
        if rule.reorder is not None:
            flight.reorder = chance_of_either(flight.reorder or 0, rule.reorder)
    for rule in pacing:
        if rule is not slowest and rule is not narrowest:
            rule.touched.covered += 1
    if slowest is not None:
        flight.acts.append((slowest.touched, DELAYED))
        flight.latecomers.append((slowest.touched, 0))
    if narrowest is not None and narrowest is not slowest:
        flight.acts.append((narrowest.touched, DELAYED))
    if flight.cause:
        for touched, _ in flight.acts:
            touched.covered += 1
    return flight


def is_held_by(rule: LinkRule, claims: Claims, message: Message, now_us: int, draws: Draws) -> bool:
    """Whether a rule keeps a message waiting. A hold decides only once whether it selects a
    message; the decision is stored in ``claims``."""
    if rule.holding is None:
        return rule.clog is not None
    if rule.holding not in claims.is_selected:
        rule.touched.chances += 1
        claims.is_selected[rule.holding] = _selects(rule, claims.identity, message, now_us, draws)
    return claims.is_selected[rule.holding] and rule.holding.holds(claims.identity[1], message)


def chance_of_either(one: int, other: int) -> int:
    """The chance that at least one of two independent events happens."""
    return one + other - (one * other >> CHANCE_BITS)


def _drops_message(
    rule: LinkRule,
    flight: Flight,
    identity: Identity,
    message: Message,
    now_us: int,
    draws: Draws,
) -> bool:
    """Whether a rule drops the message; its other effects are noted in ``flight``."""
    if rule.cut or (rule.loss and _draw_chance(rule.loss, rule, identity, draws)):
        return True
    if rule.flapping is not None:
        return rule.flapping.is_down(now_us)
    if rule.mangler is not None:
        is_selected = _selects(rule, identity, message, now_us, draws)
        if rule.holding is not None:
            flight.claims.is_selected[rule.holding] = is_selected
        if not is_selected:
            return False
        if rule.mangler.action.drop:
            return True
        if rule.holding is None:
            _mangle(rule.touched, rule.mangler, flight)
        elif rule.holding.holds(identity[1], message):
            _buffer(rule.touched, rule.holding, flight)
    elif rule.corrupt and _draw_chance(rule.corrupt, rule, identity, draws):
        draw = draws.words(*identity, 2, rule.salt)[1]
        flight.message = corrupted_by(flight.message, draw)
        flight.acts.append((rule.touched, DAMAGED))
    elif rule.clog is not None:
        _buffer(rule.touched, rule.clog, flight)
    elif rule.ranks is not None:  # a delay that depends on the receiver, ``identity[1]``
        late_us = rule.ranks.wait_us(identity[1])
        if late_us:
            flight.late_us += late_us
            flight.acts.append((rule.touched, DELAYED))
    return False


def _selects(
    rule: LinkRule, identity: Identity, message: Message, now_us: int, draws: Draws
) -> bool:
    """Whether a ``mangle`` fault's rule acts on a message. Also updates the fault's match count."""
    mangler = rule.mangler
    assert mangler is not None
    is_match = mangler.matches(message)
    rule.touched.matches = max(rule.touched.matches, mangler.seen)
    if is_match and mangler.picker is not None:
        is_match = mangler.picker.picks(now_us, identity, message)
    is_selected = is_match and _draw_chance(mangler.chance, rule, identity, draws)
    if is_selected:
        mangler.note_selected(now_us, identity, message)
    return is_selected


def _draw_chance(chance: int, rule: LinkRule, identity: Identity, draws: Draws) -> bool:
    """Draw whether an effect of ``rule`` with the probability ``chance`` hits this message."""
    word = draws.words(*identity, 1, rule.salt)[0]
    return word >> LOSS_SHIFT & CHANCE_MASK < chance


def _buffer(touched: Touched, buffer: Clogged, flight: Flight) -> None:
    if flight.clog is None:
        flight.clog = buffer
        flight.acts.append((touched, HELD))
    else:
        touched.covered += 1


def _mangle(touched: Touched, mangler: Mangler, flight: Flight) -> None:
    action = mangler.action
    if action.field is not None:
        flight.message = corrupt_field(flight.message, action.field)
        flight.acts.append((touched, DAMAGED))
        return
    flight.manglings.append(action)
    if action.delay_us or action.replay_us is not None:
        flight.latecomers.append((touched, action.replay_us or 0))
    flight.acts.append((touched, DELAYED if action.delay_us else COPIED))
