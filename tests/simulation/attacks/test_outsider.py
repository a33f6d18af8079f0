"""An outsider changes nothing, and validators count forgeries, and nothing else, as rejected."""

from unittest.mock import patch

import msgspec
import pytest
from msgspec.structs import replace

from chainsim import open_run
from chainsim.processes.local.feasibility import Impossible, possible
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.simulation.patching import swapped
from chainsim.testing import WrongUse, cluster
from consensus.common.ballot import Ballot
from consensus.common.membership import Membership
from consensus.outcomes import Reason
from nodes.touched import ATTACKS
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text
from tests.cases import sized
from tests.stored.runs import DIVERGED, RUNS
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

both = pytest.mark.parametrize("protocol", ["pbft", "qbft"])
BARE = 'kind = "outsider", at = "1s"'


def scenario(protocol, *faults, more="", validators=4, start=1):
    return load_text(f"""
schema = 6
name = "outsider"
calendar.day = "20s"
duration = "{start + 30}s"
validators = {validators}
consensus = {{ protocol = "{protocol}", signatures = "fast", checkpoint_interval = 2, window = 4 }}
workload = [
  {{ kind="transfers", arrivals="even", rate="4/s", start="{start}s", stop="{start + 3}s" }},
]
faults = [{", ".join(f"{{ {fault} }}" for fault in faults)}]
{more}""")


def intruder(protocol):
    shipped = load("intruder")
    consensus = replace(shipped.consensus, protocol=protocol, signatures="fast")
    return replace(shipped, consensus=consensus)


def balances(result):
    return {id_: ledger.balances for id_, ledger in result.end.ledgers.items()}


@pytest.mark.parametrize("protocol", sized(["qbft"], ["pbft", "qbft"]))
def test_outsider_changes_no_balance_and_gets_no_member_blamed(protocol):
    attacked = intruder(protocol)
    crashes = tuple(fault for fault in attacked.faults if fault.kind == "crash")
    result, calm = build(attacked).run(), build(replace(attacked, faults=crashes)).run()
    assert result.ok
    assert balances(result) == balances(calm)
    assert result.metrics["view_changes"] == calm.metrics["view_changes"]
    assert calm.rejected == {}
    summary = summarise(attacked, result, 0)
    assert not summary.culprits
    assert not summary.byzantine
    sent, forged = result.faults[0].touched[ATTACKS], summary.rejected["bad-signature"]
    row = (
        f"forgeries the validators rejected {sent} messages from a non-member and {forged} "
        "messages with a forged signature, counted at each receiver |"
    )
    assert row in told(summary, attacked)


@both
def test_mutant_without_the_check_of_membership_is_caught_only_with_an_outsider(protocol):
    take = Ballot.take

    def admit(membership, message):
        committee = membership.core.committee
        with patch.dict(committee.positions, {message.sender: committee.n}):
            membership.core.route(message)

    def take_any(ballot, vote, core):
        if vote.sender in core.committee.ids:
            return take(ballot, vote, core)
        ballot.votes[core.committee.n] = vote
        return Reason.ACCEPTED

    no_quorum = 'kind = "crash", nodes = ["v2", "v3"], at = "1s"'
    attacked = replace(scenario(protocol, BARE, no_quorum), duration=3_000_000)
    with swapped(
        (Membership, "other_epoch", admit),
        (Ballot, "take", take_any),
    ):
        calm = build(replace(attacked, faults=attacked.faults[1:2])).run()
        result = build(attacked).run()
    assert all(check.ok for check in calm.checks if check.kind == "safety")
    assert not all(check.ok for check in result.checks if check.kind == "safety")


@both
def test_outsider_added_to_a_running_cluster_is_counted_and_reproduces(protocol):
    c = cluster(protocol=protocol)
    c.submit("a")
    c.run_for("90s")
    outsider = c.fault("outsider")
    c.run_for("600ms")
    outsider.heal()
    c.restart(c.nodes[1])
    c.run_for("90s")
    assert c.rejected == {"not-a-member": 3 * 4 * 3}  # attempts, receivers, messages
    c.fault("outsider", impersonates=c.nodes[2])
    c.submit("b")
    c.settle()
    assert c.rejected["bad-signature"]
    assert c.reproduces()


def test_fast_paths_change_neither_the_counts_nor_the_digest():
    stops = 'kind = "pause", node = "v5", at = "1s"', 'kind = "crash", node = "v5", at = "2s"'
    large = scenario("pbft", BARE, f'{BARE}, impersonates = "v3"', *stops, validators=16)
    large = replace(large, duration=2_100_000)
    fast, plain = build(large), build(large)
    fast.world.enable_look_ahead()
    assert fast.world.validators[0].inbox
    plain.world.plain = True
    one, other = fast.run(), plain.run()
    assert (one.digest, one.rejected) == (other.digest, other.rejected)


def test_idle_days_with_an_outsider_are_skipped_and_counted_exactly():
    simulation = build(scenario("pbft", BARE, start=3 * 86_400))
    result = simulation.run()
    assert result.rejected == {"not-a-member": result.faults[0].touched[ATTACKS]}
    assert result.rejected["not-a-member"] < 150 * 4 * 3
    assert simulation.world.network.skipped > 0.95 * sum(result.messages.sent.values())


HONEST = {
    "corruption": ['kind = "link", from = ["v0", "v1", "dealer-a"], corrupt = 0.5, for = "3s"'],
    "joining": ['kind = "add-validator", node = "new"'],
    "leaving": ['kind = "remove-validator", node = "v1"'],
    "new key": ['kind = "rotate-key", node = "v1"', 'kind = "restart", node = "v2"'],
}


@pytest.mark.diagonal
@both
@pytest.mark.parametrize("name", HONEST)
def test_runs_without_forgeries_count_none_even_at_a_lagging_receiver(protocol, name):
    faults = (*HONEST[name], 'kind = "clog", to = "v4", for = "4s"')
    more = 'observers = [{ id = "new" }]\nclients.via = ["v3"]'
    timed = (f'{fault}, at = "1s"' for fault in faults)
    result = build(scenario(protocol, *timed, more=more, validators=5)).run()
    assert all(fault.touched for fault in result.faults)
    assert result.rejected == {}


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_forged_requests_are_counted_under_each_protocol(protocol):
    c = cluster(protocol=protocol, settings={"genesis": {"include": "cash"}})
    c.fault("wrong-signature", node="dealer-a", rate="20/s", for_="1s")
    c.run_for("2s")
    assert set(c.rejected) == {"forged-request"}


def test_raft_and_real_processes_refuse_an_outsider():
    with pytest.raises(ScenarioErrors, match="only the messages of pbft and qbft"):
        scenario("raft", BARE)
    with pytest.raises(WrongUse, match="only the messages of pbft and qbft"):
        cluster(protocol="raft").fault("outsider")
    with pytest.raises(Impossible, match="refuse a stranger's connection"):
        possible(scenario("pbft", BARE), skip_faults=False)


def test_run_of_an_earlier_release_has_no_counts():
    assert open_run(RUNS[DIVERGED]).summary.rejected is msgspec.UNSET


FORMER = 'kind = "outsider", impersonates = "former-keys", at = "1s"'


@pytest.mark.diagonal
@both
@pytest.mark.parametrize(
    ("change", "reason"), [("remove-validator", "not-a-member"), ("rotate-key", "bad-signature")]
)
def test_former_keys_vote_and_are_rejected(protocol, change, reason):
    retiring = f'kind = "{change}", node = "v1", at = "1s"'
    attacked = scenario(protocol, retiring, FORMER, validators=5)
    result = build(attacked).run()
    assert result.ok
    assert set(result.rejected) == {reason}
    assert not summarise(attacked, result, 0).culprits


def test_outsider_has_no_former_keys_while_all_keys_are_valid():
    result = build(scenario("pbft", FORMER, more='observers = [{ id = "new" }]')).run()
    assert (result.faults[0].touched, result.rejected) == ({}, {})
