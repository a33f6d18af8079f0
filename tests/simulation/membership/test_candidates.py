"""`admit` has a seat voted only once its node is current."""

import tomllib

import pytest

import chainsim
from chainsim.testing import cluster
from scenarios.errors import ScenarioErrors
from scenarios.loader import brief_toml, load, load_text, resolved_toml
from tests.cases import sized
from tests.simulation.membership.governed_market import MARKET
from tests.simulation.steps.verb_market import codes, executed, outcomes
from tests.stored.releases import STORED

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

PROTOCOLS = ["pbft", "qbft"]
NO_SEAT = (
    "E_DEADLINE (east had not caught up when its admission ended; "
    "not undone: the registration of east)"
)


def market(steps, faults=(), protocol="pbft", **fields):
    document = tomllib.loads(f'consensus.protocol = "{protocol}"\n{MARKET}')
    return document | {"steps": steps, "faults": list(faults), "duration": "120s"} | fields


def away(node, kind="isolate", length="110s"):
    return {"kind": kind, "node": node, "at": "1s", "for": length}


def pay(at):
    return {"at": at, "pay": "1.00 USD", "from": "north", "to": "bank", "wait": False}


@pytest.mark.parametrize("protocol", sized(["pbft"], PROTOCOLS))
def test_unreachable_candidate_gets_no_seat_and_halts_nothing(protocol):
    steps = [{"at": "5s", "admit": "east", "expect_code": "E_DEADLINE"}, pay("20s")]
    faults = [away("south", "crash"), away("east")]
    run = chainsim.run(market(steps, faults, protocol))
    assert (run.failures, outcomes(run)) == ((), [NO_SEAT, "OK"])
    assert "VALIDATOR_UPDATE" not in executed(run)
    assert max(run.transactions["time_us"]) < 25_000_000


@pytest.mark.parametrize("protocol", sized(["qbft"], PROTOCOLS))
def test_unreachable_candidate_delays_no_ordered_payment_by_a_second(protocol):
    def times_us(steps):
        payments = [pay(f"{at}ms") | {"wait": True} for at in (5100, 7000, 9000)]
        faults = [away("east")] if steps else []
        run = chainsim.run(market(steps + payments, faults, protocol))
        assert run.failures == ()
        rows = zip(run.transactions["type"], run.transactions["time_us"], strict=True)
        return [time_us for type_, time_us in rows if type_ == "TRANSFER"]

    admission = {"at": "5s", "admit": "east", "expect_code": "E_DEADLINE"}
    replacement = [admission, {"expel": "south", "expect_code": "E_QUORUM"}]
    delays_us = [a - b for a, b in zip(times_us(replacement), times_us([]), strict=True)]
    assert len(delays_us) == 3
    assert max(delays_us) < 1_000_000


@pytest.mark.parametrize(
    ("verb", "order"),
    [
        ({"pay": "1.00 USD", "from": "bank", "to": "south"}, ["VALIDATOR_UPDATE", "TRANSFER"]),
        ({"revoke": "south"}, ["VALIDATOR_UPDATE", "LICENCE_SET", "LICENCE_SET"]),
    ],
)
def test_related_verb_waits_for_a_candidate(verb, order):
    steps = [{"at": "5s", "admit": "bank"}, verb | {"at": "6s"}]
    run = chainsim.run(market(steps, [away("bank", length="7s")], duration="30s"))
    assert (run.failures, [it for it in executed(run) if it != "NOOP"]) == ((), order)


def test_suspension_of_a_candidate_holds_up_the_market_only_until_it_is_late():
    admission = {"at": "5s", "admit": "north", "expect_code": "any"}
    payment = {"at": "6s", "pay": "1.00 USD", "from": "bank", "to": "south"}
    steps = [admission, {"suspend": "north"}, payment]
    four = ["ministry", "cb", "regulator", "south"]
    run = chainsim.run(market(steps, [away("north")], validators=four, duration="15s"))
    assert [it for it in executed(run) if it != "NOOP"] == ["LICENCE_SET", "TRANSFER"]


def test_revocation_passes_a_candidate_whose_proposer_is_absent():
    steps = [{"at": "5s", "admit": "bank", "expect_code": "any"}, {"at": "6s", "revoke": "south"}]
    run = chainsim.run(market(steps, [away("ministry.desk")], duration="30s"))
    assert codes(run) == ["no result", "OK"]


@pytest.mark.parametrize(
    ("crash_at", "ending"),
    [
        ("1s", "east started at 2027-03-01 00:00:05"),
        ("9s", "the last fault began or ended at 2027-03-01 00:00:09"),
    ],
)
def test_liveness_does_not_call_the_start_of_a_newcomer_a_fault(crash_at, ending):
    crash = {"kind": "crash", "node": "south", "at": crash_at}
    run = chainsim.run(market([{"at": "5s", "admit": "east"}, pay("10s")], [crash], duration="30s"))
    (liveness,) = (check for check in run.summary.checks if check.name == "liveness")
    assert liveness.detail.endswith(ending)


def test_healthy_candidate_is_not_called_absent(tmp_path):
    run = chainsim.run(
        market([{"at": "5s", "admit": "bank"}], duration="30s"), out=tmp_path / "run"
    )
    assert run.chain.transaction("ministry#2").held == "for the candidate bank"
    overview = " ".join(repr(run.chain.find("")).split())
    assert "1 probe (a NOOP that a sale or a change of validators needs)" in overview


@pytest.mark.diagonal
@pytest.mark.parametrize("wait", [True, False])
@pytest.mark.parametrize("at", ["6s", "30s", "80s"])
def test_candidate_can_be_expelled_once_and_admitted_later(at, wait):
    steps = [
        {"at": "5s", "admit": "east", "expect_code": "E_DEADLINE", "wait": wait},
        {"at": at, "expel": "east"},
        {"at": "85s", "expel": "east", "expect_code": "E_STATE"},
        {"at": "95s", "admit": "east"},
    ]
    run = chainsim.run(market(steps, [away("east", length="90s")]))
    assert (run.failures, codes(run)) == ((), ["E_DEADLINE", "OK", "E_STATE", "OK"])


def test_only_a_validator_can_expel_a_candidate():
    steps = [
        {"at": "5s", "admit": "east", "expect_code": "E_DEADLINE"},
        {"at": "80s", "expel": "east", "by": "bank", "expect_code": "E_ROLE"},
    ]
    assert chainsim.run(market(steps, [away("east")])).failures == ()


def test_expulsion_of_a_validator_passes_a_late_candidate():
    steps = [{"at": "5s", "admit": "east", "expect_code": "any"}, {"at": "6s", "expel": "south"}]
    five = ["ministry", "cb", "north", "south", "regulator"]
    run = chainsim.run(market(steps, [away("east")], validators=five, duration="30s"))
    assert codes(run) == ["no result", "OK"]


def test_outage_before_the_first_block_costs_the_candidate_no_time():
    faults = [away("south", "crash", "80s"), away("north", "crash", "80s")]
    run = chainsim.run(market([{"at": "5s", "admit": "bank"}], faults))
    assert codes(run) == ["OK"]


def test_candidate_that_cannot_keep_up_gets_no_seat():
    slow = {"kind": "link", "to": ["east"], "latency": "5s", "at": "1s", "for": "100s"}
    payments = [pay(f"{second}s") for second in range(6, 70, 2)]
    steps = [{"at": "5s", "admit": "east", "expect_code": "E_DEADLINE"}, *payments]
    assert chainsim.run(market(steps, [slow])).failures == ()


@pytest.mark.parametrize("is_observer", [False, True])
def test_failed_candidate_gets_no_more_blocks_unless_it_is_an_observer(is_observer):
    observers = [{"id": "east"}] if is_observer else []
    net = cluster(scenario=chainsim.load(market([], observers=observers)))
    net.run_for("2s")
    ministry = net.party("ministry")
    admission = ministry.send.admit("east")
    isolation = net.isolate("east")
    assert ministry.wait(admission)[0].code == "E_DEADLINE"
    isolation.heal()
    assert net.party("north").pay("1.00 USD", to="bank").ok
    net.run_for("20s")
    assert (net.heights["east"] == net.heights["north"]) is is_observer
    net.settle()
    net.check()
    assert net.reproduces()


def test_party_without_a_seat_cannot_give_a_node_access():
    net = cluster(scenario=chainsim.load(market([])))
    net.run_for("2s")
    assert net.party("bank").admit("east").code == "E_ROLE"
    net.run_for("10s")
    assert net.heights["east"] == 0


def test_fault_of_the_kit_seats_an_unreachable_node_at_once():
    net = cluster(n=4)
    net.fault("add-validator", node="east")
    net.isolate("east")
    net.run_for("10s")
    assert "east" in net.replica("r0").core.committee
    assert net.reproduces()


@pytest.mark.diagonal
@pytest.mark.parametrize("write", [brief_toml, resolved_toml])
@pytest.mark.parametrize(("version", "has_probe"), [("0.13.0", False), ("0.14.0", True)])
def test_find_of_0_13_0_seats_at_once_even_when_saved_again(version, has_probe, write):
    text = write(chainsim.load(market([{"at": "5s", "admit": "east"}])))
    find = load_text(f"# Violated agreement, version {version}.\n\n{text}")
    run = chainsim.run(load_text(write(find)))
    assert ("NOOP" in executed(run)) is has_probe


def test_run_of_0_13_0_seats_at_once():
    (folder,) = (STORED / "696ca9d").glob("governed-1-*")
    assert resolved_toml(load(str(folder / "scenario.toml"))).count("at_once = true") == 1


def test_only_admit_takes_at_once():
    with pytest.raises(ScenarioErrors, match="only admit takes `at_once`"):
        load_text(f'steps = [{{ expel = "south", at_once = true }}]\n{MARKET}')


def test_wait_for_a_candidate_is_no_wait_of_the_users():
    steps = [{"at": "5s", "admit": "east"}, pay("10s")]
    run = chainsim.run(market(steps, [away("east", length="30s")]))
    assert codes(run) == ["OK", "OK"]
    assert run.summary.figures["longest_wait"] < 1_000_000


def test_outage_during_an_admission_counts_as_its_wait():
    faults = [{"kind": "crash", "nodes": ["north", "south"], "at": "4s", "for": "20s"}]
    run = chainsim.run(market([{"at": "5s", "admit": "east"}], faults))
    assert run.summary.figures["longest_wait"] > 19_000_000
