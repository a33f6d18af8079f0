"""A verb waits for the earlier steps that give what it needs, and for no others."""

import itertools
import tomllib

import pytest

import chainsim
from tests.cases import sized
from tests.simulation.membership.governed_market import MARKET
from tests.simulation.steps.verb_market import codes, executed

pytestmark = pytest.mark.slow

FIVE = ["ministry", "cb", "north", "south", "regulator"]


def ran(steps, faults=(), **fields):
    return chainsim.run(tomllib.loads(MARKET) | {"steps": steps, "faults": list(faults)} | fields)


def away(node, length="40s"):
    return {"kind": "crash", "node": node, "at": "1s", "for": length}


def pay(at, payer, payee, **fields):
    return {"at": at, "pay": "1.00 USD", "from": payer, "to": payee} | fields


ABSENCES = {
    "a suspension passes its target's stuck payment": (
        [
            pay("2s", "bank", "north"),
            {"at": "10s", "suspend": "north"},
            pay("20s", "north", "south"),
        ],
        away("bank"),
        ["E_LICENCE", "OK", "E_LICENCE"],
    ),
    "a typed suspension passes a stuck typed payment": (
        [
            pay("2s", "bank", "north", wait=False),
            {"at": "10s", "suspend": "north", "wait": False},
            pay("20s", "north", "south", wait=False),
        ],
        away("bank"),
        ["E_LICENCE", "OK", "E_LICENCE"],
    ),
    "a timed freeze passes a stuck strict payment": (
        [
            pay("2s", "bank", "north", wait=True),
            {"at": "10s", "freeze": "north"},
            pay("20s", "north", "south", wait=False),
        ],
        away("bank"),
        ["OK", "OK", "E_FROZEN"],
    ),
    "a payment passes a stuck suspension": (
        [{"at": "2s", "suspend": "north"}, pay("10s", "north", "south")],
        away("regulator"),
        ["OK", "OK"],
    ),
    "an expulsion passes a stuck revocation": (
        [
            {"at": "2s", "admit": "bank"},
            {"at": "10s", "revoke": "north"},
            {"at": "20s", "expel": "south"},
        ],
        away("regulator", "200s"),
        ["OK", "no result", "OK"],
    ),
    "the market passes a stuck typed licence": (
        [
            {"at": "2s", "license": "north", "wait": False},
            pay("10s", "north", "south"),
            pay("20s", "bank", "south"),
        ],
        away("regulator", "200s"),
        ["no result", "OK", "OK"],
    ),
    "a payment passes the admission of a dead node": (
        [{"at": "40s", "admit": "bank", "wait": True}, pay("45s", "north", "bank", wait=True)],
        {"kind": "partition", "groups": [["bank"]], "at": "40010ms"},
        ["no result", "OK"],
    ),
    "a revocation passes the admission of another, dead node": (
        [
            {"at": "2s", "admit": "new"},
            {"at": "10s", "revoke": "north"},
            pay("30s", "north", "south"),
        ],
        {"kind": "crash", "node": "new", "at": "2010ms"},
        ["E_DEADLINE", "OK", "E_LICENCE"],
    ),
}


@pytest.mark.parametrize(("steps", "fault", "expected"), ABSENCES.values(), ids=ABSENCES)
def test_an_absence_holds_up_only_the_verbs_that_need_its_step(steps, fault, expected):
    assert codes(ran(steps, [fault])) == expected


def test_a_revocation_follows_the_admission_of_its_firm():
    steps = [{"license": "exchange-c"}, {"admit": "exchange-c"}, {"revoke": "exchange-c"}]
    variant = {"schema": 6, "name": "x", "extends": "programme", "replace": ["workload", "expect"]}
    run = chainsim.run(variant | {"steps": steps, "consensus": {"signatures": "fast"}})
    assert (run.exit_code, codes(run)) == (0, ["OK"] * 3)


def test_a_firm_cannot_put_off_its_revocation_by_keeping_its_new_node_away():
    steps = [{"at": "2s", "admit": "south"}, {"revoke": "south"}]
    fault = {"kind": "crash", "node": "south", "at": "2010ms"}
    run = ran(steps, [fault], validators=["ministry", "cb", "north", "regulator"], duration="50s")
    assert executed(run) == ["NOOP", "LICENCE_SET", "LICENCE_SET", "VALIDATOR_UPDATE E_LICENCE"]


GOVERNANCE = [
    ("admit", "south"),
    ("revoke", "south"),
    ("admit", "bank"),
    ("expel", "north"),
    ("expel", "south"),
    ("revoke", "north"),
    ("suspend", "south"),
]


@pytest.mark.diagonal
@pytest.mark.parametrize("validators", [[*FIVE[:3], "regulator"], FIVE], ids=["four", "five"])
@pytest.mark.parametrize(
    "pair", list(itertools.permutations(sized(GOVERNANCE[:2], GOVERNANCE), 2)), ids=str
)
def test_two_verbs_of_governance_end_alike_without_times_and_far_apart(pair, validators):
    def ending(steps):
        run = ran(steps, validators=validators)
        voters = run.summary.service.voters
        return codes(run), voters and sorted(voters.sets[-1].members)

    untimed = [dict([verb]) for verb in pair]
    assert ending(untimed) == ending([untimed[0] | {"at": "2s"}, untimed[1] | {"at": "17s"}])


TWO_EXPULSIONS = [{"at": "10s", "expel": "north"}, {"at": "11s", "expel": "south"}]
TRANSFER = {"source": "bank/cash", "target": "north/cash", "amount": "1.00 USD"}


def sent_before_second_expulsion(step, expulsions=TWO_EXPULSIONS, **fields):
    """Whether a step's first transaction is sent while the first change is not in force yet."""
    consensus = {"protocol": "besu", "signatures": "fast"}
    steps = [*expulsions, step | {"at": "16s"}]
    run = ran(steps, validators=[*FIVE, "registrar", "bank"], consensus=consensus, **fields)
    assert run.failures == ()
    rows = [row for row in run.requests.rows() if row["type"] != "NOOP"]
    expelled_us = max(row["sent_us"] for row in rows if row["type"] == "VALIDATOR_UPDATE")
    assert expelled_us > 17_000_000
    return next(row for row in rows if row["planned_us"] == 16_000_000)["sent_us"] < expelled_us


@pytest.mark.parametrize(
    ("step", "goes_ahead"),
    [
        (pay("16s", "bank", "south"), True),
        ({"onboard": "ann", "by": "bank"}, True),
        ({"freeze": "bank"}, True),
        ({"revoke": "south"}, False),
        (pay("16s", "bank", "north", wait=True), False),
    ],
    ids=["pay", "onboard", "freeze", "revoke", "strict"],
)
def test_only_a_verb_that_needs_the_seats_waits_for_an_expulsion(step, goes_ahead):
    assert sent_before_second_expulsion(step) == goes_ahead


@pytest.mark.parametrize(
    ("second", "goes_ahead"), [({}, True), ({"wait": True}, False)], ids=["untimed", "strict"]
)
def test_an_expulsion_holds_up_business_only_with_wait(second, goes_ahead):
    expulsions = [TWO_EXPULSIONS[0], {"expel": "south"} | second]
    assert sent_before_second_expulsion(pay("16s", "bank", "north"), expulsions) == goes_ahead


def test_a_scripted_transaction_waits_for_an_expulsion():
    assert not sent_before_second_expulsion({"from": "bank", "tx": "TRANSFER", "body": TRANSFER})


def test_a_day_opens_without_waiting_for_an_expulsion():
    days = {"workload": [{"kind": "days"}], "calendar": {"start": "2027-03-01", "day": "15s"}}
    assert sent_before_second_expulsion(pay("16s", "bank", "north"), **days)
