"""The sentences of the top lines: who leads, what progress waits for, and who is at fault."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final

from chainsim.dashboard.model.ballots import COMMITTED, Ballot
from chainsim.dashboard.model.scene import Scene, most_common_view
from chainsim.dashboard.sentences.conditions import LABELS, deeds_of, faults_of
from chainsim.dashboard.sentences.view_causes import why
from chainsim.results.figures.validators.coalitions import Coalition
from chainsim.support.text.names import NODES_NAMED, fit_names
from chainsim.support.text.prose import listed, spelled
from chainsim.support.text.quantities import plural, seconds
from chainsim.trace.inability import Inability
from consensus.types import NodeId
from nodes.byzantine import traits_of
from nodes.touched import Act

LIST_CELLS: Final = 30
"""The width to which a long list of validators is shortened."""
CENSOR_CELLS: Final = 70
"""The width up to which all censors of a request are named."""
ACTS: Final[dict[Act, str]] = {
    "conflicting": "sent conflicting messages",
    "changed": "changed messages",
    "added": "sent extra messages",
    "withheld": "withheld messages",
    "ignored": "ignored requests",
}


def names_of(scene: Scene, ids: Sequence[NodeId]) -> str:
    """Lists validators by name, and counts those of a long list that don't fit."""
    names = [scene.info.name(id_) for id_ in ids]
    return listed(names) if len(names) <= NODES_NAMED else fit_names(names, LIST_CELLS)


def leader(scene: Scene) -> str:
    """Says who leads and in what condition, or how far the change of leader has come."""
    info, history = scene.info, scene.model.history
    if scene.view_change:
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
    text = info.say("{} leads view {}", info.name(scene.primary), scene.view)
    if info.protocol.rounds:  # each block has its own rounds and leaders
        text += f" of block {scene.model.height + 1}"
    node = next((node for node in scene.probe.nodes if node.id == scene.primary), None)
    if faults := faults_of(scene, node):
        return f"{text}, but is {listed(faults)}."
    ballot = scene.current_ballot
    if ballot is not None:
        proposals = ballot.steps.get(info.protocol.proposal.TYPE, {})
        count = sum(scene.primary in signers for signers in proposals.values())
        if count > 1:
            block = ballot.block.sequence
            return f"{text}, and has proposed {spelled(count)} versions of block {block}."
    # The market view needs the row for its lists.
    return f"{text}." if scene.shows_market else f"{text}.{_takeover(scene)}"


def _takeover(scene: Scene) -> str:
    """Says when and why the leader took over; empty if no view change made it the leader."""
    if len(scene.committee.leaders) == 1:
        return ""
    model, clock = scene.model, scene.info.clock
    place = (scene.committee.epoch, scene.view, scene.primary)
    for change in reversed(model.view_changes):
        if change.entered_us and (change.committee.epoch, change.view, change.primary) == place:
            text = f" It took over at {clock.at(change.entered_us)}"
            cause = why(model.history, change, clock, scene.info.name(change.before))
            return f"{text}, {cause}." if cause else f"{text}."
    return ""


def progress(scene: Scene) -> str:
    """Says what the next block waits for, unless the first line does."""
    if scene.margin.halted and not scene.margin.needs_byzantine:
        # The first line names the missing validators, unless it tells of a fork.
        return f"There is {shortage(scene)}." if scene.fork else ""
    period = scene.service.periods[-1] if scene.service.periods else None
    if period and period.state == "changing-leader":
        # The period goes on after a new leader took over, until a client gets a result.
        has_new_leader = scene.model.history.leads[-1].at_us > period.from_us
        # The others can decide a prepared block without the leader.
        if scene.view_change or not (has_new_leader or _is_prepared(scene)):
            return f"Block {scene.model.height + 1} waits for a new leader."
    return _next_block(scene)


def _is_prepared(scene: Scene) -> bool:
    """Whether a version of the next block has the first votes that it needs in this view."""
    ballots, ballot = scene.model.ballots, scene.current_ballot
    if ballot is None or ballot.block.sequence <= scene.model.height or ballot.view != scene.view:
        return False
    return any(
        ballots.count(ballot, step, version) >= ballots.needed(ballot.block.sequence, step)
        for step in ballots.signed_steps[1:2]
        for version in ballot.block.versions
    )


def waited(scene: Scene, since_us: int) -> str:
    """The time since ``since_us``, without the extra time that a finished run gave its checks."""
    return seconds(max(0, min(scene.now_us, scene.service.length_us) - since_us))


def _next_block(scene: Scene) -> str:
    height, ballot = scene.model.height, scene.current_ballot
    if ballot is not None and ballot.block.sequence > height:
        length = waited(scene, ballot.block.first_us)
        return f"Block {height + 1} has waited {length} {_lack(scene, ballot)}."
    text = "No block is final"
    if scene.model.blocks:
        text = f"Block {height} became final {waited(scene, scene.model.blocks[-1].at_us)} ago"
    if scene.info.protocol.opaque:  # its proposals are unknown
        return f"{text}."
    return f"{text}; block {height + 1} is not proposed yet."


def _lack(scene: Scene, ballot: Ballot) -> str:
    """Say what an undecided block waits for, such as ``for 2 more commit votes``."""
    ballots, votes = scene.model.ballots, scene.model.ballots.signed_steps[1:]
    deciders = set[NodeId]().union(*ballot.steps.get(COMMITTED, {}).values())
    honest = [it for it in scene.voting if it.id in deciders and not it.byzantine]
    if honest and all(it.executed < scene.model.height for it in honest):
        return f"for {names_of(scene, [it.id for it in honest])} to catch up and execute it"
    if honest or not votes:
        return "to be executed"
    if scene.view_change or ballot.view < scene.view:
        return scene.info.say("to be proposed in a new view")
    if lack := ballots.lack(ballot):
        return f"for {plural(lack.needed - lack.votes, f'more {lack.step} vote')}"
    # A signed vote may be lost or on its way, and a Byzantine validator chooses who gets it.
    return f"for an honest validator to receive enough equal {votes[-1]} votes"


def quorum(scene: Scene, *, with_roles: bool = True) -> str:
    """Says how many more failures would halt the ledger, or why it has no quorum.

    Byzantine and diverged validators don't count. Under PBFT, a validator that asks for a new
    leader alone votes again only after the next view change. It doesn't take part, but would return
    if the others needed it. So fewer failures may pause the network than would halt it. The
    leader's failure always causes a pause.
    """
    margin = scene.margin
    if margin.halted:
        return _shortfall(scene)
    verb = "can vote" if scene.view_change and not scene.alone else "take part"
    if any(it.byzantine or (it.diverged and it.id not in scene.absent) for it in scene.voting):
        verb = "are reliable"  # the margin leaves out the others, although they may well vote
    count = len(margin.taking_part) - len(scene.alone)
    text = f"{count} of {margin.n} validators {verb}; {margin.quorum} needed. "
    pausing = failures_to_pause(scene)
    if not pausing:
        text += "A new leader will restore the quorum. "
    if margin.more == 1 and margin.anyone:
        return f"{text}One more failure halts it."
    if margin.more == 1:
        any_of = "any of " if len(margin.critical) > 1 else ""
        return f"{text}It halts if {any_of}{names_of(scene, margin.critical)} fails."
    present = {node.role for node in scene.info.nodes if node.id in margin.taking_part}
    # If any k validators suffice, k roles with one validator each add no information.
    informative = [c for c in margin.coalitions if not margin.anyone or len(c.groups) < c.members]
    text += f"{margin.more} more failures {'halt' if margin.anyone else 'can halt'} it"
    if 0 < pausing < margin.more:
        fewer = "A single failure only forces" if pausing == 1 else f"{pausing} failures only force"
        return f"{text}. {fewer} a change of leader."
    if with_roles and informative and len(present) > 1:
        return f"{text}. Losing {summarise_roles(informative, present)} halts it too."
    return f"{text}."


def failures_to_pause(scene: Scene) -> int:
    """The number of further failures that leave no quorum without those that wait alone."""
    margin = scene.margin
    if len(margin.taking_part) - len(scene.alone) < margin.quorum:
        return 0
    return max(1, margin.more - len(scene.alone))


def _shortfall(scene: Scene) -> str:
    margin = scene.margin
    needed, able = f"A quorum needs {margin.quorum} validators", margin.quorum - margin.short
    sides = [len(side) for side in margin.sides]
    if margin.lacks_leader:
        unable = "can't be relied on" if margin.needs_byzantine else "can't do so now"
        return (
            f"A quorum is left, but only {names_of(scene, margin.missing)} may lead, and {unable}."
        )
    if margin.needs_byzantine:
        if any(node.byzantine for node in scene.voting):
            return f"{needed}, and depends on Byzantine votes."
        return f"{needed}, and soon can't count on those that have diverged."
    if sides and sides[0] >= margin.quorum:
        return f"{needed}, but too many links are cut."
    if len(sides) > 1:
        return f"{needed}, but the network is split {' | '.join(map(str, sides))}."
    return f"{needed}, but {able} can vote."


def shortage(scene: Scene) -> str:
    """Says what a halted network lacks, such as ``no quorum without v1 and v2 (down)``."""
    lacking = "leader" if scene.margin.lacks_leader else "quorum"
    return f"no {lacking} without {'; '.join(blockers(scene))}"


def blockers(scene: Scene) -> list[str]:
    """Names the validators whose absence halts the network, grouped by their reason."""
    sides = scene.margin.sides
    is_tied = Inability.SPLIT in scene.margin.unlinked.values()
    groups: dict[str, list[NodeId]] = {}
    for id_ in scene.margin.missing:
        # A party can be a member without running a node.
        inability = scene.unable.get(id_, Inability.DOWN) or scene.margin.unlinked.get(id_)
        if inability is None:
            is_diverged = any(node.diverged for node in scene.probe.nodes if node.id == id_)
            groups.setdefault("diverged" if is_diverged else "Byzantine", []).append(id_)
        elif inability is Inability.DISPUTING:  # its label doesn't explain a halt
            groups.setdefault(inability.words, []).append(id_)
        elif inability is not Inability.SPLIT:
            groups.setdefault(LABELS.get(inability, inability.words), []).append(id_)
    parts = [f"{names_of(scene, ids)} ({reason})" for reason, ids in groups.items()]
    if is_tied and len(sides[0]) == 1:
        parts.append(f"links between {names_of(scene, [side[0] for side in sides])}")
    elif is_tied:  # neither side is the one that is cut off
        parts.append(f"links between {listed([f'({names_of(scene, side)})' for side in sides])}")
    return parts


def summarise_roles(coalitions: Sequence[Coalition], present: Collection[str]) -> str:
    """Lists the validator roles whose outage, alone or in pairs, halts the network."""
    alone = [c.groups[0] for c in coalitions if len(c.groups) == 1]
    pairs = [c.groups for c in coalitions if len(c.groups) == 2]
    losses = [f"every {role} validator" for role in alone]
    while pairs:
        counts = Counter(role for pair in pairs for role in pair)
        role = max(counts, key=lambda one: (counts[one], one))
        others = [a if b == role else b for a, b in pairs if role in (a, b)]
        with_all = set(others) == set(present) - {role} and len(others) > 1
        second = "those of any other role" if with_all else f"every {' or '.join(others)} validator"
        losses.append(f"every {role} validator with {second}")
        pairs = [pair for pair in pairs if role not in pair]
    if coalitions and not losses:
        return f"every {listed(list(coalitions[0].groups))} validator"
    return ", or ".join(losses)


def censorship(scene: Scene) -> str:
    """Says which open request has been kept out for longest, and by whom."""
    if not scene.kept_out:
        return ""
    first, *others = sorted(scene.kept_out, key=lambda request: request.sent_us)
    who = listed([scene.info.name(id_) for id_ in first.by])
    if len(who) > CENSOR_CELLS:
        who = names_of(scene, first.by)
    party = scene.info.party_names.get(first.party, first.party)
    text = f"{who} {'keep' if first.by[1:] else 'keeps'} out the {first.type} of {party}"
    text += f", sent {waited(scene, first.sent_us)} ago"
    return f"{text}, and {plural(len(others), 'more request')}." if others else f"{text}."


def _deed_of(scene: Scene, id_: NodeId) -> str:
    """A validator's deed, in the words of the run's story; empty if its acts say more."""
    for line in scene.model.history.faults:
        deeds = scene.probe.deeds.get(line.index, ()) if line.until_us is None else ()
        for own in (it for it in deeds if it.node == id_ and it.counts):
            traits = traits_of(scene.info.faults[line.index].behaviour)
            if own.attacked and (traits.TAKES_LEAD or not traits.ALTERS_OR_DROPS):
                return traits.DEED
            if traits.TAKES_LEAD and "ignored" in own.counts:
                return ACTS["ignored"]
    return ""


def attacks(scene: Scene) -> str:
    """Says what the validators of the active Byzantine faults have done so far."""
    groups: dict[str, list[NodeId]] = {}
    for node in scene.probe.nodes:
        if node.byzantine:
            acts = {act for deeds in deeds_of(scene, node) for act in deeds.counts}
            done = listed([words for act, words in ACTS.items() if act in acts])
            done = _deed_of(scene, node.id) or done
            done = done or "made no attack so far"
            if node.id not in scene.committee:
                done += ", but cannot vote now"
            groups.setdefault(done, []).append(node.id)
    return " ".join(f"{names_of(scene, ids)} {done}." for done, ids in groups.items())
