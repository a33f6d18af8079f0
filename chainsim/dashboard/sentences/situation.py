"""The dashboard's sentences on consensus: who leads, what the next block waits for, who attacks.

Each function reads a ``Scene``, the data of one frame. A *ballot* is the voting on one block in one
view. Its *steps* are the protocol's phases: the proposal, then each vote. A *version* is one
proposed content of the block, so an equivocating leader makes several. ``info.say`` fills in a
template, and replaces PBFT's terms by those of the run's protocol.
"""

import datetime
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from chainsim.dashboard.model.ballots import COMMITTED, Ballot
from chainsim.dashboard.model.marks import LaneState
from chainsim.dashboard.model.scene import Scene, most_common_view
from chainsim.dashboard.sentences.conditions import deed_of, state_words
from chainsim.dashboard.sentences.view_causes import view_change_cause
from chainsim.report.wording.names import own_system
from chainsim.results.history.service.censors import KeptOut
from chainsim.support.text.moments import Clock
from chainsim.support.text.names import NODES_NAMED, fit_names
from chainsim.support.text.prose import join_with_and, spell_count
from chainsim.support.text.quantities import plural, seconds
from consensus.types import NodeId
from scenarios.derived_facts import LONG_RUN_US
from scenarios.values.client_ids import party_of

LIST_CELLS: Final = 30
"""The width to which a long list of validators is shortened."""
CENSOR_CELLS: Final = 70
"""The width up to which all censors of a request are named; a longer list is shortened."""


def names_of(scene: Scene, ids: Sequence[NodeId]) -> str:
    """Lists validators by name. A long list ends with the number of those that don't fit."""
    names = [scene.info.name(id_) for id_ in ids]
    return join_with_and(names) if len(names) <= NODES_NAMED else fit_names(names, LIST_CELLS)


def node_name(scene: Scene, node: NodeId) -> str:
    """The name of a validator, or of the client of a party that is also a validator."""
    name = scene.info.name(party_of(node))
    return name if party_of(node) == node else own_system(name)


def short_time(scene: Scene, at_us: int) -> str:
    """A time to the minute, with its day unless that is today; a short run shows seconds."""
    return _short_time(scene.info.clock, at_us, scene.today, scene.info.duration_us <= LONG_RUN_US)


@lru_cache(maxsize=512)  # A time stays in its list for many frames.
def _short_time(clock: Clock, at_us: int, today: datetime.date | None, has_seconds: bool) -> str:
    if (moment := clock.moment(at_us)) is None:
        return clock.time(at_us)
    if moment.date() != today:
        return f"{moment:%m-%d %H:%M}"
    return f"{moment:%H:%M:%S}" if has_seconds else f"{moment:%H:%M}"


def time_words(scene: Scene, at_us: int) -> str:
    """A time, with its day unless that is today."""
    clock = scene.info.clock
    day = clock.date(at_us)
    if scene.info.is_short and day == scene.today:  # Without seconds, 00:01 would read as one.
        return f"{clock.rounded(at_us):%H:%M:%S}"
    if not (clock.is_real and day and scene.today) or day == scene.today:
        return clock.time(at_us)
    # A weekday is unique only within a week.
    form = "%a" if (scene.today - day).days in range(-6, 7) else "%m-%d"
    return f"{clock.rounded(at_us):{form} %H:%M}"


def leader(scene: Scene) -> str:
    """Says who leads and in what condition, or how far the change of leader has come."""
    info, history = scene.info, scene.model.history
    if scene.view_change:  # ``callers`` are the validators that ask for a higher view
        wanted, count = most_common_view(scene.callers)
        want = info.say("{} view {}", "wants" if count == 1 else "want", wanted)
        successor = info.name(history.leader(scene.committee, wanted))
        outlook = f"{successor} would take over from {info.name(scene.primary)}."
        if len(scene.committee.leaders) == 1:
            outlook = f"Only {successor} may lead."
        return (
            info.say("A view change is under way: ")
            + f"{plural(count, 'validator')} {want}, and {scene.committee.quorum} are needed. "
            + outlook
        )
    if not scene.primary:
        failed = history.failed_elections(history.leads[-1].at_us, scene.now_us)
        text = f"The validators are electing a leader for term {scene.view}"
        return f"{text}; {plural(failed, 'election')} failed." if failed else f"{text}."
    if not scene.leader:
        return "No validator has reported that it leads."
    text = info.say("{} leads view {}", info.name(scene.primary), scene.view)
    if info.protocol.rounds:  # each block has its own rounds and leaders
        text += f" of block {scene.model.height + 1}"
    trouble = scene.troubles.get(scene.leader)
    if trouble and trouble.mark.state is not LaneState.CHEATS:  # attacks have their own sentence
        return f"{text}, but is {state_words(scene, scene.leader, trouble.mark)}."
    ballot = scene.current_ballot
    if ballot is not None:
        proposals = ballot.steps.get(info.protocol.proposal.TYPE, {})
        count = sum(scene.primary in signers for signers in proposals.values())
        if count > 1:
            block = ballot.block.sequence
            return f"{text}, and has proposed {spell_count(count)} versions of block {block}."
    return f"{text}.{_describe_takeover(scene)}"


def _describe_takeover(scene: Scene) -> str:
    """Says when and why the leader took over; empty if no view change made it the leader."""
    if len(scene.committee.leaders) == 1:
        return ""
    model, clock = scene.model, scene.info.clock
    current = (scene.committee.epoch, scene.view, scene.primary)
    for change in reversed(model.view_changes):
        if change.entered_us and (change.committee.epoch, change.view, change.primary) == current:
            text = f" It took over at {clock.at(change.entered_us)}"
            cause = view_change_cause(scene, change)
            return f"{text}, {cause}." if cause else f"{text}."
    return ""


def describe_progress(scene: Scene) -> str:
    """Says what the next block waits for."""
    if scene.margin.halted and not scene.margin.needs_byzantine:
        lacking = "leader" if scene.margin.lacks_leader else "quorum"
        return f"Block {scene.model.height + 1} waits for a {lacking}."
    period = scene.service.periods[-1] if scene.service.periods else None
    if period and period.state == "changing-leader":
        # This state lasts until a client gets a result, so a new leader may be in place already.
        has_new_leader = scene.model.history.leads[-1].at_us > period.from_us
        # A prepared block needs no leader, because the other validators can commit it.
        if scene.view_change or not (has_new_leader or _is_prepared(scene)):
            return f"Block {scene.model.height + 1} waits for a new leader."
    return _describe_next_block(scene)


def _is_prepared(scene: Scene) -> bool:
    """Whether a version of the next block has a quorum of the first vote (prepare) in this view."""
    ballots, ballot = scene.model.ballots, scene.current_ballot
    if ballot is None or ballot.block.sequence <= scene.model.height or ballot.view != scene.view:
        return False
    return any(
        ballots.count(ballot, step, version) >= ballots.needed(ballot.block.sequence, step)
        for step in ballots.signed_steps[1:2]
        for version in ballot.block.versions
    )


def waited(scene: Scene, since_us: int) -> str:
    """Formats the time since ``since_us``. It excludes the extra time for which a run goes on after
    its scenario's end, so that the checks can finish."""
    return seconds(max(0, min(scene.now_us, scene.service.length_us) - since_us))


def _describe_next_block(scene: Scene) -> str:
    height, ballot = scene.model.height, scene.current_ballot
    if ballot is not None and ballot.block.sequence > height:
        length = waited(scene, ballot.block.first_us)
        return f"Block {height + 1} has waited {length} {_describe_wait(scene, ballot)}."
    text = "No block is final"
    if scene.model.blocks:
        text = f"Block {height} became final {waited(scene, scene.model.blocks[-1].at_us)} ago"
    if scene.info.protocol.opaque:  # its proposals are unknown
        return f"{text}."
    return f"{text}; block {height + 1} is not proposed yet."


def _describe_wait(scene: Scene, ballot: Ballot) -> str:
    """Say what an undecided block waits for, such as ``for 2 more commit votes``."""
    ballots, votes = scene.model.ballots, scene.model.ballots.signed_steps[1:]
    deciders = set[NodeId]().union(*ballot.steps.get(COMMITTED, {}).values())
    honest = [node for node in scene.voting if node.id in deciders and not node.byzantine]
    if honest and all(node.executed < scene.model.height for node in honest):
        return f"for {names_of(scene, [node.id for node in honest])} to catch up and execute it"
    if honest or not votes:
        return "to be executed"
    if scene.view_change or ballot.view < scene.view:
        return scene.info.say("to be proposed in a new view")
    if lack := ballots.lack(ballot):
        return f"for {plural(lack.needed - lack.votes, f'more {lack.step} vote')}"
    # A signed vote may be lost or on its way, and a Byzantine validator chooses who gets it.
    return f"for an honest validator to receive enough equal {votes[-1]} votes"


def request_name(scene: Scene, request: KeptOut) -> str:
    """Names a censored request, as in ``BID of bank-b``."""
    return f"{request.type} of {scene.info.party_names.get(request.party, request.party)}"


def describe_censorship(scene: Scene) -> str:
    """Says which pending request has been censored for longest, and by which validators."""
    if not scene.kept_out:
        return ""
    first, *others = sorted(scene.kept_out, key=lambda request: request.sent_us)
    who = join_with_and([scene.info.name(id_) for id_ in first.by])
    if len(who) > CENSOR_CELLS:
        who = names_of(scene, first.by)
    text = f"{who} {'keep' if len(first.by) > 1 else 'keeps'} out the {request_name(scene, first)}"
    text += f", sent {waited(scene, first.sent_us)} ago"
    return f"{text}, and {plural(len(others), 'more request')}." if others else f"{text}."


def attacks(scene: Scene) -> str:
    """Says what the validators of the active Byzantine faults have done so far."""
    groups: dict[str, list[NodeId]] = {}  # what was done -> the validators that did it
    for node in scene.probe.nodes:
        if node.byzantine:
            # ``present`` gives the node's current states, each with the fault that causes it.
            faults = (stretch.mark.fault for stretch in scene.present(node.id))
            deeds = (deed_of(scene, node.id, index) for index in faults if index is not None)
            done = join_with_and(list(filter(None, deeds))) or "made no attack so far"
            if node.id not in scene.committee:
                done += ", but cannot vote now"
            groups.setdefault(done, []).append(node.id)
    return " ".join(f"{names_of(scene, ids)} {done}." for done, ids in groups.items())
