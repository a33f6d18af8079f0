"""The parts of a run's summary that describe its nodes, and the faults that hit them.

A class named ``…Line`` is one entry of a list in the summary. A *full observer* executes blocks
without voting, and a *light* one (a *watcher*) only verifies proofs. *Deeds* are the counted
misbehaviour of one Byzantine validator. A field that an earlier release didn't store is ``UNSET``.
"""

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from chainsim.support.text.moments import Clock
from chainsim.support.text.names import names, node_display_name
from chainsim.support.text.quantities import plural
from nodes.touched import Deeds


class Term(msgspec.Struct, frozen=True, kw_only=True):
    """The heights during which a node was a validator; ``until_height`` is None if it still is."""

    from_height: int
    until_height: int | None = None


class NodeLine(msgspec.Struct, frozen=True, kw_only=True):
    """The final state of a validator, past or present, or of a full observer."""

    id: str
    """The node's id."""
    role: str
    """Its institution's role."""
    city: str
    """The city in which it runs."""
    up: bool
    """Whether it is running."""
    height: int
    """The height of its last block."""
    view: int
    """Its view."""
    active: bool = True
    """False during a view change."""
    waits_for: str = ""
    """What blocks it, as text."""
    terms: tuple[Term, ...] = ()
    """Its terms as a validator, each with ``from_height`` and ``until_height`` (None if it
    continues)."""
    untraced: bool | msgspec.UnsetType = msgspec.UNSET
    """True if no trace shows the node's final state; ``up`` is then false, and means nothing."""
    standing: str | msgspec.UnsetType = msgspec.UNSET
    """Why a deployed node need not follow the chain: "stopped" or "not admitted"."""
    name: str = ""
    """The full name, if the scenario gives one."""

    @property
    def removed(self) -> bool:
        return bool(self.terms) and self.terms[-1].until_height is not None

    @property
    def came_and_went(self) -> str:
        """Text saying when the validator joined or left; empty if it did neither."""
        words = []
        for term in self.terms:
            if term.from_height > 1:
                words.append(f"joined at height {term.from_height}")
            if term.until_height is not None:
                words.append(f"left after height {term.until_height}")
        return ", ".join(words)

    def lag(self, validators: Iterable[NodeLine]) -> int:
        """The number of blocks by which this node ends behind the highest of ``validators``."""
        top = max((validator.height for validator in validators), default=0)
        return max(0, top - self.height)


class WatcherLine(msgspec.Struct, frozen=True, kw_only=True):
    """Counts of the distinct proofs that a light observer verified up to ``height``."""

    id: str
    """The observer's id."""
    height: int
    """The greatest height that it verified."""
    receipts: int
    """The number of verified receipts."""
    balances: int
    """The number of verified balances."""
    committee_changes: int
    """The changes of the validator set that it verified."""
    liars: tuple[str, ...] = ()
    """Validators that sent the observer an invalid answer."""
    skipped: int = 0
    """Blocks whose headers and receipts the observer did not see."""
    stopped: str = ""
    """The reason why the observer stopped; empty if it didn't."""
    block_time_us: int | None = None
    """The time of the block at ``height``; None if it is not on the stored chain. Up to release
    0.11.0, it is None."""
    outdated: tuple[str, ...] = ()
    """The accounts whose final balance is not the one that the observer last verified."""


class Censored(msgspec.Struct, frozen=True):
    """The number of a party's requests of one transaction type that censors left out."""

    party: str
    """The censored party."""
    type: str
    """The type of transaction."""
    count: int
    """The number of requests."""
    accepted: int | None = None
    """The number of these requests that the ledger accepted later. Up to release 0.7.0, it is
    None."""
    unexecuted: int | msgspec.UnsetType = msgspec.UNSET
    """The number that no block has. Up to release 0.10.0, it is unset, and so are the fields after
    it."""
    faked: int | msgspec.UnsetType = msgspec.UNSET
    """The number of the unexecuted requests whose client was told that they had succeeded."""
    longest_us: int | msgspec.UnsetType = msgspec.UNSET
    """The longest time from the sending of one until its proposal, or else the end of the run."""
    deceived: int | msgspec.UnsetType = msgspec.UNSET
    """The number whose client accepted a false success, even if they were executed later."""
    wait_us: int | msgspec.UnsetType = msgspec.UNSET
    """Like ``longest_us``, but until the execution. Up to release 0.11.0, it is unset."""

    @property
    def waited_us(self) -> int:
        """The longest wait until execution or, for runs of older releases, until the proposal."""
        return self.wait_us or self.longest_us or 0


class FaultLine(msgspec.Struct, frozen=True, kw_only=True):
    """One active period of a fault; ``until_us`` is None if it never ended."""

    kind: str
    """The kind of fault."""
    nodes: tuple[str, ...]
    """The nodes that it hit."""
    from_us: int
    """When the period began."""
    until_us: int | None = None
    """When the period ended."""
    index: int = 0
    """The index in the scenario's faults."""
    groups: tuple[tuple[str, ...], ...] = ()
    """The sides of a partition, as the scenario names them."""
    behaviour: str = ""
    """The behaviour of a Byzantine fault."""
    touched: dict[str, int] = {}
    """Counts of the fault's effects, by kind."""
    nothing: str = ""
    """The reason why the fault had no effect; empty if it had one."""
    began: bool = True
    """False if the fault never started; both times are then the run's end."""
    hostile: bool = False
    """Whether the fault makes its nodes count as Byzantine."""
    targets: tuple[str, ...] = ()
    """The nodes as the scenario selects them, such as ``city:Manila``."""
    note: str = ""
    """Why the fault lasts longer than the scenario says."""
    censored: tuple[Censored, ...] | msgspec.UnsetType = msgspec.UNSET
    """What a censoring behaviour left out; unset for other faults."""
    leader: str | msgspec.UnsetType = msgspec.UNSET
    """The one of ``nodes`` that was the leader when the fault began, if any."""
    deeds: tuple[Deeds, ...] | msgspec.UnsetType = msgspec.UNSET
    """The number and times of the acts of each validator that this fault made Byzantine. Unset for
    other kinds of fault. Each entry has the ``node``, whether it ``attacked``, ``counts`` by act,
    ``first_us``, ``last_us``, ``began_as_leader``, ``has_led``, and the reason for ``no_attack``.
    The acts are the messages that the validator ``changed``, ``added`` or ``withheld``, the
    ``conflicting`` ones that it signed, and the requests that it ``ignored``. Up to release 0.9.0,
    it is unset."""
    standbys: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The ``nodes`` whose standby site the fault hit too, because it has ``sites = "both"``."""
    refusers: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The members of a coalition that refused to sign a member's removal in this period. The
    entry of the removal itself has them only if it failed for lack of signatures."""
    untested: bool | msgspec.UnsetType = msgspec.UNSET
    """On real nodes: set if this period of the fault met no request or outage, and made no
    validator stop voting. A client's attack, or a change of seats or keys, is a request itself.
    Up to release 0.19.0, it is sometimes set in simulated runs too."""

    @property
    def no_effect(self) -> str:
        """The reason why the fault had no effect; empty if it had one.

        Unlike ``nothing``, it also covers Byzantine validators that never got to misbehave.
        """
        if self.refusers:
            return ""
        if self.nothing or not self.deeds or any(deeds.counts for deeds in self.deeds):
            return self.nothing
        return "; ".join(dict.fromkeys(deeds.no_attack for deeds in self.deeds))

    def as_carried_out(self) -> FaultLine:
        """Narrow a Byzantine fault to the validators that really misbehaved, and to the time from
        their first act. Any other fault is returned unchanged."""
        acted = tuple(deeds for deeds in self.deeds or () if deeds.counts)
        if not acted:
            return self
        nodes = tuple(deeds.node for deeds in acted)
        return replace(
            self,
            nodes=nodes,
            targets=self.targets if nodes == self.nodes else nodes,
            from_us=min(deeds.first_us or 0 for deeds in acted),
            leader=next((deeds.node for deeds in acted if deeds.began_as_leader), msgspec.UNSET),
            deeds=acted,
        )

    @property
    def places(self) -> tuple[str, ...]:
        """The cities that the fault hits, if the scenario selects its nodes by city alone."""
        selected = [target.partition(":") for target in self.targets]
        by_city = all(kind == "city" and city for kind, _, city in selected)
        return tuple(city for _, _, city in selected) if by_city and not self.groups else ()

    @property
    def sides(self) -> list[list[str]]:
        """The names of the affected nodes or cities; of each side, for a partition."""
        return [
            [*map(node_display_name, side)] for side in self.groups or (self.places or self.nodes,)
        ]

    @property
    def who(self) -> str:
        """The affected nodes: ``a, b``, or ``a, b | c`` for a partition."""
        return " | ".join(map(", ".join, self.sides))

    @property
    def label(self) -> str:
        """The fault's display label, such as ``crash: mof`` or ``byzantine (equivocate): sbp``."""
        kind = f"{self.kind} ({self.behaviour})" if self.behaviour else self.kind
        return f"{kind}: {self.who}" if self.who else kind

    @property
    def at_standbys(self) -> str:
        """A remark to follow a phrase on the fault, if it hit any standby site; else empty."""
        count = len(set(self.standbys or ()).intersection(self.nodes))
        if not count:
            return ""
        return " (standby sites included)" if count > 1 else " (standby site included)"

    @property
    def censorship(self) -> str:
        """The censored requests by type and sender: ``censored 2 requests: 2 BID of bank-a``.
        The text is empty if the fault is no censorship, or had no effect."""
        if self.censored is msgspec.UNSET or self.nothing:
            return ""
        by_type: dict[str, list[Censored]] = {}
        for entry in self.censored:
            by_type.setdefault(entry.type, []).append(entry)
        parts = []
        for type_, entries in by_type.items():
            count = sum(entry.count for entry in entries)
            parts.append(f"{count:,} {type_} of {names(entry.party for entry in entries)}")
        total = sum(entry.count for entry in self.censored)
        if not total:
            return "censored no planned request"
        return f"censored {plural(total, 'request')}: {'; '.join(parts)}"

    def what_each_did(self, clock: Clock) -> list[str]:
        """One line on the acts of each Byzantine validator; no lines if the fault had no effect."""
        if self.no_effect:
            return []
        refusers = self.refusers or ()
        # If the coalition refused to sign a removal, don't report any member as having done
        # nothing.
        shown = (deeds for deeds in self.deeds or () if deeds.counts or not refusers)
        lines = [_describe_byzantine_acts(deeds, clock) for deeds in shown]
        return lines + [f"{node}: refused to sign a removal" for node in refusers]

    def period(self, clock: Clock) -> tuple[str, str]:
        """The start and end, formatted for display."""
        until = "the end" if self.until_us is None else clock.at(self.until_us)
        return (clock.at(self.from_us), until) if self.began else ("never", "")


def _describe_byzantine_acts(deeds: Deeds, clock: Clock) -> str:
    """Describe a Byzantine validator's acts, as in ``v0: 3 withheld messages from 1.3 s``."""
    parts = [deeds.no_attack] if deeds.no_attack else []
    if deeds.first_us is not None:
        counts = (
            plural(count, "ignored request" if act == "ignored" else f"{act} message")
            for act, count in deeds.counts.items()
        )
        parts.append(f"{', '.join(counts)} from {clock.at(deeds.first_us)}")
    return f"{deeds.node}: {'; '.join(parts)}"
