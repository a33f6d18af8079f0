"""Clients and nodes join a running network, alike for typed verbs and for the saved file."""

import pytest

from chainsim.dashboard.actions.commands import execute
from chainsim.runs.build import build
from chainsim.runs.follow_ups.needs import for_summary
from chainsim.studies.attack.members import Members
from chainsim.studies.stress.outages.targets import target_selectors
from chainsim.studies.stress.screening.rows import Screening
from chainsim.support.exit_codes import Refused
from chainsim.testing import Cluster, WrongUse, cluster
from chainsim.trace.records import NodeChanged
from scenarios.faults.process import Crash
from scenarios.loader import load_text, resolved_toml
from scenarios.schema import Scenario
from tests.unit.dashboard.support import finish, live, until

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "market"
duration = "20s"
stop_early = false
consensus = { checkpoint_interval = 1, window = 4, signatures = "fast" }
network.latency = "pakistan-gulf"
validators = [
  { id = "a", city = "karachi" },
  { id = "b", city = "karachi" },
  { id = "c", city = "islamabad" },
  { id = "d", city = "dubai" },
]
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  { id = "a", role = "ministry" },
  { id = "b", role = "central-bank" },
  { id = "regulator", role = "licensor", city = "karachi" },
  { id = "north", role = "bank", city = "karachi", balance = ["1000.00 USD"] },
  { id = "south", role = "bank", city = "karachi", balance = ["1000.00 USD"] },
  # more parties
]
"""
FOREIGN_KEY = "174254f7fd26df1dbba15f145a458ad44afd90a842a4aa3067ac1489a6e2fa7a"


def market(*lines: str, idle_banks: int = 0) -> Scenario:
    banks = "".join(f'{{ id = "idle-{n}", role = "bank" }},' for n in range(idle_banks))
    return load_text(MARKET.replace("# more parties", banks) + "\n".join(lines))


def started(*lines: str, idle_banks: int = 0) -> Cluster:
    network = cluster(scenario=market(*lines, idle_banks=idle_banks))
    network.run_for("1s")
    return network


def assert_sound(network: Cluster) -> None:
    """All checks pass, and the saved file gives the same digest."""
    network.check()
    again = build(load_text(resolved_toml(network.scenario)))
    again.world.run(network.now_us)
    assert again.recorder.digest() == network.digest


def boots_us(network: Cluster, node: str) -> list[int]:
    changes = (record for record in network.records if isinstance(record, NodeChanged))
    return [change.at_us for change in changes if (change.node, change.state) == (node, "up")]


@pytest.mark.parametrize(
    ("line", "node", "is_replayed"),
    [
        ("", "east", False),
        ('network.transport = "tcp"', "east", False),
        ('observers = [{ id = "east" }]', "east", False),
        ("", "south", True),  # its client must give up the name
    ],
)
def test_the_vote_of_an_admitted_node_counts(line: str, node: str, is_replayed: bool) -> None:
    network = started(line)
    replica = network.replica("a")
    assert network.party("a").admit(node).ok
    network.run_for("3s")
    network.crash("d")
    network.submit("needs four of five")
    network.run_for("5s")
    assert "needs four of five" in network.history(node)
    assert (network.replica("a") is not replica) == is_replayed
    assert_sound(network)


def test_a_readmitted_node_restarts_and_votes_with_a_new_key() -> None:
    steps = '{ admit = "east" }, { at = "4s", expel = "d" }, { at = "8s", admit = "d" }'
    payment = '{ at = "13s", pay = "1.00 USD", from = "north", to = "south" }'
    crash = 'faults = [{ kind = "crash", node = "c", at = "12s" }]'
    run = build(market(f"steps = [{steps}, {payment}]", crash))
    assert run.run().exit_code == 0
    committee = run.world.committee()
    assert committee is not None
    assert committee.public_key("d") == run.keys.validator("d", 1).public_key
    assert run.world.settled()


@pytest.mark.parametrize("selector", ["east", "city:dubai"])
def test_an_active_crash_keeps_a_new_node_down(selector: str) -> None:
    network = started(
        'steps = [{ at = "2s", admit = "east", city = "dubai" }]',
        f'faults = [{{ kind = "crash", node = "{selector}", at = "1s", until = "5s" }}]',
    )
    network.settle()
    assert boots_us(network, "east") == [5_000_000]
    assert network.heights["east"] == network.heights["a"]
    assert_sound(network)


def test_an_active_isolation_cuts_the_links_of_a_newcomer() -> None:
    isolation = 'faults = [{ kind = "isolate", node = "d", at = "1s" }]'
    run = build(market('steps = [{ at = "2s", admit = "east" }]', isolation))
    run.world.run(3_000_000)
    is_cut = run.suite.cluster.connectivity.is_cut
    assert is_cut("east", "d")
    assert not is_cut("east", "a")


def test_a_late_client_is_on_the_side_of_its_node() -> None:
    network = started()
    assert network.party("b").onboard("east", as_="bank").ok
    assert network.party("north").pay("5 USD", to="east").ok
    assert network.party("a").admit("east").ok
    network.partition(["east"])
    network.party("east").send.pay("1 USD", to="south")
    network.run_for("3s")
    assert network.balance("south/cash") == 1000_00
    network.heal()
    network.settle()
    assert network.party("east").balance().free("USD") == 4_00
    assert_sound(network)


def test_a_byzantine_fault_awaits_the_node_that_it_names() -> None:
    network = started(
        'steps = [{ at = "2s", admit = "east" }]',
        'faults = [{ kind = "byzantine", behaviour = "silent", node = "east", at = "0s" }]',
    )
    network.run_for("5s")
    (fault,) = network.result().faults
    assert fault.nodes == ("east",)
    assert fault.touched


def test_in_a_large_market_a_client_starts_with_its_first_typed_verb() -> None:
    network = started(idle_banks=100)
    assert network.party("north").pay("5 USD", to="south").ok
    assert boots_us(network, "north") == [1_000_001]
    network.settle()
    assert_sound(network)
    network.crash("north")  # in a file, a fault's clients run from the start
    assert_sound(network)


def test_a_party_that_was_registered_by_hand_can_be_paid() -> None:
    network = started()
    bank = network.party("south")
    body = {"id": "ann", "role": "investor", "public_key": FOREIGN_KEY}
    assert bank.submit("PARTY_REGISTER", body).ok
    assert bank.submit("ACCOUNT_OPEN", {"id": "ann/cash", "owner": "ann"}).ok
    assert network.party("north").pay("10 USD", to="ann").ok
    assert network.balance("ann/cash") == 10_00
    with pytest.raises(WrongUse, match="key"):
        network.party("ann").pay("1 USD", to="north")
    network.settle()
    assert_sound(network)


def test_typed_verbs_of_new_senders_are_taken_without_executing_the_run_again() -> None:
    run = live(market())
    lines = (
        "crash node=d",
        "freeze south by regulator",
        "onboard ann by north",
        "heal",
        "admit east",
        "pay 1 USD from north to ann",
        "pay 1 USD from ann to north",
        "crash node=east",
    )
    for number, line in enumerate(lines, 1):
        until(run, number * 2_000_000)
        execute(run, line, None)
    scenario = load_text(resolved_toml(run.scenario))
    result, saved = finish(run), build(scenario, needs=for_summary(scenario)).run()
    assert run.executions == 1
    assert all(sent.outcome and sent.outcome.ok for sent in run.recording.sent)
    assert (result.digest, result.service, result.exit_code) == (saved.digest, saved.service, 0)
    assert [node.id for node in run.model.info.nodes] == ["a", "b", "c", "d", "east"]


def test_a_node_whose_admission_is_refused_is_owed_no_blocks() -> None:
    network = started()
    assert not network.party("north").admit("east").ok  # a bank may not propose validators
    network.run_for("60s")
    network.settle()
    assert network.heights["east"] == 0
    assert_sound(network)


def test_a_typed_coalition_does_not_sign_a_typed_expulsion() -> None:
    network = started('expect.safety = "ignore"')
    assert network.party("a").admit("east").ok
    network.fault("byzantine", nodes=("c", "d"), behaviour="veto")
    assert not network.party("a", timeout="3s").expel("d").ok
    assert network.reproduces()


def test_a_stress_test_can_take_down_newcomers() -> None:
    scenario = market('steps = [{ onboard = "east", as = "bank" }, { admit = "east" }]')
    assert {"east", "east.desk"} <= set(target_selectors(scenario, ["validator", "party"]))
    screening = Screening(scenario)
    assert "changes the validators" in str(screening.obstacle)
    assert screening.baseline.changes_validators
    outage = Crash(node="east.desk", at=2_000_000, for_=10_000_000)
    assert 5_000_000 in screening.probe.schedule([outage]).unserved["east.desk"]


def test_an_attack_refuses_a_member_that_joins_later() -> None:
    with pytest.raises(Refused, match='"east" joins during the run'):
        Members(market('steps = [{ admit = "east" }]'), ["d", "east"])


def test_a_random_target_is_never_a_newcomer() -> None:
    slow = '{ kind = "slow", node = "random:3", factor = 2.0, at = "4s" }'
    network = started(
        'steps = [{ at = "1s", admit = "east" }]', f"faults = [{', '.join([slow] * 6)}]"
    )
    network.run_for("4s")
    assert boots_us(network, "east")[0] < 4_000_000
    assert {node for fault in network.result().faults for node in fault.nodes} == set("abcd")
