"""``Availability`` agrees with a model that rereads the trace and tries every set of validators."""

from itertools import combinations, permutations, product

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from chainsim.trace.availability import Availability
from chainsim.trace.quorums import Pattern
from chainsim.trace.records import Executed, FaultChanged, Hindered, NodeChanged, Reached
from consensus.declaring.lookup import declaration_of
from consensus.types import Committee, Member
from nodes.chain_spec import Clients
from scenarios.faults.byzantine import ByzantineFault
from tests.cases import sized
from tests.simulation.figures.service_runs import run

pytestmark = pytest.mark.slow

CLIENTS = ("a", "b", "c")
SILENT = ByzantineFault(node="v0", behaviour="silent")
PROTOCOLS = {  # fault model, gossip, rounds
    "pbft": ("byzantine", False, False),
    "qbft": ("byzantine", True, True),
    "raft": ("crash", False, False),
}


def names(count):
    return [f"v{number}" for number in range(count)]


def cutting(links):
    return Hindered(0, "", (), tuple(links), 0, 0, cut=tuple(links))


def reached(node, event):
    return Reached(0, node, event, 1, 1, b"")


def between(some, others):
    return [link for a, b in product(some, others) if a != b for link in ((a, b), (b, a))]


class Model:
    """The definitions, applied to a whole trace."""

    def __init__(self, committee, protocol, replies, trace):
        self.committee, self.trace = committee, trace
        self.tolerance, self.gossip, self.rounds = PROTOCOLS[protocol]
        self.cut = set([it for it in trace if isinstance(it, Hindered)][-1].cut)
        self.alive = [it for it in committee.ids if self._runs(it) and not self._is_mute(it)]
        self.arrives = self._arrivals(self.gossip)
        sizes = range(committee.quorum, len(self.alive) + 1)
        groups = (group for size in sizes for group in combinations(self.alive, size))
        self.working = {node for group in groups if self._decides(group) for node in group}
        if not self.working and self.tolerance == "byzantine":
            leaders = list(filter(self._gets_a_block_decided, self.alive))
            self.working = {node for leader in leaders for node in self._informed(leader)}
        self.down = {it for it in CLIENTS if not self._runs(it)}
        needed = replies.replies_needed(committee)
        self.cut_off = {it for it in CLIENTS if self.working and not self._is_served(it, needed)}
        self.offline = self.down | {
            it for it in CLIENTS if self.cut.issuperset(product([it], self.working))
        }
        leaving = set(filter(self._is_between_views, self.working))
        serves_on = len(self.working - leaving) >= committee.quorum or len(leaving) <= committee.f
        self.quorum_works = bool(self.working) and serves_on

    def _runs(self, node):
        states = [it.state for it in self.trace if isinstance(it, NodeChanged) and it.node == node]
        return states[-1] in ("up", "resumed")

    def _is_mute(self, node):
        faults = [it.active for it in self.trace if getattr(it, "nodes", ()) == (node,)]
        return reached(node, "halted") in self.trace or faults[-1:] == [True]

    def _is_between_views(self, node):
        for record in reversed(self.trace):
            if record == reached(node, "view-change-started"):
                return True
            ends_round = self.rounds and isinstance(record, Executed) and record.node == node
            ends = reached(node, "new-view-entered"), NodeChanged(0, node, "down")
            if ends_round or record in ends:
                break
        return False

    def _arrivals(self, relayed):
        links = set(product(self.alive, repeat=2)) - self.cut
        for relay, a, b in product(self.alive if relayed else (), repeat=3):
            if (a, relay) in links and (relay, b) in links:
                links.add((a, b))
        return links

    def _decides(self, group):
        if self.tolerance == "crash":
            return any(self.arrives.issuperset(between([leader], group)) for leader in group)
        heard = (sum((other, one) in self.arrives for other in group) for one in group)
        hearers = (sum((one, other) in self.arrives for other in group) for one in group)
        return min(*heard, *hearers) >= self.committee.quorum

    def _informed(self, leader):
        can_change_view = sum(to == leader for _, to in self.arrives) >= self.committee.quorum
        arrives = self._arrivals(relayed=self.rounds or can_change_view)
        return [to for sender, to in arrives if sender == leader]

    def _gets_a_block_decided(self, leader):
        informed, quorum = self._informed(leader), self.committee.quorum
        audiences = [sum((one, to) in self.arrives for to in self.alive) for one in self.alive]
        if not self.rounds and max(audiences) < quorum:
            return False  # PBFT relays only batches that were prepared before

        def hears_quorum(node, senders, arrives):
            quorums = combinations(senders, quorum)
            return any(arrives.issuperset(product(group, [node])) for group in quorums)

        prepares = self.arrives.union(() if self.rounds else product([leader], informed))
        prepared = [node for node in informed if hears_quorum(node, informed, prepares)]
        return any(hears_quorum(node, prepared, self.arrives) for node in informed)

    def _is_served(self, client, needed):
        can_ask = any((client, it) not in self.cut for it in self.working)
        return can_ask and sum((it, client) not in self.cut for it in self.working) >= needed


@st.composite
def traces(draw):
    """A number of validators, and changes of their processes, views and links."""
    count = draw(st.integers(4, 7))
    validators = names(count)
    nodes = [*validators, *CLIENTS]
    validator, node = st.sampled_from(validators), st.sampled_from(nodes)
    side = st.sets(node, max_size=4).map(sorted)
    partition = side.map(lambda it: between(it, [other for other in nodes if other not in it]))
    single_links = st.lists(st.sampled_from(list(permutations(nodes, 2))), max_size=16)
    events = ["view-change-started"] * 6 + ["new-view-entered"] * 2 + ["halted"]
    record = st.one_of(
        st.builds(NodeChanged, st.just(0), node, st.sampled_from(["up", "down", "paused"])),
        st.builds(reached, validator, st.sampled_from(events)),
        st.builds(reached, validator, st.just("view-change-started")),
        validator.map(lambda it: Executed(0, it, 1, b"", b"", b"", b"", 0, replayed=False)),
        st.tuples(st.integers(0, count - 1), st.booleans()).map(
            lambda it: FaultChanged(0, "", it[0], "byzantine", it[1], (validators[it[0]],))
        ),
        partition.map(cutting),
        single_links.map(cutting),
    )
    return count, draw(st.lists(record, min_size=6, max_size=16))


def leaving(*nodes):
    return [reached(node, "view-change-started") for node in nodes]


@given(traces(), st.sampled_from(list(PROTOCOLS)), st.sampled_from(["f+1", "quorum"]))
@example((6, leaving("v4", "v5", "v3")), "pbft", "f+1")
@example((7, [cutting(between(["v5", "v6"], names(5))), *leaving("v4", "v5", "v6")]), "qbft", "f+1")
@settings(max_examples=sized(30, 5_000), deadline=None)
def test_availability_agrees_with_the_brute_force_model_after_each_record(case, protocol, replies):
    count, records = case
    tolerance, gossip, rounds = PROTOCOLS[protocol]
    committee = Committee(0, (Member(it, b"") for it in names(count)), tolerance)
    clients = Clients(replies=replies)
    pattern = Pattern(protocol, declaration_of(protocol).needed, gossip)
    availability = Availability(
        committee, committee.ids, CLIENTS, clients, lambda _: SILENT, pattern=pattern, rounds=rounds
    )
    trace = [cutting(()), *(NodeChanged(0, it, "up") for it in (*committee.ids, *CLIENTS))]
    for record in trace:
        availability.follow(record)
    for record in records:
        trace.append(record)
        availability.follow(record)
        model = Model(committee, protocol, clients, trace)
        assert availability.voting.out.keys() == set(committee.ids) - set(model.alive)
        assert availability.voting.working == model.working
        assert availability.voting.quorum_works == model.quorum_works
        voters = set(committee.ids).difference(availability.voting.excluded())
        assert voters == model.working if model.working else len(voters) < committee.quorum
        for name in ("down", "cut_off", "offline"):
            assert getattr(availability, name) == getattr(model, name), name
        assert availability.blocked == model.cut_off
        assert availability.impaired() == model.cut_off | model.down


def test_two_of_six_validators_that_are_cut_off_cause_the_same_downtime_as_their_crash():
    def uptime_ppm(fault):
        fault = f'{{ {fault}, at = "1s", for = "25s" }}'
        summary = run(fault, 'consensus.protocol = "qbft"', rate="6/m", duration="30s", n=6)
        return summary.figures["uptime_ppm"]

    cut_off = uptime_ppm('kind = "partition", groups = [["v0", "v1", "v2", "v3"], ["v4", "v5"]]')
    assert cut_off == uptime_ppm('kind = "crash", nodes = ["v4", "v5"]')
