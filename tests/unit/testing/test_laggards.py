"""``settle()`` and ``check()`` wait for a lagging node unless a fault really keeps it behind."""

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from chainsim.testing import NotReached, WrongUse, cluster
from consensus.pbft.replica import Replica
from consensus.raft.replica import Replica as Raft
from tests.properties.pending import failure

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:`drop` can't lose")]


class NeverHelps(Replica):
    """Answers no STATUS, so a peer that has missed a block stays behind."""

    DECLARATION = Replica.DECLARATION

    def _route(self, message):
        if message.TYPE != "status":
            super()._route(message)


class IgnoresR2(Raft):
    """Never learns what r2 has stored, and so never sends it more."""

    DECLARATION = Raft.DECLARATION

    def counts_vote(self, vote):
        return (vote.type, vote.sender) != ("append-reply", "r2")


class OwnRaft(Raft):
    """Stands for an opaque protocol of which the checks know nothing."""

    DECLARATION = replace(Raft.DECLARATION, family="")


class OwnIgnoresR2(IgnoresR2):
    DECLARATION = OwnRaft.DECLARATION


class WaitsForNewBlock(OwnRaft):
    """Helps r2 only once there is a third block."""

    DECLARATION = OwnRaft.DECLARATION

    def counts_vote(self, vote):
        return self.executed >= 3 or (vote.type, vote.sender) != ("append-reply", "r2")


def is_live_in_replay(c):
    return next(check.ok for check in build(c.scenario).run().checks if check.name == "liveness")


def with_laggard(rule, **options):
    c = cluster(**options)
    with c.isolate("r3"):
        c.submit("a")
        c.run_until("final")
        c.run_for("100ms")
        c.fault(f"mangle {rule}", optional=True)
    return c


HARMLESS_RULES = [
    "type=reply view=0 from=r1 drop=true",
    "sequence=7 hold=true",
    "from=r1 to=r3 drop=true",  # two other validators can help
    "type=status view=0 to=r3 drop=true",  # only its own STATUS asks for help
    "type=status to=r3 drop=true",
    "type=state to=r3 drop=true",
]


@pytest.mark.parametrize("rule", HARMLESS_RULES)
def test_a_rule_that_withheld_nothing_needed_excuses_no_laggard(rule):
    faulty = with_laggard(rule, protocol=NeverHelps)
    assert failure(faulty).startswith("liveness")
    assert not is_live_in_replay(faulty)
    correct = with_laggard(rule)
    assert (failure(correct), correct.heights["r3"]) == ("", 1)


@pytest.mark.parametrize(
    ("protocol", "n", "rule"),
    [
        ("pbft", 4, "type=status view=0 from=r3 drop=true"),
        ("pbft", 7, "sequence=1 to=r3 hold=true"),
        ("qbft", 4, "view=0 to=r3 drop=true"),
        ("raft", 5, "type=append-entries to=r3 hold=true"),
    ],
)
def test_neither_settle_nor_check_waits_for_a_laggard_that_a_rule_denies_help(protocol, n, rule):
    c = with_laggard(rule, protocol=protocol, n=n)
    c.settle()
    assert (failure(c), c.heights["r3"]) == ("", 0)
    c.run_for("30s")
    assert is_live_in_replay(c)


@pytest.mark.parametrize(
    ("protocol", "has_restart", "requests", "is_live"),
    [
        (IgnoresR2, False, 1, False),
        (IgnoresR2, True, 1, False),
        (OwnIgnoresR2, False, 1, False),
        (OwnIgnoresR2, True, 2, False),
        (WaitsForNewBlock, True, 2, True),
        (OwnRaft, True, 1, True),
    ],
)
def test_a_laggard_of_an_idle_opaque_protocol_is_judged(protocol, has_restart, requests, is_live):
    c = cluster(3, protocol=protocol)
    c.submit("a")
    c.run_until("final")
    if has_restart:
        c.restart("r2", downtime="10ms")
    assert failure(c).partition(":")[0] == ("" if is_live else "liveness")
    assert (len(c.final), c.heights["r2"] > 0) == (requests, is_live)
    assert is_live_in_replay(c) == is_live


@pytest.mark.parametrize(
    ("protocol", "n", "fault"),
    [
        ("pbft", 4, "isolate node=r3"),
        ("pbft", 4, "isolate node=r0"),
        ("pbft", 4, "link to=r3 loss=100%"),
        ("pbft", 4, "mangle to=r3 hold=true"),
        ("qbft", 7, "partition r5,r6 r0,r1,r2,r3,r4"),
        ("raft", 5, "partition r3,r4 r0,r1,r2"),
    ],
)
def test_settle_does_not_wait_for_a_validator_that_is_cut_off(protocol, n, fault):
    c = cluster(n, protocol=protocol)
    c.fault(fault)
    c.submit("a")
    c.settle("10s")
    assert (c.final, min(c.heights.values()), failure(c)) == (("a",), 0, "")


def test_settle_waits_for_a_validator_that_cannot_send_but_still_follows():
    c = cluster()
    c.fault("link from=r3 loss=100%")
    c.delay("commit", to="r3", by="200ms")
    c.submit("a")
    c.settle()
    assert c.history("r3") == ("a",)


def test_settle_still_fails_for_a_connected_laggard_beside_one_that_is_cut_off():
    c = with_laggard("sequence=7 drop=true", n=7, protocol=NeverHelps)
    c.isolate("r6")
    with pytest.raises(NotReached):
        c.settle("5s")


@pytest.mark.parametrize("is_sent_first", [False, True])
def test_the_client_of_a_validator_can_be_faulted(is_sent_first):
    c = cluster(5)
    if not is_sent_first:
        c.isolate("r4.desk", for_="1s")
    sent = c.party("r4").send.expel("r1")
    if is_sent_first:
        c.crash("r4.desk", for_="1s")
    c.check()
    assert (sent.result.code, c.now_us > 1_000_000, c.reproduces()) == ("OK", True, True)


@pytest.mark.parametrize(
    "fault", ["diverge", "double-spend rate=5/s", "byzantine behaviour=silent"]
)
def test_a_fault_that_does_not_fit_the_client_of_a_validator_is_refused(fault):
    with pytest.raises(WrongUse, match="r3"):
        cluster().fault(f"{fault} node=r3.desk")
