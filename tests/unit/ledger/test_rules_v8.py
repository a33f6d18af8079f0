"""Rules version 8: joint admission, independent claims, and the firms' shares of the queue."""

from datetime import date

import pytest
from msgspec.structs import replace

from chainsim.checks.money import queues as audited_queue
from nodes.ledger.plain_payments import PlainPayment, PlainPayments
from nodes.ledger.queues import queue_rules
from nodes.ledger.store.kinds import QUEUE_SHARE
from nodes.ledger.store.state import State
from nodes.ledger.transactions import body_of
from nodes.ledger.values.codes import Refused
from nodes.ledger.versions import LATEST_RULES
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import GENESIS, MILLION, PIB, key, money, with_party

# Old version: the tests compare rules 7 with what version 8 changed.
OLD = replace(GENESIS, rules_version=7)
QUORUM = ("node-2", "node-3", "node-4")
UNFUNDED = 10**6 * MILLION


def register(desk, signers, role, id_="new"):
    sender, *others = signers.split()
    return desk.do(sender, "PARTY_REGISTER", *others, id=id_, role=role, public_key=key(id_)).code


@pytest.mark.parametrize("role", ["mof", "sbp", "pvara", "secp", "dealer", "vault"])
def test_a_privileged_party_needs_authorities_of_two_roles(role):
    assert register(TracedDesk(OLD), "pvara", role) == "OK"
    desk = TracedDesk()
    assert register(desk, "pvara sbp", "pvara", "deputy") == "OK"
    for signers in ("pvara", "sbp", "pvara deputy", "pvara secp dealer-1"):
        assert register(desk, signers, role) == "E_ROLE"
    assert register(desk, "sbp deputy", role) == "OK"
    assert desk.violations() == {}


@pytest.mark.parametrize("role", ["vasp", "validator"])
def test_one_authority_registers_an_exchange_or_a_validator(role):
    assert register(TracedDesk(), "pvara", role) == "OK"


@pytest.mark.parametrize(("genesis", "code"), [(OLD, "OK"), (GENESIS, "E_ISSUER")])
def test_no_party_makes_a_claim_about_itself(genesis, code):
    desk = TracedDesk(genesis)
    for topic in ("identity", "accredited", "approval"):
        assert desk.do("dealer-1", "CLAIM_ADD", subject="dealer-1", topic=topic).code == code
    assert desk.violations() == {}


@pytest.mark.parametrize(("version", "code"), [(7, "OK"), (LATEST_RULES, "E_ROLE")])
def test_the_identity_of_a_supervisor_is_neither_revoked_nor_made_to_expire(version, code):
    desk = TracedDesk(replace(with_party("secp", verified=False), rules_version=version))
    claim = {"subject": "secp", "topic": "identity"}
    for year in (2030, 2031):
        desk.ok("pvara", "CLAIM_ADD", **claim, expires=date(year, 1, 1))
    assert desk.do("pvara", "CLAIM_ADD", **claim, expires=date(2030, 1, 1)).code == code
    for subject in ("secp", "mof", "sbp", "pvara"):
        assert desk.do("pvara", "CLAIM_REVOKE", subject=subject, topic="identity").code == code
    assert desk.violations() == {}


@pytest.fixture(autouse=True)
def short_queue(monkeypatch):
    for module in (queue_rules, audited_queue):
        monkeypatch.setattr(module, "MAX_WAITING_PER_CUSTODIAN", 2)
        monkeypatch.setattr(module, "OPEN_TO_CUSTOMERS", 4)


def queue(desk, *payers):
    order = {"target": "sbp/main", "amount": money(UNFUNDED)}
    return [desk.do(id_, "PAYMENT_QUEUE", source=f"{id_}/main", **order).code for id_ in payers]


def test_the_customers_of_one_firm_leave_room_for_other_customers_and_for_firms():
    desk = TracedDesk()
    register(desk, "dealer-1", "investor")
    desk.ok("dealer-1", "ACCOUNT_OPEN", id="new/main", owner="new")
    assert queue(desk, "sara", "new", "new", "ali") == ["OK", "OK", "E_CAP", "OK"]
    desk.ok("sara", "PAYMENT_CANCEL", id="sara#1")
    assert queue(desk, "new", "dealer-2", "ali", "dealer-2") == ["OK", "OK", "E_CAP", "OK"]
    assert desk.violations() == {}


def test_a_customer_takes_its_places_to_its_new_custodian():
    desk = TracedDesk()
    queue(desk, "sara", "sara")
    desk.ok("exchange-a", "ACCOUNT_OPEN", "sara", id="sara/moved", owner="sara")
    assert queue(desk, "ali") == ["E_CAP"]
    desk.ok("sara", "PAYMENT_CANCEL", id="sara#1")
    assert queue(desk, "ali") == ["OK"]
    assert desk.violations() == {}


def test_an_upgrade_counts_the_waiting_payments_and_a_trade_matched_in_its_own_block():
    desk = TracedDesk(OLD)
    desk.open_day()
    assert queue(desk, "sara", "sara", "sara") == ["OK"] * 3
    delivery = {"source": "dealer-1/main", "target": "sara/main", "amount": money(MILLION, PIB.id)}
    payment = {"source": "sara/main", "target": "dealer-1/main", "amount": money(UNFUNDED)}
    desk.ok(
        "dealer-1",
        "DVP_PROPOSE",
        id="t",
        counterparty="sara",
        delivery=delivery,
        payment=payment,
        deadline_us=10**9,
    )
    upgrade = body_of("RULES_UPGRADE", {"version": 8})
    desk.block(
        desk.request("sara", body_of("DVP_MATCH", {"id": "t"})),
        desk.request("node-1", upgrade, QUORUM),
        desk.request("node-1", upgrade, QUORUM),
    )
    assert desk.ledger.get(QUEUE_SHARE, "dealer-1") == 4
    desk.ok("sara", "DVP_CANCEL", id="t")
    assert queue(desk, "sara") == ["E_CAP"]
    assert desk.violations() == {}


def test_plain_payments_keep_the_same_shares():
    state = State.of(TracedDesk().ledger.entries().items())
    plain = PlainPayments(state)

    def enter(id_):
        holdings = ("sara/main", "PKR"), ("sbp/main", "PKR")
        plain.enter(PlainPayment(id_, "sara", *holdings, UNFUNDED, 5, False), 0, False)

    enter("stored")
    plain.store()
    enter("cached")
    with pytest.raises(Refused, match="dealer-1's customers"):
        enter("surplus")
    assert plain.has_room("ali", 0)
    assert state.values[QUEUE_SHARE, "dealer-1"] == 1
    plain.settle(time_us=6)
    plain.store()
    assert (QUEUE_SHARE, "dealer-1") not in state.values
