"""A bare ``check()`` fails if a client has believed a result that no honest chain has."""

import json

import pytest

import chainsim
from chainsim.contracts import Contract, call
from chainsim.testing import CheckFailed, cluster
from chainsim.testing.stepping.deceptions import deceptions

pytestmark = pytest.mark.slow

both = pytest.mark.parametrize("protocol", ["pbft", "qbft"])


def split_brain(c):
    """Give dealer-a three validators, and dealer-b their twins and r3, the only honest one."""
    twins = [c.twin(node) for node in ("r0", "r1", "r2")]
    c.partition(["r0", "r1", "r2", "dealer-a"], [*twins, "r3", "dealer-b"])


def require_deception(c):
    """Return the only deception, which fails a bare check unless that expects it."""
    with pytest.raises(CheckFailed, match="deceived: for request"):
        c.check()
    c.check(deceived=True)
    (deception,) = deceptions(c._stepper)
    return deception


@both
@pytest.mark.parametrize("via", ["r0", None])
@pytest.mark.parametrize("is_contradicted", [True, False], ids=["contradicted", "lacking"])
def test_a_result_from_a_byzantine_branch_is_a_deception(protocol, via, is_contradicted):
    c = cluster(protocol=protocol)
    split_brain(c)
    c.submit("a", client="dealer-a", via=via)
    if is_contradicted:
        c.submit("b", client="dealer-b")
    c.run_for("1s")
    deception = require_deception(c)
    assert (deception.party, deception.is_refuted) == ("dealer-a", is_contradicted)


@both
def test_a_false_reply_of_an_entry_node_is_a_deception(protocol):
    c = cluster(protocol=protocol)
    c.byzantine("r3", "fake-payment")
    c.submit("a", via="r3")
    deception = require_deception(c)
    assert deception.answer.via == "r3"
    c.check("safety")


@both
def test_equal_false_replies_of_f_plus_1_validators_are_a_deception(protocol):
    c = cluster(protocol=protocol)
    c.submit("a")
    c.settle()
    c.byzantine("r2", "false-reply")
    c.byzantine("r3", "false-reply")
    c.submit("b")
    deception = require_deception(c)
    assert (deception.believed.outcome.height, deception.actual.outcome.height) == (1, 2)


@pytest.mark.parametrize(
    ("via", "is_split"), [("r0", True), (None, True), ("r0", False)], ids=["via", "replies", "fake"]
)
def test_the_saved_run_of_a_deception_fails_when_the_client_believes_it(via, is_split, tmp_path):
    c = cluster()
    if is_split:
        split_brain(c)
    else:
        c.byzantine("r0", "fake-payment")
    c.submit("a", client="dealer-a", via=via)
    with pytest.raises(CheckFailed, match="deceived: for request"):
        c.check()
    c.save(tmp_path / "saved.toml")
    first = chainsim.run(tmp_path / "saved.toml").summary.first_violation
    (deception,) = deceptions(c._stepper)
    assert (first.check, first.at_us) == ("client-history", deception.answer.at_us)


def test_a_true_result_of_a_byzantine_entry_node_meets_true_results():
    c = cluster(settings={"expect.true_results": True})
    c.byzantine("r3", Harmless, optional=True)
    c.delay("300ms", "commit", to=["r0", "r1", "r2"])
    c.submit("a", via="r3")
    c.run_until("final")
    c.result()  # this must not judge the result that the honest validators have yet to execute
    c.check()


def test_expecting_a_deception_does_not_excuse_a_fork():
    c = cluster()
    twins = [c.twin(node) for node in ("r0", "r1")]
    c.partition(["r0", "r1", "r2", "dealer-a"], [*twins, "r3", "dealer-b"])
    c.submit("a", client="dealer-a")
    c.submit("b", client="dealer-b")
    with pytest.raises(CheckFailed, match="agreement"):
        c.check(deceived=True)


class Stamps(Contract):
    @call
    def stamp(self) -> str:
        return str(self.now)


def test_another_value_at_the_same_height_is_a_deception():
    c = cluster(contracts={"stamps": Stamps})
    twins = [c.twin(node) for node in ("r0", "r1", "r2")]
    # Both branches get the call, but at different times.
    sides = ["r0", "r1", "r2"], [*twins, "r3"]
    for one, other in (sides, sides[::-1]):
        c.drop(["pre-prepare", "prepare", "commit", "status"], from_=one, to=other)
    c.run_for("1s")  # the business day opens
    c.delay("100ms", from_=[*c.clients, *sides[0]], to=sides[1])
    result = c.party("dealer-a").call("stamps.stamp", via="r1")
    deception = require_deception(c)
    assert deception.believed.outcome == deception.actual.outcome
    assert (
        json.loads(deception.believed.value) == result.value != json.loads(deception.actual.value)
    )


class Harmless(chainsim.Attack):
    def on_send(self, to, message):
        self.send(to, message)


@both
def test_a_true_result_that_honest_validators_execute_later_is_no_deception(protocol):
    c = cluster(protocol=protocol)
    c.byzantine("r3", Harmless, optional=True)
    c.delay("300ms", "commit", to=["r0", "r1", "r2"])
    sent = c.submit("a", via="r3")
    c.run_until(lambda _: sent.done)
    assert c.heights["r0"] == 0
    c.check()
    with pytest.raises(CheckFailed, match="every result that a client believed"):
        c.check(deceived=True)


def test_a_true_result_of_twins_that_are_ahead_of_the_honest_validator_is_no_deception():
    c = cluster()
    split_brain(c)
    c.delay("200ms", "commit", to="r3")
    sent = c.submit("b", client="dealer-b")
    c.run_until(lambda _: sent.done)
    assert c.heights["r3"] == 0
    c.check()


async def test_an_async_test_fails_at_its_end_unless_it_has_expected_the_deception(network):
    async def play(*, is_expected):
        async with network() as net:
            net.byzantine("r3", "fake-payment")
            await net.party("dealer-a").pay("1 PKR", to="dealer-b", via="r3")
            if is_expected:
                net.check(deceived=True)

    await play(is_expected=True)
    with pytest.raises(CheckFailed, match="deceived: for request"):
        await play(is_expected=False)
