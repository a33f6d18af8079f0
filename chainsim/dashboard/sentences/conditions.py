"""Names the state of a validator in plain words, such as "cut off" or "clock 2 s ahead".

The dashboard uses these names in a validator's row, on the coloured strips of its timeline, and in
the sentence on the cause of trouble. Most have a shorter form for narrow spaces.

A ``Mark`` describes a validator at one moment: its ``state``, the index of the ``fault`` that
causes it, and ``why`` it can't vote, if so. A *deed* is what a Byzantine validator has actually
done.
"""

from typing import Final

from chainsim.dashboard.model.marks import LaneState, Mark
from chainsim.dashboard.model.scene import Scene
from chainsim.report.wording.network.effects import labels
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.trace.inability import Inability
from consensus.types import NodeId
from nodes.byzantine import behaviour_traits
from nodes.touched import Act
from scenarios.faults import Fault

Names = tuple[str, ...]
"""The wordings of one thing, from the longest to the shortest."""

STATES: Final[dict[LaneState, Names]] = {
    LaneState.DOWN: ("down",),
    LaneState.FROZEN: ("frozen",),
    LaneState.REMOVED: ("removed",),
    LaneState.CUT_OFF: ("cut off",),
    LaneState.CATCHES_UP: ("catching up",),
}
ABSENCES: Final[dict[Inability, Names]] = {
    Inability.DISK_FULL: ("disk full",),
    Inability.KEY_LOST: ("no valid key",),
    Inability.MUTED: ("no longer voting", "diverged"),
    Inability.DISPUTING: ("diverged",),
    Inability.FEW_LINKS: ("too few links",),
    Inability.SPLIT: ("cut off",),
    Inability.PAUSED: ("frozen",),
    Inability.ALONE: ("waits alone for a new leader", "waits alone"),
    Inability.SILENT: ("Byzantine: silent", "silent"),
}
"""Short names for the reasons why a validator can't vote. Other reasons use ``Inability.words``."""
KINDS: Final[dict[str, Names]] = {
    "diverge": ("diverged",),
    "link": ("links changed",),
    "flapping": ("links keep failing", "flapping"),
    "stage": ("links cut at times", "links cut"),
    "lost-fsync": ("disk loses writes", "bad disk"),
    "torn-write": ("disk tears writes", "bad disk"),
    "full": ("disk full",),
    "proactive-recovery": ("restarts in turn", "restarts"),
}
"""The names of the kinds of fault that state no effects."""
ACTS: Final[dict[Act, str]] = {
    "conflicting": "sent conflicting messages",
    "changed": "changed messages",
    "added": "sent extra messages",
    "withheld": "withheld messages",
    "ignored": "ignored requests",
}


def names_of_mark(scene: Scene, node: NodeId, mark: Mark) -> Names:
    """The names of a validator's state; empty if it is working normally."""
    if mark.why:
        return ABSENCES.get(mark.why, (mark.why.words,))
    if mark.state is LaneState.SIDE:  # on one side of a network partition
        return f"split: side of {mark.size}", f"side of {mark.size}"
    if mark.state is LaneState.BRANCH:  # on one branch of a fork
        assert scene.fork is not None
        letter = scene.fork.branches[mark.side].name
        return f"on branch {letter}", f"branch {letter}", letter
    if mark.fault is None:
        return STATES.get(mark.state, ())
    if mark.state is LaneState.CHEATS:
        censorship = scene.censorships.get(mark.fault)
        if censorship and censorship.until_us is not None and not mark.has_lost_lead:
            return ("Byzantine",)
        return deed_of(scene, node, mark.fault) or "Byzantine, no attack yet", "Byzantine"
    return impairment(scene.scenario.faults[mark.fault])


def deed_of(scene: Scene, id_: NodeId, index: int) -> str:
    """Describes what a validator has done under the Byzantine fault with this ``index``; empty if
    it has done nothing."""
    traits = behaviour_traits(scene.info.faults[index].behaviour)
    for deeds in scene.probe.deeds.get(index, ()):
        if deeds.node != id_ or not deeds.counts:
            continue
        # Each Byzantine behaviour has a fixed phrase, ``DEED``. For one that alters or drops
        # messages, list what it really did instead, unless it attacks as the leader.
        if deeds.attacked and (traits.TAKES_LEAD or not traits.ALTERS_OR_DROPS) and traits.DEED:
            return censored(scene, index) or traits.DEED
        if deeds.attacked:
            return join_with_and([words for act, words in ACTS.items() if act in deeds.counts])
        if traits.TAKES_LEAD and "ignored" in deeds.counts:
            return ACTS["ignored"]
    return ""


def censored(scene: Scene, index: int) -> str:
    """Names the victims of the fault with this ``index``, as in ``censored Bank A``; empty if it is
    no censorship."""
    censorship = scene.censorships.get(index)
    if censorship is None or not (censorship.parties or censorship.types):
        return ""
    victims = [scene.info.party_names.get(party, party) for party in censorship.parties]
    victims += (f"every {type_}" for type_ in censorship.types)
    return f"censored {join_with_and(first_few(victims))}"


def impairment(fault: Fault) -> Names:
    """The names of a fault that leaves its validator running, such as ``30 % lost``."""
    return labels(fault) or KINDS.get(fault.kind, (fault.kind.replace("-", " "),))


def state_words(scene: Scene, node: NodeId, mark: Mark) -> str:
    """Describes a validator's trouble so that it completes the sentence "The leader is …"."""
    if mark.state is LaneState.CHEATS:
        return "Byzantine and silent" if mark.why else "Byzantine"
    if mark.state is LaneState.SIDE or mark.why is Inability.SPLIT:
        return "cut off"
    if mark.why and mark.why is not Inability.PAUSED:
        return mark.why.words
    names = names_of_mark(scene, node, mark)
    if mark.fault is None or scene.scenario.faults[mark.fault].kind == "diverge":
        return names[0]
    return f"impaired ({names[0]})"
