"""Describes what a fault does, in English, for the summary, the report and the dashboard.

``Fault.effects`` gives the effects as values. An effect either gives messages a *fate*, such as
lost or delayed, or makes a machine slow or its clock wrong. It is worded as a clause ("25 % of
messages were lost") or as a label without a verb ("25 % of messages lost"). Even a fault's shortest
label covers all its effects.
"""

from collections.abc import Callable, Sequence
from typing import Final

from chainsim.support.text.prose import collapse_spaces, join_with_and
from chainsim.support.text.quantities import long_duration
from scenarios.faults.base import Fault, LineFault, several
from scenarios.faults.effects import Fate, OnMessages, Slowdown, WrongClock
from scenarios.faults.network import Mangle
from scenarios.values.units import PPM, show_bandwidth

_FATES: Final[dict[Fate, str]] = {"held": "held back"}
"""Fate -> its wording, where the fate's own name would be unclear in a sentence."""


def messages_clause(fault: Fault, messages: str, verb: str) -> str:
    """Says what a fault does to ``messages``, such as ``1 % of messages to v0 were lost, and all
    delayed by 3 s``. ``verb`` is the auxiliary ("were" in the example), or empty for a label."""
    first, *others = (effect for effect in fault.effects() if isinstance(effect, OnMessages))
    of = "" if first.share_ppm in (None, PPM) else "of"
    clause = collapse_spaces(f"{_share(first)} {of} {messages} {verb} {_fate(first)}")
    rest = [f"{_share(effect)} {_fate(effect)}" for effect in others]
    return ", and ".join([clause, *rest])


def hit_messages(
    fault: Fault, hit: Sequence[str], name: Callable[[Sequence[str]], str], *, is_all: bool = False
) -> str:
    """Names the messages that a fault selects, such as ``COMMIT messages from the leader``.

    A fault names its nodes with *selectors*, such as ``v0``, ``primary`` or ``city:dubai``. ``hit``
    has the nodes that the selectors chose in the run, and ``is_all`` says that these include every
    validator. ``name`` turns a list of nodes into a phrase.
    """
    words = [_kind_of_messages(fault)]
    if not isinstance(fault, LineFault):
        words.append(f"to {name(hit)}")
    elif not (fault.node and is_all):
        for side, ends in (("from", fault.from_), ("to", fault.to), ("to and from", fault.node)):
            selectors = several(ends or ())
            if selectors == ("primary",):
                words.append(f"{side} the leader")
            elif selectors and set(selectors) <= set(hit):
                words.append(f"{side} {name(selectors)}")
            elif selectors:
                # If a fault has both ``from`` and ``to``, ``hit`` mixes senders and receivers.
                words.append(f"{side} {'some nodes' if fault.from_ and fault.to else name(hit)}")
    return " ".join(words)


def machine_clause(effect: Slowdown | WrongClock, owners: str, *, is_plural: bool) -> str:
    """Says what is wrong with machines now, such as ``the disk of v0 is 4 times slower``."""
    ending, verb = ("s", "are") if is_plural else ("", "is")
    return f"the {_part(effect)}{ending} of {owners} {verb} {degree(effect)}"


def degree(effect: Slowdown | WrongClock) -> str:
    """Says how wrong a machine's part is, such as ``4 times slower`` or ``2 s ahead``."""
    if isinstance(effect, Slowdown):
        return f"{effect.factor_ppm / PPM:.10g} times slower"
    if offset_us := effect.ahead_us:
        return f"{long_duration(abs(offset_us))} {'ahead' if offset_us > 0 else 'behind'}"
    return f"running at {_percent(effect.rate_ppm)} speed"


def labels(fault: Fault) -> tuple[str, ...]:
    """Alternative labels for a node that a fault hits, longest first, so that the caller can choose
    one that fits. A fault that states no effects has no labels."""
    briefs, words = [], []
    for effect in fault.effects():
        if not isinstance(effect, OnMessages):
            part, adjective = _part(effect), "slow" if isinstance(effect, Slowdown) else "wrong"
            return f"{part} {degree(effect)}", f"{adjective} {part}", part
        word = _FATES.get(effect.fate, effect.fate)
        words.append(word)
        if effect.delay_us:
            briefs.append(f"{long_duration(effect.delay_us)} delay")
        else:
            briefs.append(f"{'some' if fault.is_selective() else _share(effect)} {word}")
    if not briefs:
        return ()
    messages = _kind_of_messages(fault)
    if isinstance(fault, LineFault) and fault.from_ and fault.to:
        messages += " on some links"
    elif isinstance(fault, LineFault) and (fault.from_ or fault.to):
        messages = f"{'incoming' if fault.to else 'outgoing'} {messages}"
    fallbacks = [", ".join(words), "bad links"] if words[1:] else ["bad links"]
    return messages_clause(fault, messages, ""), ", ".join(briefs), *fallbacks


def _kind_of_messages(fault: Fault) -> str:
    if not isinstance(fault, Mangle):
        return "messages"
    types = join_with_and([type_.upper() for type_ in several(fault.type)])
    about = "" if fault.sequence is None else f"about decision {fault.sequence}"
    return f"{types} messages {about}".strip()


def _fate(effect: OnMessages) -> str:
    if effect.delay_us:
        return f"delayed by {long_duration(effect.delay_us)}"
    if effect.bandwidth_bps:
        return f"throttled to {show_bandwidth(effect.bandwidth_bps)}/s"
    return _FATES.get(effect.fate, effect.fate)


def _share(effect: OnMessages) -> str:
    if effect.share_ppm is None:
        return "some"
    return "all" if effect.share_ppm == PPM else _percent(effect.share_ppm)


def _percent(ppm: int) -> str:
    """A share as a percentage. It is not rounded, because 0.1 % must not read as 0 %."""
    return f"{100 * ppm / PPM:.10g} %"


def _part(effect: Slowdown | WrongClock) -> str:
    return effect.part if isinstance(effect, Slowdown) else "clock"
