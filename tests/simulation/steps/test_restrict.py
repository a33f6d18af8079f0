"""The verb ``restrict``: its input, its upgrade, its order, and the purchases that overtake it."""

import pytest

import chainsim
from chainsim.results.values.changes import Cause
from chainsim.testing import WrongUse
from nodes.ledger.versions import LATEST_RULES
from scenarios.market.genesis import rules_version
from tests.simulation.steps.limited_market import (
    MILLION,
    executed,
    market,
    outcomes,
    ran,
    sale,
    sell,
    started,
)
from tests.unit.cli.printed import told
from tests.unit.testing.markets import saved_digest

pytestmark = pytest.mark.slow

LIMIT = {"restrict": "BOND", "max_abroad": "10%"}
MINISTRY_AWAY = {"kind": "pause", "node": "ministry", "at": "2500ms", "for": "30s"}
COMPARED = {"beside": "undisturbed"}


def pinned(version: int, **fields) -> dict:
    document = market(**fields)
    document["genesis"]["rules_version"] = version
    return document


@pytest.mark.parametrize(
    ("step", "error"),
    [
        (LIMIT | {"max_abroad": "101%"}, "max_abroad: expected a share from 0% to 100%"),
        (LIMIT | {"max_share": 0.3}, "max_share: expected a percent sign"),
        (LIMIT | {"max_share": "1.00001%"}, "at most four decimals"),
        (LIMIT | {"hold_days": 0}, "hold_days: expected a whole number of days from 1"),
        (LIMIT | {"restrict": "BOMD"}, 'unknown series "BOMD".*BOND'),
        ({"restrict": "BOND"}, "give one or more of max_abroad"),
        ({"freeze": "ann", "hold_days": 1}, "freeze takes no `hold_days`"),
    ],
)
def test_a_wrong_limit_is_an_error_of_the_file(step, error):
    with pytest.raises(chainsim.Refused, match=error):
        chainsim.load(market(steps=[step]))


def test_a_limit_abroad_needs_the_country_of_the_issuer():
    document = market(steps=[LIMIT])
    del document["genesis"]["parties"][0]["country"]
    with pytest.raises(chainsim.Refused, match="the issuer ministry has no country"):
        chainsim.load(document)


def test_a_file_of_schema_5_with_the_verb_gets_rules_10_unless_it_pins_older_ones():
    # Old version: an older schema gets the lowest rules that its steps need.
    assert rules_version(chainsim.load(market(schema=5))) == 8
    assert rules_version(chainsim.load(market(schema=5, steps=[LIMIT]))) == 10
    with pytest.raises(
        chainsim.Refused, match=r"needs rules version 10, but genesis\.rules_version"
    ):
        chainsim.load(pinned(9, steps=[LIMIT]))


def test_a_file_with_older_rules_may_upgrade_them_before_the_verb():
    upgrade = {"at": "2s", "from": "v0", "tx": "RULES_UPGRADE", "body": {"version": 10}}
    steps = [upgrade | {"cosigners": ["v1", "v2"]}, LIMIT | {"at": "3s"}]
    assert outcomes(ran(pinned(9, steps=steps))) == ["OK"]


@pytest.mark.filterwarnings("error")
def test_the_kit_upgrades_once_and_its_saved_run_repeats():
    net = started(pinned(9))
    ministry = net.party("ministry")
    with pytest.raises(WrongUse, match="0% to 100%"):
        ministry.restrict("BOND", max_abroad="120%")
    assert ministry.restrict("BOND", max_abroad="0%", max_investors=1).ok
    assert sell(net, "north", "ann", 1) == "E_ABROAD"
    assert ministry.restrict("BOND", max_abroad="none").ok
    assert [sell(net, "north", buyer, 1) for buyer in ("ann", "bob")] == ["OK", "E_HOLDERS"]
    assert net.party("north").restrict("BOND", max_investors="none").code == "E_ROLE"
    assert executed(net).count("RULES_UPGRADE") == 1
    assert saved_digest(net) == net.digest


def test_the_last_of_several_changes_prevails_although_none_is_awaited():
    net = started(pinned(LATEST_RULES))
    ministry = net.party("ministry")
    sent = [ministry.send.restrict("BOND", max_investors=count) for count in (3, 2, 0)]
    first, second, third = (result.height for result in ministry.wait(*sent))
    assert first < second < third, "a leader could reorder the changes of one block"
    assert sell(net, "north", "ann", 1) == "E_HOLDERS"


def test_a_typed_holding_period_needs_business_days():
    with pytest.raises(WrongUse, match="a holding period never ends"):
        started(market(workload=[])).party("ministry").restrict("BOND", hold_days=1)


def test_a_reference_repeats_the_same_limits_and_refuses_others():
    ministry = started(market()).party("ministry")
    results = [ministry.restrict("BOND", hold_days=days, reference="r") for days in (7, 7, 8)]
    assert [result.code for result in results] == ["OK", "OK", "E_DUP"]


def test_the_validators_of_the_moment_sign_the_upgrade():
    net = started(market(validators=5))
    assert net.party("v1").expel("v0").ok
    assert net.party("ministry").restrict("BOND", hold_days=1).ok


def test_an_upgrade_over_several_versions_names_the_rules_that_later_steps_rely_on():
    net = started(pinned(7, steps=[{"at": "50s", "onboard": "east", "as": "bank"}]))
    with pytest.warns(UserWarning, match="from version 7 to 10.*who may register banks"):
        assert net.party("ministry").restrict("BOND", hold_days=1).ok


def test_verbs_without_a_time_keep_their_order_with_an_absent_ministry():
    steps = [LIMIT | {"at": "3s"}, sale(None, "north", "ann", 30)]
    assert outcomes(ran(market(steps=steps, faults=[MINISTRY_AWAY]))) == ["OK", "E_ABROAD"]


def test_a_restriction_without_a_time_waits_for_the_sale_of_an_absent_buyer():
    faults = [MINISTRY_AWAY | {"node": "ann"}]
    steps = [sale("3s", "north", "ann", 30), LIMIT]
    assert outcomes(ran(market(steps=steps, faults=faults))) == ["OK", "OK"]


@pytest.mark.diagonal
@pytest.mark.parametrize("value", ["20%", "none"])
@pytest.mark.parametrize("absence", ["2s", "30s"])
def test_a_purchase_gets_the_headroom_of_a_delayed_easing(value, absence):
    steps = [LIMIT | {"at": "3s", "max_abroad": value}, sale("3500ms", "north", "ann", 30)]
    faults = [MINISTRY_AWAY | {"for": absence}]
    assert outcomes(ran(market({"max_abroad": "10%"}, steps=steps, faults=faults))) == ["OK", "OK"]


def overtaken(**fields):
    steps = [LIMIT | {"at": "3s"}, sale("4s", "north", "ann", 30), sale("5s", "south", "north", 9)]
    return ran(market(steps=steps, faults=[MINISTRY_AWAY], **fields))


def test_a_purchase_that_overtakes_a_delayed_limit_is_named_and_has_escaped():
    summary = overtaken(expect=COMPARED).summary
    (escape,) = summary.money.escapes
    assert (escape.order.type, escape.count, escape.buyers) == ("SERIES_RESTRICT", 1, ("ann",))
    assert summary.figures["value_escaped"] == 30 * MILLION
    assert "unknown" not in summary.changes.by_cause
    assert "in 1 purchase by ann" in told(summary)


def test_a_run_without_a_comparison_names_the_buyer_that_overtook_the_limit():
    assert "ann still bought when the change of limits by" in told(overtaken().summary)


def test_a_buyer_that_gets_the_headroom_of_an_absent_one_has_escaped_nothing():
    steps = [LIMIT | {"at": "2s"}, sale("3s", "north", "ann", 20), sale("4s", "south", "bob", 20)]
    faults = [MINISTRY_AWAY | {"node": "ann"}]
    summary = ran(market(steps=steps, faults=faults, expect=COMPARED)).summary
    (race,) = summary.changes.races
    assert (race.winner, race.loser, race.cause.kind) == ("bob", "ann", "absent")
    assert set(summary.changes.by_cause) == {"absent"}
    assert not summary.money.escapes


def test_a_purchase_long_after_an_escape_has_its_cause_and_lost_no_race():
    steps = [LIMIT | {"at": "3s"}, sale("4s", "south", "ann", 30), sale("42s", "north", "bob", 10)]
    changes = ran(market(steps=steps, faults=[MINISTRY_AWAY], expect=COMPARED)).summary.changes
    assert {receipt.party for receipt in changes.receipts} == {"ann", "bob", "north", "south"}
    assert {receipt.cause.root for receipt in changes.receipts} == {Cause("absent", "ministry")}
    assert not changes.races


def test_a_sale_within_a_holding_period_lost_no_race():
    steps = [
        sale("10h", "north", "ann", 20),
        sale("57h", "south", "ann", 20),
        sale("60h", "ann", "south", 10),
    ]
    faults = [{"kind": "crash", "node": "north", "at": "9h", "for": "30h"}]
    document = market({"max_abroad": "10%", "hold_days": 2}, steps=steps, faults=faults)
    real_days = {"calendar": {"start": "2027-03-01"}, "workload": [], "duration": "71h"}
    run = ran(document | real_days | {"expect": COMPARED})
    assert outcomes(run)[1:] == ["OK", "E_LOCKED"]
    assert set(run.summary.changes.by_cause) == {"absent"}
    assert not run.summary.changes.races


def test_a_holding_period_that_a_delayed_purchase_shifts_has_the_cause_of_that_delay():
    steps = [sale("8s", "north", "ann", 20), sale("19s", "ann", "south", 10)]
    faults = [MINISTRY_AWAY | {"node": "ann", "at": "7s", "for": "11s"}]
    run = ran(market({"hold_days": 1}, steps=steps, faults=faults, expect=COMPARED))
    assert outcomes(run) == ["OK", "E_LOCKED"]
    assert {it.cause.root for it in run.summary.changes.receipts} == {Cause("absent", "ann")}


def matched(at: str, seller: str, buyer: str) -> list[dict]:
    """The steps of a trade of 20 million that is proposed early, and matched at ``at``."""
    delivery = {"source": f"{seller}/cash", "target": f"{buyer}/cash", "amount": "20m USD BOND"}
    payment = {"source": f"{buyer}/cash", "target": f"{seller}/cash", "amount": "20m USD"}
    trade = {"id": buyer, "counterparty": buyer, "delivery": delivery, "payment": payment}
    return [
        {"at": "2s", "from": seller, "tx": "DVP_PROPOSE", "body": trade | {"deadline": "1h"}},
        {"at": at, "from": buyer, "tx": "DVP_MATCH", "body": {"id": buyer}},
    ]


def test_a_matched_trade_that_would_wait_for_headroom_escapes_a_delayed_limit():
    steps = [LIMIT | {"at": "3s", "max_abroad": "5%"}, *matched("4s", "north", "ann")]
    summary = ran(market(steps=steps, faults=[MINISTRY_AWAY], expect=COMPARED)).summary
    assert [escape.buyers for escape in summary.money.escapes] == [("ann",)]


def test_matched_trades_race_for_the_headroom_too():
    steps = [*matched("3s", "north", "ann"), *matched("4s", "south", "bob")]
    faults = [MINISTRY_AWAY | {"node": "ann"}]
    document = market({"max_abroad": "10%"}, steps=steps, faults=faults, expect=COMPARED)
    changes = ran(document).summary.changes
    assert [(race.winner, race.loser) for race in changes.races] == [("bob", "ann")]
    assert set(changes.by_cause) == {"absent"}


def test_a_sale_that_overtakes_its_custodians_suspension_has_that_cause_and_no_earlier_one():
    steps = [
        LIMIT | {"at": "3s"},
        sale("4s", "south", "ann", 30),
        {"at": "43s", "suspend": "east"},
        sale("44s", "cem", "south", 2),
    ]
    faults = [MINISTRY_AWAY, MINISTRY_AWAY | {"node": "regulator", "at": "42500ms"}]
    document = market(steps=steps, faults=faults, expect=COMPARED)
    client = {"id": "cem", "role": "investor", "custodian": "east", "balance": ["5m USD BOND"]}
    document["genesis"]["parties"] += [{"id": "east", "role": "exchange"}, client]
    receipts = ran(document).summary.changes.receipts
    roots = {it.party: it.cause.root for it in receipts if it.party in ("ann", "cem")}
    assert roots == {"ann": Cause("absent", "ministry"), "cem": Cause("absent", "regulator")}
