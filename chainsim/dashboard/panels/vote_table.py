"""Builds the columns of the dashboard's table of votes: a cell for each validator, and totals.

The table shows a *ballot*, the voting on one block in one view. A *step* is a type of message, such
as prepare. If a Byzantine leader proposes several *versions* of the block, each gets a letter, and
the cells say who voted for which. ``scene.callers`` are the validators that want a new view.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from itertools import count
from string import ascii_uppercase
from typing import Final, NamedTuple

from chainsim.dashboard.model.ballots import ACCEPTED, Ballot
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, row, span
from chainsim.support.text.names import fit_names
from consensus.types import Digest, NodeId

NOTHING: Final = "-"
EXECUTED: Final = "yes"
NEEDED: Final = "needed"
MAX_TOTALS: Final = 3
"""The number of versions, and of wanted views, that get a row of totals."""


class Column(NamedTuple):
    """A column of the table. A validator without a cell has an empty one."""

    heading: str
    cells: Mapping[NodeId, str]
    totals: Mapping[str, str] = {}
    """The cells below the validators, by the label of their row."""


def block_title(scene: Scene, ballot: Ballot) -> str:
    """Names a block and its view, and says whether it is final."""
    block = ballot.block
    text = scene.info.say("Block {} in view {}", block.sequence, ballot.view)
    if scene.chosen == (block.sequence, ballot.view):
        text += " (selected)"
    if block.decided_in is None:
        text += ", not final"
    elif block.decided_in == ballot.view:
        text += ", final"
    else:
        text += scene.info.say(", final in view {}", block.decided_in)
    return text


def group_name(scene: Scene, group: list[NodeId], width: int) -> str:
    """The name of a row that stands for these validators."""
    if len(group) == 1:
        return scene.info.name(group[0])
    names = ", ".join(map(scene.info.name, group))
    return names if len(names) <= width else fit_names(group, width)


def row_head(scene: Scene, group: list[NodeId], name: str) -> Row:
    """A row's name, after the marks of the selected validator and of the leader."""
    is_selected = scene.selected >= 0 and group == [scene.info.ids[scene.selected]]
    return row(
        span("▸" if is_selected else " ", "strong"),
        span("★ " if group == [scene.leader] else "  ", "primary"),
        span(name, "selected" if is_selected else ""),
    )


def version_letters(scene: Scene, ballot: Ballot) -> dict[Digest, str]:
    """Assigns a letter to each version of a block, or "" if there is only one version. After a
    fork, a version gets the letter of its branch, as elsewhere on the screen."""
    block = ballot.block
    if len(block.versions) == 1 and not scene.fork:
        return dict.fromkeys(block.versions, "")
    letters: dict[Digest, str] = {}
    if scene.fork:
        for branch in scene.fork.branches:
            for node in branch.validators:
                if node in block.executed and branch.name not in letters.values():
                    letters.setdefault(block.executed[node], branch.name)
    # A to Z, then AA to ZZ, and so on.
    names = (letter * lap for lap in count(1) for letter in ascii_uppercase)
    for version in block.versions:
        if version not in letters:
            letters[version] = next(name for name in names if name not in letters.values())
    return dict(sorted(letters.items(), key=lambda item: (len(item[1]), item[1])))


def _signed(ballot: Ballot, step: str, letters: dict[Digest, str], word: str) -> dict[NodeId, str]:
    """A cell for each validator that signed ``step``: ``word`` and its versions ("sent A B")."""
    signed: dict[NodeId, list[str]] = {}
    for version, nodes in ballot.steps.get(step, {}).items():
        for node in nodes:
            signed.setdefault(node, []).append(letters[version])
    return {node: f"{word} {_few(node_letters)}".strip() for node, node_letters in signed.items()}


def _few(letters: Iterable[str]) -> str:
    """Joins the letters of versions, and abbreviates many of them: ``A B C +4``."""
    ordered = sorted(letters)
    if len(ordered) > MAX_TOTALS + 1:  # an attacker can sign a version for each receiver
        ordered[MAX_TOTALS:] = [f"+{len(ordered) - MAX_TOTALS}"]
    return " ".join(ordered)


def letters_by_validator(scene: Scene, ballot: Ballot) -> dict[NodeId, str]:
    """The letters of the versions that each validator has signed, accepted or executed."""
    letters = version_letters(scene, ballot)
    held = {node: {cell} for node, cell in executed(scene, ballot).cells.items()}
    for versions in ballot.steps.values():
        for version, nodes in versions.items():
            for node in nodes & held.keys():
                held[node].add(letters[version])
    return {
        node: _few(node_letters - {"", NOTHING, EXECUTED}) for node, node_letters in held.items()
    }


def phase_columns(scene: Scene, ballot: Ballot) -> Iterator[Column]:
    """Yields the column of the proposal, and one for each type of vote. If the leader's proposal
    also counts as its vote, as for PBFT's PREPARE, its cell says "(leads)"."""
    ballots, sequence = scene.model.ballots, ballot.block.sequence
    proposal, *votes = scene.model.ballots.signed_steps
    letters = version_letters(scene, ballot)
    blank = dict.fromkeys(ballots.committee(sequence).ids, NOTHING)
    has_letters = any(letters.values())
    got = _signed(ballot, ACCEPTED, letters, "got" if has_letters else "accepted")
    sent = _signed(ballot, proposal, letters, "sent")
    yield Column("proposal", blank | got | sent)
    # Only the versions with the most votes get a row of totals.
    weights = Counter[Digest]()
    for versions in ballot.steps.values():
        weights.update({version: len(nodes) for version, nodes in versions.items()})
    leading = dict(weights.most_common(MAX_TOTALS))
    for step in votes:
        needed = ballots.needed(sequence, step)
        totals = {NEEDED: str(needed)}
        for version, letter in letters.items():
            if version in leading:
                label = f"for {letter}" if has_letters else "votes"
                totals[label] = _total(ballots.count(ballot, step, version), needed)
        implied = {ballot.leader: "(leads)"} if ballots.is_implied(step) else {}
        voted = _signed(ballot, step, letters, "" if has_letters else "voted")
        yield Column(step, blank | implied | voted, totals)


def _total(votes: int, needed: int) -> str:
    return f"{votes} ✓" if votes >= needed else str(votes)


def view_change_column(scene: Scene) -> Column:
    """The column of a view change: who wants which view, and who would lead it."""
    info, committee = scene.info, scene.committee
    totals = {NEEDED: str(committee.quorum)}
    for view, callers in Counter(node.view for node in scene.callers).most_common(MAX_TOTALS):
        leader = info.name(scene.model.history.leader(committee, view))
        totals[info.say("for view {}, led by {}", view, leader)] = _total(callers, committee.quorum)
    cells = {node.id: info.say("view {}", node.view) for node in scene.callers}
    return Column("wants", dict.fromkeys(committee.ids, NOTHING) | cells, totals)


def executed(scene: Scene, ballot: Ballot) -> Column:
    """The column of the version that each node has executed."""
    letters = version_letters(scene, ballot)
    cells = {node: letters[version] or EXECUTED for node, version in ballot.block.executed.items()}
    if (
        scene.fork
        and scene.fork.inquiry == "diverged"
        and ballot.block.sequence >= scene.fork.height
    ):
        for branch in scene.fork.branches:  # they executed one batch, with different results
            cells |= dict.fromkeys(cells.keys() & branch.validators, branch.name)
    return Column("executed", dict.fromkeys(scene.info.ids, NOTHING) | cells)


def running(scene: Scene, heading: str, field: str) -> Column:
    """A column that shows the attribute ``field`` of each running validator's snapshot."""
    return Column(
        heading, {node.id: str(getattr(node, field)) for node in scene.probe.nodes if node.up}
    )


def details(scene: Scene) -> Iterator[Column]:
    """Yields the columns that a wide screen adds, the most useful first."""
    nodes = scene.info.nodes
    if not scene.info.protocol.opaque:  # if votes can't be read, a main column has the view
        yield running(scene, scene.info.say("view"), "view")
    if scene.info.names:  # the rows then have names, but events and breakpoints use ids
        yield Column("id", {node.id: node.id for node in nodes})
    yield Column("role", {node.id: node.role for node in nodes})
    sites = zip(nodes, scene.probe.nodes, strict=True)
    yield Column("city", {node.id: probe.moved_to or node.city for node, probe in sites})
    yield running(scene, "CPU queue", "cpu_queue")
    yield running(scene, "disk queue", "disk_queue")


def block_summary_column(scene: Scene, ballot: Ballot) -> Column:
    """Sums up a further block in one column: the last step that each validator signed for it."""
    letters = version_letters(scene, ballot)
    members = scene.model.ballots.committee(ballot.block.sequence).ids
    proposal, *votes = scene.model.ballots.signed_steps
    cells = dict.fromkeys(members, NOTHING) | _signed(ballot, proposal, letters, "proposal")
    for step in votes:
        cells |= _signed(ballot, step, letters, step)
    return Column(f"block {ballot.block.sequence}", cells)
