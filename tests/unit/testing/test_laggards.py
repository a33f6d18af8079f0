"""``settle()`` and ``check()`` wait for a lagging node unless a fault really keeps it behind."""

import pytest

from chainsim.testing import NotReached, WrongUse, cluster
from consensus.pbft.replica import Replica
from tests.properties.pending import failure

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:`drop` can't lose")]


class NeverHelps(Replica):
    """Answers no STATUS, so a peer that has missed a block stays behind."""

    DECLARATION = Replica.DECLARATION

    def _route(self, message):
        if message.TYPE != "status":
            super()._route(message)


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
    assert failure(with_laggard(rule, protocol=NeverHelps)).startswith("liveness")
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
