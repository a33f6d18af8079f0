"""The kit says what a fault really does, and what its checks could not see."""

import pytest

from chainsim import ScenarioWarning
from chainsim.testing import CheckFailed, NotReached, WrongUse, cluster
from consensus.effects import SetTimer
from consensus.errors import ConfigurationError
from consensus.events import Boot, TimerFired
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.core import Core
from consensus.qbft.replica import Replica as Qbft
from scenarios.faults.network import Mangle

pytestmark = pytest.mark.slow

RESENDING = [("raft", "datagram"), ("raft", "tcp"), ("pbft", "ordered"), ("qbft", "tcp")]


def on_links(protocol, transport):
    return cluster(protocol=protocol, settings={"network.transport": transport})


@pytest.mark.parametrize(("protocol", "transport"), RESENDING)
def test_links_that_resend_refuse_a_fault_for_single_messages(protocol, transport):
    c = on_links(protocol, transport)
    remedy = "isolate the receiver" if protocol == "raft" else 'transport = "datagram"'
    with pytest.raises(WrongUse, match=f"`drop` can't lose.*{remedy}"):
        c.drop("request", nth=1)
    with pytest.raises(WrongUse, match="`corrupt` delivers no damaged message"):
        c.mangle("request", corrupt="number")
    with pytest.raises(WrongUse, match="`corrupt` delivers no damaged message"):
        c.schedule("link to=r1 corrupt=10%")
    assert c.scenario.faults == ()


@pytest.mark.parametrize(("protocol", "transport"), RESENDING)
def test_a_lasting_drop_blocks_a_link_that_resends_and_gets_advice(protocol, transport):
    c = on_links(protocol, transport)
    with pytest.warns(ScenarioWarning, match="`drop` can't lose") as warned:
        c.drop("request")
    assert warned[0].filename == __file__
    c.submit("a")
    c.run_for("1s")
    assert c.final == ()


@pytest.mark.parametrize(("protocol", "transport"), RESENDING)
def test_a_long_isolation_loses_messages_as_the_advice_says(protocol, transport):
    c = on_links(protocol, transport)
    c.run_for("1s")
    with c.isolate("r2"):
        c.submit("a")
        c.run_for("5100ms")
    c.run_for("1s")
    assert c.dropped["reset"]


def test_faults_that_do_what_they_say_give_no_advice():
    datagrams, tcp = on_links("pbft", "datagram"), on_links("pbft", "tcp")
    datagrams.drop("commit", nth=1, optional=True)  # this suite makes a warning an error
    tcp.hold("commit", optional=True)
    tcp.fault("link", to="r1", loss=0.01)
    assert (len(datagrams.scenario.faults), len(tcp.scenario.faults)) == (1, 2)


def test_a_scenario_file_gets_the_advice_on_drop(tmp_path):
    path = tmp_path / "lossy.toml"
    path.write_text(
        'schema = 6\nname = "lossy"\nextends = "quick"\nconsensus.protocol = "raft"\n'
        'faults = [{ kind = "mangle", at = "1s", for = "1s", drop = true }]\n'
    )
    with pytest.warns(ScenarioWarning, match=r"faults\[0\]: `drop` can't lose"):
        assert isinstance(cluster(scenario=path).scenario.faults[0], Mangle)


@pytest.mark.parametrize("name", ["drop", "hold"])
def test_messages_call_a_short_form_of_mangle_by_its_name(name):
    c = cluster()
    with pytest.raises(WrongUse, match=rf"^{name}\.to: unknown validator"):
        getattr(c, name)("commit", to="r9")
    getattr(c, name)("commit")
    c.submit("a")
    with pytest.raises(NotReached, match=f"The {name} fault is still active"):
        c.run_until("final", within="200ms")


def test_a_wait_that_times_out_names_the_validators_that_may_lead():
    c = cluster(settings={"consensus.leaders": ["r1", "r2"]})
    with pytest.raises(NotReached, match=r"Only r1, r2 may lead \(consensus.leaders\)"):
        c.run_until(lambda c: c.leader == "r3", within="100ms")


class AlwaysLeadingCore(Core):
    def proposer_in(self, _view):
        return self.id


class OutOfTurn(Qbft):
    DECLARATION = Qbft.DECLARATION

    def __init__(self, environment):
        super().__init__(environment)
        if environment.id == "r3":
            self.core.__class__ = AlwaysLeadingCore


def test_a_proposal_out_of_turn_is_one_that_the_leader_had_not_sent():
    c = cluster(protocol=OutOfTurn)
    c.submit("a")
    c.run_for("300ms")
    with pytest.raises(CheckFailed, match=r"r3.*round 0 that the leader, r0, had not sent"):
        c.check("safety")


class Flushing(Pbft):
    DECLARATION = Pbft.DECLARATION
    answers = "flush"
    flushes = 0

    def handle(self, event):
        if isinstance(event, TimerFired) and event.key == self.answers:
            self.flushes += 1
            return []
        effects = super().handle(event)
        return [*effects, SetTimer("flush", 1000)] if isinstance(event, Boot) else effects


class ForgetsItsTimer(Flushing):
    answers = None


def test_a_string_works_as_the_key_of_a_timer():
    c = cluster(protocol=Flushing, messages=True)
    c.submit("a")
    c.settle()
    c.check()
    assert c.replica("r0").flushes == 1


def test_a_timer_that_a_variant_passes_on_is_refused_with_the_remedy():
    with pytest.raises(ConfigurationError, match=r"no timer 'flush'.*don't pass it to super"):
        cluster(protocol=ForgetsItsTimer).run_for("10ms")
