"""Onboarding, licences and seats change by stated rules, in files and in a running network."""

import tomllib
import warnings

import pytest

import chainsim
from chainsim.explore.generate.budget import Usage
from chainsim.results.figures.validators.coalitions import sittings
from chainsim.testing import WrongUse, cluster
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from scenarios.plan.owners import owners
from tests.cases import sized
from tests.simulation.membership.governed_market import MARKET
from tests.simulation.steps.verb_market import codes, executed, outcomes

NEW_EXCHANGE = """
steps = [
  { onboard = "east", as = "exchange", country = "SG" },
  { license = "east", as = "noc" },
  { onboard = "early", by = "east", expect_code = "E_LICENCE" },
  { pay = "1.00 USD", from = "early", to = "north", expect_code = "E_UNVERIFIED" },
  { license = "east" },
  { onboard = "alice", by = "east", country = "AE" },
  { pay = "50.00 USD", from = "north", to = "alice" },
  { expel = "south", expect_code = "E_QUORUM" },
  { admit = "east" },
  { expel = "south" },
  { suspend = "east" },
  { pay = "1.00 USD", from = "alice", to = "north", expect_code = "E_LICENCE" },
  { license = "east" },
  { at = "15s", pay = "2.00 USD", from = "alice", to = "north" },
]
faults = [{ kind = "crash", node = "north", at = "14s" }]
"""


def loaded(text=""):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return chainsim.load(tomllib.loads(text + MARKET))


def started(text=""):
    net = cluster(scenario=loaded(text))
    net.run_for("2s")
    return net


def assert_sound(net):
    net.settle()
    net.check()
    assert net.reproduces()


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", *sized([], ["qbft"])])
def test_new_exchange_is_licensed_and_its_vote_keeps_the_ledger_going(protocol):
    run = chainsim.run(loaded(f'consensus.protocol = "{protocol}"{NEW_EXCHANGE}'))
    assert run.failures == ()
    # The certificate, the application, the licence, its suspension and its reinstatement.
    assert executed(run).count("LICENCE_SET") == 5
    assert "the onboarding of early has not succeeded" in outcomes(run)[3]
    assert "first `admit` another" in outcomes(run)[7]


@pytest.mark.slow
@pytest.mark.trio
@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
async def test_cheat_is_replaced_in_an_async_test(network, protocol):
    async with network(scenario=loaded(f'consensus.protocol = "{protocol}"')) as net:
        regulator, ministry = net.party("regulator"), net.party("ministry")
        net.byzantine("south", "conflicting-votes")
        assert (await regulator.onboard("east", as_="exchange")).ok
        assert (await regulator.license("east")).ok
        assert (await ministry.admit("east")).ok
        assert (await ministry.expel("south")).ok
        net.crash("cb", "south")
        assert (await net.party("north").pay("5.00 USD", to="east")).ok
        assert (await net.party("east").balance()).free("USD") == 5_00


@pytest.mark.slow
def test_verbs_of_one_pause_wait_for_the_governance_that_they_need():
    net = started()
    regulator, ministry = net.party("regulator"), net.party("ministry")
    sent = [
        regulator.send.onboard("east", as_="exchange"),
        regulator.send.license("east"),
        net.party("east").send.onboard("alice"),
        net.party("north").send.pay("5.00 USD", to="alice"),
        ministry.send.admit("east"),
        ministry.send.expel("south"),
        ministry.send.admit("south"),
    ]
    assert [result.code for result in ministry.wait(*sent)] == ["OK"] * 7
    assert_sound(net)


@pytest.mark.slow
def test_verbs_fail_with_an_onboarding_and_succeed_when_all_are_repeated():
    net = started()
    regulator, ministry = net.party("regulator"), net.party("ministry")

    def attempt():
        sent = [regulator.send.onboard("east", as_="exchange"), regulator.send.license("east")]
        sent += net.party("east").send.onboard("alice"), ministry.send.admit("east")
        return [result.code for result in regulator.wait(*sent)]

    assert ministry.submit("PAUSE", cosigners=["cb"]).ok
    assert attempt() == ["E_PAUSED", *["E_UNVERIFIED"] * 3]
    with pytest.raises(WrongUse, match="east is not registered"):
        net.party("east").submit("NOOP")
    assert ministry.admit("north").code == "E_DUP"  # east is not asked to sign
    assert ministry.submit("UNPAUSE", cosigners=["cb"]).ok
    assert attempt() == ["OK"] * 4
    assert attempt() == ["E_DUP", "E_EDGE", "E_DUP", "E_DUP"]
    assert_sound(net)


@pytest.mark.slow
def test_repeated_licence_opens_the_account_that_a_pause_prevented():
    net = started()
    regulator, ministry = net.party("regulator"), net.party("ministry")
    assert regulator.onboard("east", as_="exchange").ok
    assert ministry.submit("PAUSE", cosigners=["cb"]).ok
    assert regulator.license("east").code == "E_PAUSED"
    assert ministry.submit("UNPAUSE", cosigners=["cb"]).ok
    assert regulator.license("east").ok
    assert net.party("north").pay("1.00 USD", to="east").ok


@pytest.mark.slow
def test_revoke_says_whether_the_seat_goes_too():
    net = started()
    regulator, ministry = net.party("regulator"), net.party("ministry")
    assert "south keeps its seat" in regulator.revoke("south").detail
    assert ministry.admit("first").ok
    assert ministry.admit("second").ok
    assert ministry.expel("south").code == "E_STATE"  # it left when the first one came
    assert regulator.suspend("north").ok
    assert regulator.revoke("north").detail == "north has lost its seat too"
    assert regulator.onboard("east", as_="exchange").ok
    assert regulator.license("east", as_="noc").ok
    assert regulator.revoke("east").detail == "east had no seat"
    assert regulator.license("east").code == "E_EDGE"
    assert_sound(net)


@pytest.mark.slow
def test_newcomer_that_never_catches_up_is_told_as_such_and_can_be_expelled():
    net = started()
    ministry = net.party("ministry")
    admission = ministry.send.admit("ghost")
    net.run_for("1ms")
    net.crash("ghost")
    (result,) = ministry.wait(admission)
    assert result.code == "E_DEADLINE"
    assert "ghost had not caught up when its admission ended" in result.detail
    assert ministry.expel("ghost").ok
    assert_sound(net)


@pytest.mark.slow
def test_expulsion_waits_for_a_slow_newcomer_while_the_market_goes_on():
    run = chainsim.run(
        loaded("""
        steps = [
          { at = "2s", admit = "slow" },
          { at = "3s", expel = "south" },
          { at = "4s", pay = "1.00 USD", from = "north", to = "bank" },
        ]
        faults = [{ kind = "isolate", node = "slow", at = "2010ms", for = "30s" }]
        """)
    )
    assert (run.failures, codes(run)) == ((), ["OK"] * 3)
    assert executed(run)[1:] == ["NOOP", "TRANSFER", "VALIDATOR_UPDATE", "VALIDATOR_UPDATE"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("at_once", "reason"),
    [
        ("true", "the seat is granted, but ghost can't vote yet"),
        ("false", "ghost was still a candidate, whose seat had not been voted"),
    ],
)
def test_admission_is_open_if_the_run_ends_before_the_node_can_vote(at_once, reason):
    steps = f'steps = [{{ at = "70s", admit = "ghost", at_once = {at_once} }}]\n'
    run = chainsim.run(
        loaded(steps + 'faults = [{ kind = "crash", node = "ghost", at = "70010ms" }]')
    )
    assert outcomes(run) == [f"no result ({reason})"]


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.slow
@pytest.mark.parametrize("wait", ["true", "false"])
def test_change_of_seats_that_a_fault_overtakes_is_sent_again(wait):
    run = chainsim.run(
        loaded(f"""
        steps = [{{ at = "5001ms", admit = "bank", at_once = true, wait = {wait} }}]
        faults = [{{ kind = "rotate-key", node = "south", at = "5s" }}]
        """)
    )
    assert (run.failures, codes(run)) == ((), ["OK"])
    assert "VALIDATOR_UPDATE E_STATE" in executed(run)


@pytest.mark.slow
@pytest.mark.parametrize("wait", ["true", "false"])
def test_absent_licensor_delays_only_the_expulsion_that_needs_an_admission(wait):
    run = chainsim.run(
        loaded(f"""
        steps = [
          {{ at = "2s", admit = "bank" }},
          {{ at = "10s", admit = "stranger", wait = {wait} }},
          {{ at = "11s", expel = "south", wait = {wait} }},
          {{ at = "12s", expel = "north", wait = {wait} }},
        ]
        faults = [{{ kind = "crash", node = "regulator", at = "9s", for = "30s" }}]
        """)
    )
    assert (run.failures, codes(run)) == ((), ["OK"] * 4)
    assert [type_ for type_ in executed(run) if type_ != "NOOP"].index("PARTY_REGISTER") == 2


@pytest.mark.slow
def test_client_of_a_revoked_exchange_moves_to_another_custodian():
    net = started()
    assert net.party("south").onboard("ann").ok
    assert net.party("bank").pay("5.00 USD", to="ann").ok
    assert net.party("regulator").revoke("south").ok
    opening = {"id": "ann/new", "owner": "ann"}
    assert net.party("north").submit("ACCOUNT_OPEN", opening, cosigners=["ann"]).ok
    assert net.party("ann").pay("5.00 USD", to="ann/new").ok


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["qbft", *sized([], ["pbft"])])
def test_clients_and_nodes_find_the_network_after_all_first_validators_are_gone(protocol):
    net = started(f'consensus.protocol = "{protocol}"')
    for old in ("ministry", "cb", "north", "south"):
        assert net.party("south").admit(f"new-{old}").ok
        assert net.party("new-ministry").expel(old).ok
        net.crash(old)
    assert net.party("bank").onboard("ann").ok
    assert net.party("bank").pay("2.00 USD", to="ann").ok
    assert net.party("ann").pay("1.00 USD", to="north").ok
    assert net.party("new-cb").admit("last").ok
    assert_sound(net)


@pytest.mark.slow
def test_another_validator_can_propose_while_the_first_is_cut_off():
    net = cluster(n=5)
    net.partition(["r0"])
    first = net.party("r0").send.expel("r4")
    assert net.party("r1").expel("r4").ok
    assert not first.done


@pytest.mark.slow
def test_later_expulsion_of_the_file_is_signed_by_a_typed_newcomer():
    net = started('steps = [{ at = "20s", expel = "south" }]')
    assert net.party("ministry").admit("late").ok
    net.run_for("25s")
    assert net.party("ministry").expel("south").code == "E_STATE"
    assert_sound(net)


@pytest.mark.slow
def test_fault_of_membership_means_its_verb_in_a_running_network():
    net = cluster(n=5)
    with pytest.raises(WrongUse, match="can't undo"):
        net.fault("remove-validator", node="r4", proposer="r1").heal()
    net.settle()
    net.crash("r3", "r4")
    net.submit("after")
    net.settle()
    assert "after" in net.history("r1")
    with pytest.raises(WrongUse, match="means `admit`, which begins at once and takes no `at`"):
        net.fault("add-validator", node="r4", at="1h")


@pytest.mark.slow
def test_new_account_does_not_divert_the_payments_to_its_owner():
    net = started()
    assert net.party("bank").submit("ACCOUNT_OPEN", {"id": "bank/bonds", "owner": "bank"}).ok
    assert net.party("north").pay("100.00 USD BOND", to="bank").ok
    assert net.party("north").pay("7.00 USD BOND", to="bank/bonds").ok
    assert [net.balance(it, "BOND") for it in ("bank/cash", "bank/bonds")] == [100_00, 7_00]


def test_planned_seats_follow_verbs_for_coalitions_owners_and_explore():
    text = 'steps = [{ revoke = "south" }, { expel = "cb" }, { admit = "bank" }]'
    scenario = load_text(text + MARKET)
    assert [it.change for it in sittings(scenario)] == ["", "with bank and without south"]
    assert "bank" in owners(scenario)
    assert Usage(scenario).joining == {"bank"}


FLOOD = 'faults = [{ kind = "flood", node = "x", rate = "5/s", at = "5s", for = "1s" }]'
TWO_CHEATS = 'faults = [{ kind = "byzantine", nodes = ["x", "cb"], behaviour = "silent" }]'


@pytest.mark.parametrize(
    ("steps", "more", "problem"),
    [
        ('{ admit = "x" }', 'consensus.protocol = "raft"', "fixed set of validators"),
        ('{ admit = "x" }', TWO_CHEATS, "the 5 validators that remain after `admit x` tolerate 1"),
        ('{ admit = "x", city = "dubay" }', 'network.latency = "pakistan-gulf"', 'mean "dubai"'),
        ('{ admit = "north", city = "dubai" }', "", "has a node already"),
        ('{ onboard = "x", as = "bank" }', FLOOD, "can't attack as a client"),
        ('{ admit = "primary" }', "", "is in use"),
        ('{ expel = "nort" }', "", 'did you mean "north"'),
        ('{ onboard = "x" }', "", "the bank or exchange that keeps the investor's account"),
        ('{ onboard = "north", as = "bank" }', "", "is a party already"),
        ('{ onboard = "x", as = "king" }', "", "expected one of investor, bank"),
        ('{ suspend = "bank" }', "", "only exchanges have licences"),
        ('{ license = "x" }, { onboard = "x", as = "exchange" }', "", "x is not onboarded yet"),
    ],
)
def test_wrong_governance_is_refused_at_loading(steps, more, problem):
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(f"steps = [{steps}]\n{more}{MARKET}")
    assert problem in str(refusal.value)
