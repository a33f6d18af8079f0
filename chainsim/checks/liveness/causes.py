"""Finds the cause of a stall (an overlong wait for progress), and the setting that bears on it.

Each rule of ``Causes`` looks for one cause in the state of the cluster, and returns None if it
doesn't apply. The first that applies wins; if none does, the cause is unknown. A fault is not
blamed merely because it was active. A wait is *overdue* if it exceeds the *progress bound*, the
time that a correct protocol may need. A fault *impairs* a node or link if it slows or disturbs it.
"""

from collections.abc import Iterable, Mapping
from textwrap import shorten
from typing import Final, NamedTuple

from chainsim.checks.context import NodeStatus
from chainsim.checks.liveness.bounds import MAX_LOSS_PPM, STEPS
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.support.text.names import names, node_display_name
from chainsim.support.text.quantities import long_duration, percent, seconds
from chainsim.trace.inability import Inability
from chainsim.trace.records import Queue
from consensus.declaring.leader_timeout import LeaderTimeout, leader_timeout
from consensus.declaring.lookup import declaration_of
from consensus.types import NodeId
from scenarios.faults import fault_class
from scenarios.faults.network import Mangle
from scenarios.support.rng import PPM
from scenarios.syntax.toml_writer import to_document, to_inline_toml

FAULTS_QUOTED: Final = 3
QUOTE_LENGTH: Final = 160
"""Maximum number of characters with which a sentence quotes a fault."""
ABSENCES: Final = {
    Inability.DOWN: "not running",
    Inability.CUT_OFF: Inability.CUT_OFF.words,
    Inability.SPLIT: Inability.CUT_OFF.words,
    Inability.FEW_LINKS: Inability.FEW_LINKS.words,
    Inability.MUTED: Inability.MUTED.words,
    Inability.DISPUTING: Inability.DISPUTING.words,
    "wrong-clock": "too far off the right time",
    "byzantine": "Byzantine",
}
"""Each reason why a validator can't help a quorum -> the words for it."""
LEADERS: Final = "consensus.leaders"
NO_OTHER_LEADER: Final = "no other validator could lead"
VIEW_CAP: Final = "consensus.max_view_timeout"
ROUND_CAP: Final = "consensus.qbft.max_round_timeout"
RESOURCES: Final[dict[Queue, tuple[str, str]]] = {
    "cpu": ("CPU", "[cpu]"),
    "requests": ("CPU", "[cpu]"),
    "link": ("uplink", "network.bandwidth"),
    "downlink": ("downlink", "network.downlink"),
    "disk": ("disk", "disk.fsync"),
}
"""The resource behind each queue, and its setting."""


class Wait(NamedTuple):
    """A period in which a client, a validator or (without ``node``) the network awaits progress."""

    node: NodeId
    number: int
    """The waiting client's request number; 0 if it is not sent yet, or for a validator."""
    since_us: int
    now_us: int
    is_overdue: bool = False
    """Whether the wait exceeds the progress bound of a live quorum."""
    statuses: Mapping[NodeId, NodeStatus] = {}
    attempts: int = 0
    """The number of views or terms that have begun without deciding a block."""
    restarts: int | None = None
    """How often the validator's state transfer has restarted; None if it is not in one."""

    @property
    def recent_us(self) -> int:
        """The start of the last three quarters of the wait."""
        return (3 * self.since_us + self.now_us) // 4


class Cause(NamedTuple):
    """The cause of a stall: its name, an explanation, and the related setting and faults.

    - ``validators-down``: Stopped validators, or those with wrong clocks, leave no quorum.
    - ``partition``: Validators that are cut off leave no quorum.
    - ``diverged``: Validators that miscalculated leave no quorum.
    - ``no-leader``: Every validator in ``consensus.leaders`` is stopped, cut off or unable to vote.
    - ``failed-leader``: The leader is stopped, cut off or unable to vote, and has not been
      replaced.
    - ``byzantine``: Byzantine validators lead, censor or leave no quorum.
    - ``client-cut-off``: A fault impairs the client, its links or its entry nodes.
    - ``slow-transfer``: The quorum needs a validator whose state transfer is still running.
    - ``transfer-restarts``: A lagging validator's state transfer has restarted.
    - ``grown-timer``: Earlier failures had doubled the time-out.
    - ``timeout-below-round-trip``: A round trip between validators outlasts the time-out.
    - ``slow-disk``: A round trip with two writes to disk outlasts the time-out.
    - ``overload``: A CPU, link or disk delays work.
    - ``block-limit``: Blocks are full, or a proposer has no time for even one transaction.
    - ``block-interval``: The block interval explains the wait.
    - ``fault``: Enough validators run, but faults impair every quorum, or all that may lead.
    - ``loss``: Links lose more messages than the progress bound allows for.
    - ``unknown``: The trace establishes no cause.
    """

    name: str
    clause: str
    setting: str = ""
    faults: tuple[int, ...] = ()

    @property
    def remark(self) -> str:
        """The cause as a clause to append to a note; empty if it is unknown."""
        return "" if self.name == UNKNOWN.name else f"; the trace shows that {self.clause}"


UNKNOWN: Final = Cause("unknown", "The trace establishes no cause")
# Two wordings for an overdue wait without a cause; the second is for ``OpaqueCauses``.
UNEXPLAINED: Final = Cause(
    "unknown",
    "The cause is unknown: no fault or delay explains it, so suspect the protocol or its settings",
)
NOT_A_FAULT: Final = Cause(
    "unknown", "A stable quorum had time to recover, so suspect the protocol or its settings"
)


class Causes:
    """The rules that find the cause of a long wait."""

    GROWTH_SETTING = ""
    """The setting that caps a doubling time-out, if the protocol has one."""

    def __init__(self, cluster: ClusterState) -> None:
        self._cluster: Final = cluster
        self._context: Final = cluster.context
        self._connectivity: Final = cluster.connectivity
        self._timings: Final = cluster.bounds.timings

    @property
    def _timeout(self) -> LeaderTimeout:
        return leader_timeout(self._context.protocol, self._timings.parameters)

    def find(self, wait: Wait) -> Cause:
        """The first cause that explains ``wait``; validators and clients have different rules."""
        if self._context.loses_all_messages:  # queues and timers then grow only as a consequence
            return self._no_quorum(wait) or Cause("loss", "links lost all messages", "network.loss")
        if censorship := self._censorship_cause(wait):
            return censorship
        if wait.node in self._context.honest:  # a validator waits, not a client
            rules = [self._transfer_restart_cause]
            delays = [self._overload_cause]
        else:
            rules = [self._no_quorum, self._no_leader, self._cut_off_cause, self._laggard_cause]
            rules += [self._grown_timer_cause, self._short_timeout_cause, self._build_limit_cause]
            delays = [self._leader, self._overload_cause, self._full_blocks_cause, self._impaired]
        # The progress bound allows for delays, so they can't explain a wait that exceeds it.
        if not wait.is_overdue:
            rules += [*delays, self._block_interval_cause]
        causes = (rule(wait) for rule in (*rules, self._heavy_loss_cause))
        return next(filter(None, causes), UNEXPLAINED if wait.is_overdue else UNKNOWN)

    def sentence(self, cause: Cause) -> str:
        """The cause as a sentence that names its setting and quotes its faults."""
        if cause.name == UNKNOWN.name:
            return f"{cause.clause}."
        places = filter(None, (cause.setting, *map(self._quote, cause.faults[:FAULTS_QUOTED])))
        return f"The trace shows that {cause.clause}; see {' and '.join(places) or 'faults'}."

    def _quote(self, index: int) -> str:
        if index >= len(self._context.faults):  # injected while the run was watched
            return f"the {self._cluster.faults[index].kind} fault"
        fault = self._context.faults[index]
        if isinstance(fault, Mangle) and fault.picks is not None:  # a test lists them as it goes
            return f"faults[{index}], which counts as hitting all messages that it may pick"
        table = to_inline_toml(to_document(fault, brief=True))
        return f"faults[{index}] = {shorten(table, QUOTE_LENGTH, placeholder=' ... }')}"

    def _faults(self, nodes: Iterable[NodeId], since_us: int) -> tuple[int, ...]:
        """The indexes of the faults of ``nodes`` active since ``since_us``, latest first."""
        affected, faults = set(nodes), reversed(self._cluster.faults.values())
        recent = (change for change in faults if change.active or change.at_us >= since_us)
        return tuple(
            change.index
            for change in recent
            if not change.nodes or affected.intersection(change.nodes)
        )

    def _impairment_indexes(self) -> tuple[int, ...]:
        """The indexes of the active faults other than outages, the latest first."""
        changes = reversed(self._cluster.faults.values())
        faults = ((change, fault_class(change.kind)) for change in changes)
        return tuple(
            change.index
            for change, kind in faults
            if change.active and not (kind.OUTAGE or kind.SUDDEN)
        )

    def _absent_validators(self) -> dict[NodeId, str]:
        """Map each validator that can't help a quorum to its key in ``ABSENCES``."""
        reach = self._connectivity.reach
        absent: dict[NodeId, str] = {}
        for node in reach.committee.ids:
            if reach.absent.get(node) in ABSENCES:  # a silent validator is called Byzantine
                absent[node] = reach.absent[node]
            elif node not in self._context.honest:
                absent[node] = "wrong-clock" if node in self._cluster.wrong_clocks else "byzantine"
        return absent

    def _censorship_cause(self, wait: Wait) -> Cause | None:
        """The cause of a wait if more than f validators, or all possible leaders, censor a
        request."""
        censors = self._cluster.censors_of(wait.node, wait.number)
        if not (censors and self._connectivity.reach.possible):
            return None
        committee, faults = self._connectivity.committee, tuple(dict.fromkeys(censors.values()))
        clause = f"{names(censors)} kept the request out"
        if len(censors) > committee.f:
            return Cause("byzantine", clause, "", faults)
        leaders = set(self._connectivity.reach.voters).intersection(committee.leaders)
        if committee.listed_leaders and leaders and leaders.issubset(censors):
            return Cause("byzantine", f"{clause}, and {NO_OTHER_LEADER}", LEADERS, faults)
        return None

    def _no_quorum(self, wait: Wait) -> Cause | None:
        if lost := self._connectivity.reach.lost_type:
            clause = f"no {lost} message could reach a quorum"
            return Cause("fault", clause, "", self._impairment_indexes())
        committee, absent = self._connectivity.committee, self._absent_validators()
        # A Byzantine validator may still vote, so blame it only if the other absences don't
        # suffice.
        unable = {node: why for node, why in absent.items() if why != "byzantine"}
        if committee.n - len(unable) < committee.quorum:
            absent = unable
        left = committee.n - len(absent)
        if left >= committee.quorum:
            return None
        who, reasons = _absences_clause(absent), set(absent.values())
        clause = (
            f"{who}, which left {left} of the {committee.quorum} validators that a quorum needs"
        )
        faults = self._faults(absent, wait.now_us) or self._faults(absent, 0)
        name = "partition" if self._connectivity.reach.unlinked else "validators-down"
        name = "diverged" if reasons & {Inability.MUTED, Inability.DISPUTING} else name
        name = "byzantine" if "byzantine" in reasons else name
        if committee.fault_bound.quorum and left >= committee.safe_quorum:
            clause += f", although {committee.safe_quorum} would be safe"
            return Cause(name, clause, "consensus.quorum")  # a safe quorum tolerates these faults
        return Cause(name, clause, "" if faults else "validators", faults)

    def _no_leader(self, wait: Wait) -> Cause | None:
        """The cause of a wait if a quorum is left, but none of the validators that may lead."""
        leaders, absent = self._connectivity.committee.leaders, self._absent_validators()
        if not all(leader in absent for leader in leaders):
            return None
        absent = {leader: absent[leader] for leader in leaders}
        name = "byzantine" if "byzantine" in absent.values() else "no-leader"
        faults = self._faults(absent, wait.now_us) or self._faults(absent, 0)
        return Cause(name, f"{_absences_clause(absent)}, and {NO_OTHER_LEADER}", LEADERS, faults)

    def _cut_off_cause(self, wait: Wait) -> Cause | None:
        """The cause of a wait if the client has no working connection to a quorum."""
        connectivity, quorums = self._connectivity, self._connectivity.quorums()
        is_served = any(
            connectivity.connected_since(wait.node, quorum) is not None for quorum in quorums
        )
        if not wait.node or is_served or (not quorums and connectivity.is_reachable(wait.node)):
            return None
        clause = f"a fault impaired {node_display_name(wait.node)} or its links to the validators"
        entry_nodes = self._cluster.requests.entry_nodes.get(wait.node, ())
        if entry_nodes:
            clause = (
                f"a fault impaired {node_display_name(wait.node)}, its links or its "
                f"entry {'nodes' if len(entry_nodes) > 1 else 'node'} {names(entry_nodes)}"
            )
        faults = self._faults([wait.node, *entry_nodes], 0) or self._impairment_indexes()
        return Cause("client-cut-off", clause, "", faults)

    def _laggard_cause(self, wait: Wait) -> Cause | None:
        """The cause of a wait if the quorum needs validators that are still catching up."""
        committee, absent = self._connectivity.committee, self._absent_validators()
        present = [node for node in committee.ids if node not in absent]
        fetching = [
            node for node in present if node in wait.statuses and wait.statuses[node].fetching
        ]
        if not fetching or len(present) - len(fetching) >= committee.quorum:
            return None
        clause = (
            f"the quorum needed {names(fetching)}, which {was(fetching)} still fetching a state"
        )
        limit = self._overload_cause(wait)
        if limit is None:
            return Cause("slow-transfer", clause, "consensus.limits.pieces_per_source")
        return limit._replace(name="slow-transfer", clause=f"{clause}, as {limit.clause}")

    def _grown_timer_cause(self, wait: Wait) -> Cause | None:
        """Blame a long wait on a time-out that failed views had doubled, if that explains it."""
        grown_us = self._grown_us(wait)
        # The time-out must have grown, and must account for over a third of the wait.
        configured_us = self._timings.since(wait.since_us).timeout_us
        if grown_us <= max(configured_us, (wait.now_us - wait.since_us) // 3):
            return None
        if overload := self._overload_cause(wait):  # the views failed for this reason
            return overload._replace(clause=f"{overload.clause}, so that time-outs expired")
        clause = self._context.protocol.say("the time-out had doubled with each failed view")
        clause += f", up to {long_duration(grown_us)}"
        setting = self.GROWTH_SETTING or self._timeout.setting
        return Cause("grown-timer", f"{clause}, and validators waited for it to expire", setting)

    def _grown_us(self, wait: Wait) -> int:
        """The validators' longest actual time-out, capped at what the protocol's rules allow."""
        actual_us = max((status.request_timeout_us for status in wait.statuses.values()), default=0)
        return min(self._max_timeout_us(wait), actual_us)

    def _max_timeout_us(self, wait: Wait) -> int:
        """The longest time-out that the protocol's rules allow after the views that have failed."""
        return self._cluster.timeout_us(self._connectivity.best_effort(), wait.since_us)

    def _short_timeout_cause(self, wait: Wait) -> Cause | None:
        """The cause of a wait if links or disks are too slow for the leader's time-out."""
        cluster, timeout = self._cluster, self._timeout
        # After repeated attempts, a doubling time-out is too short only if its cap is.
        if cap_us := self._context.conduct.max_timeout_us:
            is_shared = cap_us == self._context.parameters.max_view_timeout_us
            setting = VIEW_CAP if is_shared else ROUND_CAP
            timeout = LeaderTimeout(cap_us, setting) if wait.attempts > 1 else timeout
        members = self._connectivity.committee.ids
        writes_us = sorted(cluster.bounds.queue_us(node, "disk", wait.since_us) for node in members)
        write_us = writes_us[self._connectivity.committee.quorum - 1]
        trip_us = max(self._context.round_trip_us, 2 * cluster.bounds.fault_latency_us)
        slow = timeout.outlasted_by(trip_us, write_us)
        needed = 1 if self._absent_validators() else 0  # the attempt that replaces a failed leader
        if not slow or wait.attempts <= needed:
            return None
        step = f"a round trip between validators took up to {seconds(trip_us)}"
        if slow == "disk":
            step = f"the disks took up to {seconds(write_us)} for a write (disk.fsync)"
        clause = f"{step}, which is too slow for the time-out of {seconds(timeout.length_us)}"
        name = "slow-disk" if slow == "disk" else "timeout-below-round-trip"
        return Cause(name, clause, timeout.setting, self._faults(members, wait.now_us))

    def _leader(self, wait: Wait) -> Cause | None:
        """The cause of a wait if the validators still follow a leader that has failed."""
        absent = self._absent_validators()
        leaders = (status.leader for node, status in wait.statuses.items() if node not in absent)
        if not (leader := next((node for node in leaders if node in absent), "")):
            return None
        how = ABSENCES[absent[leader]]
        clause = f"the leader {leader} was {how}, and the others had not replaced it"
        name = "byzantine" if absent[leader] == "byzantine" else "failed-leader"
        return Cause(name, clause, self._timeout.setting, self._faults([leader], wait.now_us))

    def _overload_cause(self, wait: Wait) -> Cause | None:
        """The cause of a wait if the longest delay in any CPU, link or disk queue explains it."""
        nodes = {wait.node, *self._connectivity.committee.ids}
        queue_us = self._cluster.bounds.queue_us
        delay_us, node, queue = max(
            (queue_us(owner, queue, wait.since_us), owner, queue)
            for owner in nodes
            for queue in RESOURCES
        )
        if delay_us <= min(self._timeout.length_us, (wait.now_us - wait.since_us) // STEPS):
            return None
        resource, setting = RESOURCES[queue]
        setting = self._context.own_settings.get((node, setting), setting)
        clause = f"the {resource} of {node_display_name(node)} was too slow for the load"
        clause += f", and delayed work by up to {seconds(delay_us)}"
        faults = self._faults([node], wait.now_us)
        return Cause("overload", clause, setting, faults)

    def _still_fills_blocks(self, wait: Wait) -> bool:
        """Whether requests were decided in the second half of a wait. The contents of earlier
        blocks don't explain why a chain has stopped."""
        return 2 * self._cluster.filled_us > wait.since_us + wait.now_us

    def _build_limit_cause(self, wait: Wait) -> Cause | None:
        """The cause of a wait if a proposer has no time to put even one transaction in a block."""
        conduct = self._context.protocol.conduct(self._timings.parameters)
        if conduct.block_txs(1, self._context.cpu_us):
            return None
        clause = "one transaction takes longer than a proposer may spend on a block"
        return Cause("block-limit", clause, "consensus.qbft.max_build_percent")

    def _full_blocks_cause(self, wait: Wait) -> Cause | None:
        last = self._cluster.last_batch
        limit = self._context.block_limit(last, self._cluster.top) if last else ""
        if limit and self._still_fills_blocks(wait):
            clause = "blocks were full, because requests arrived faster than they were decided"
            return Cause("block-limit", clause, f"consensus.{limit}")
        return None

    def _impaired(self, wait: Wait) -> Cause | None:
        """The cause of a wait if enough validators run, but no quorum of them works normally."""
        faults = self._impairment_indexes()
        if not faults or self._connectivity.quorums():
            return None
        if weak := self._connectivity.reach.poorly_linked:
            absent = {**self._absent_validators(), **weak}
            clause = f"{_absences_clause(absent)}, so that blocks could be decided only by chance"
            return Cause("fault", clause, "", self._faults(absent, wait.now_us))
        committee, unimpaired = self._connectivity.committee, self._connectivity.reach.clear_group
        if len(unimpaired) >= committee.quorum and unimpaired.isdisjoint(committee.leaders):
            return Cause("fault", "faults impaired every validator that may lead", LEADERS, faults)
        return Cause("fault", "faults impaired every quorum", "", faults)

    def _heavy_loss_cause(self, wait: Wait) -> Cause | None:
        """The cause of a wait if links lose more messages than the progress bound allows for."""
        if not self._cluster.bounds.understates_loss(wait.since_us):
            return None
        clause = f"links lost over {percent(MAX_LOSS_PPM, PPM)} of all messages"
        return Cause("loss", clause, "network.loss", self._impairment_indexes())

    def _transfer_restart_cause(self, wait: Wait) -> Cause | None:
        """The cause of a validator's wait if its state transfer has had to start again."""
        if not wait.restarts:
            return None
        clause = f"the chain moved on faster than {wait.node} could fetch a state"
        if not self._cluster.is_growing(wait.since_us, wait.now_us):
            clause = f"{wait.node} had to ask for a state again and again"
        if limit := self._overload_cause(wait):
            return limit._replace(name="transfer-restarts", clause=f"{clause}, as {limit.clause}")
        return Cause("transfer-restarts", clause, "consensus.limits.backlog_kept")

    def _block_interval_cause(self, wait: Wait) -> Cause | None:
        """The cause of a wait if the block interval alone is at least half of it."""
        waited_us = wait.now_us - wait.since_us
        interval_us = self._timings.since(wait.since_us).interval_us
        if 2 * interval_us >= waited_us:
            clause = f"blocks were at least {seconds(interval_us)} apart"
            return Cause("block-interval", clause, "consensus.block_interval")
        return None


def _absences_clause(absent: Mapping[NodeId, str]) -> str:
    """A clause on the validators that are absent, grouped by their keys in ``ABSENCES``."""
    groups = {why: [node for node in absent if absent[node] == why] for why in absent.values()}
    return " and ".join(f"{names(ids)} {was(ids)} {ABSENCES[why]}" for why, ids in groups.items())


def was(nodes: Iterable[NodeId]) -> str:
    """The verb "was" or "were", to match the number of ``nodes``."""
    return "was" if len(list(nodes)) == 1 else "were"


class OpaqueCauses(Causes):
    """The causes under an opaque protocol, whose messages the checks can't read. Only causes that
    would stop every protocol are named.

    The built-in Raft is an exception, because it is known to take its time-outs from the settings.
    A time-out that is too short is named for it, and so is any cause of a wait that is not overdue.
    """

    def find(self, wait: Wait) -> Cause:
        is_raft = self._context.protocol is declaration_of("raft")
        if self._context.loses_all_messages or (is_raft and not wait.is_overdue):
            return super().find(wait)
        unknown = self._heavy_loss_cause(wait) or (NOT_A_FAULT if wait.is_overdue else UNKNOWN)
        if wait.node in self._context.honest:
            return unknown
        cause = self._no_quorum(wait) or self._no_leader(wait)
        if wait.node and not self._connectivity.is_reachable(wait.node):
            cause = cause or self._cut_off_cause(wait)
        return cause or (self._short_timeout_cause(wait) if is_raft else None) or unknown

    def sentence(self, cause: Cause) -> str:
        if cause is UNKNOWN:
            return "No cause is named, because chainsim can't see inside this protocol."
        return super().sentence(cause)


class PbftCauses(Causes):
    """The causes under PBFT, whose time-outs can be capped."""

    GROWTH_SETTING = VIEW_CAP


class RoundCauses(Causes):
    """The causes under a protocol whose time-out follows from the number of the round."""

    def _grown_us(self, wait: Wait) -> int:
        return self._max_timeout_us(wait)


class QbftCauses(RoundCauses):
    """The causes under QBFT, whose options can cap the time-out."""

    GROWTH_SETTING = ROUND_CAP
