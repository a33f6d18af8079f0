"""The kit runs PBFT's specification, and a variant can waive single rules of it."""

import re

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.checks.pbft_specification.waivers import rule_numbers
from chainsim.processes.local.feasibility import Impossible, possible
from chainsim.testing import CheckFailed, WrongUse, cluster
from consensus.declaration import WAIVABLE_RULES
from consensus.effects import Persist, Report
from consensus.events import LeaveView
from consensus.pbft.replica import Replica
from consensus.qbft.replica import Replica as QbftReplica
from consensus.types import Committee
from tests.sources import ROOT

LISTED = {"consensus.leaders": ["r2", "r1"]}


def waiving(*rules):
    return replace(Replica.DECLARATION, waives=rules)


class IgnoresTheList(Replica):
    DECLARATION = Replica.DECLARATION

    def __init__(self, environment):
        everybody = Committee(environment.committee.epoch, environment.committee.members)
        super().__init__(replace(environment, committee=everybody))


class IgnoresTheListAndWaivesAnotherRule(IgnoresTheList):
    DECLARATION = waiving(18)


class LeavesEarly(Replica):
    """A correct design that PBFT's rules forbid: it leaves a primary as soon as that cheats."""

    DECLARATION = Replica.DECLARATION

    def handle(self, event):
        effects = list(super().handle(event))
        culprits = [effect.misbehaviour.culprit for effect in effects if isinstance(effect, Report)]
        if "r0" in culprits and self.core.view == 0:
            effects += super().handle(LeaveView(event.now_us, 1))
        return effects


class Opaque(Replica):
    DECLARATION = replace(Replica.DECLARATION, opaque=True)


class WaivesLeavingEarly(LeavesEarly):
    DECLARATION = waiving(19)


class Inherits(WaivesLeavingEarly):
    pass


class WaivesAnUnknownRule(Replica):
    DECLARATION = waiving(18, 99)


class WaivesWithoutATuple(Replica):
    DECLARATION = replace(Replica.DECLARATION, waives=18)


class WaivesUnderQbft(QbftReplica):
    DECLARATION = replace(QbftReplica.DECLARATION, waives=(4,))


def specification_of(result):
    return next((check for check in result.checks if check.name == "specification"), None)


def pay(c):
    c.submit("a")
    c.settle()
    return c


def pay_under_a_cheating_primary(protocol):
    c = cluster(protocol=protocol)
    c.byzantine("r0", "equivocate")
    c.submit("a", "b", "c")
    c.run_for("5s")
    return c


@pytest.mark.parametrize(
    ("options", "is_run"),
    [
        ({}, True),
        ({"protocol": LeavesEarly}, True),
        ({"protocol": Inherits}, False),
        ({"protocol": Opaque}, False),
        ({"protocol": "qbft"}, False),
        ({"quorum": 4}, False),
    ],
)
def test_the_kit_runs_the_specification_for_pbft_with_its_own_quorum(options, is_run):
    assert (specification_of(pay(cluster(**options)).check()) is not None) == is_run


@pytest.mark.parametrize("protocol", [IgnoresTheList, IgnoresTheListAndWaivesAnotherRule])
def test_a_wrong_leader_fails_the_check_unless_its_own_rule_is_waived(protocol):
    c = pay(cluster(protocol=protocol, settings=LISTED))
    with pytest.raises(CheckFailed):
        c.check("safety")
    (finding,) = specification_of(c.result()).findings
    assert (finding.node, finding.category) == ("r0", "rule 3")
    assert f"waives={(3, *protocol.DECLARATION.waives)}" in finding.what


def test_a_finding_names_the_rule_and_the_waiver_with_which_the_variant_passes():
    way_out = "if your variant leaves this rule on purpose, declare waives=(18,) in its DECLARATION"
    with pytest.raises(CheckFailed, match=f"rules 18 to 20: .*; {re.escape(way_out)}"):
        pay_under_a_cheating_primary(LeavesEarly).check()
    verdict = specification_of(pay_under_a_cheating_primary(WaivesLeavingEarly).check())
    assert verdict.judged
    assert verdict.detail.endswith("waived rules: 19")


def test_a_finding_about_the_shipped_replica_offers_no_waiver(monkeypatch):
    monkeypatch.setattr(Committee, "primary", lambda self, view: self.ids[view % self.n])
    (finding,) = specification_of(pay(cluster(settings=LISTED)).result()).findings
    assert finding.category == "rule 3"
    assert "waives" not in finding.what


def test_a_saved_run_names_the_specification_only_if_it_failed_and_then_fails_too(tmp_path):
    assert pay(cluster()).scenario.expect.specification is None
    c = pay(cluster(protocol=IgnoresTheList, settings=LISTED))
    c.save(tmp_path / "wrong-leader.toml")
    assert c.scenario.expect.specification
    assert c.reproduces()
    assert not specification_of(chainsim.run(tmp_path / "wrong-leader.toml").summary).ok
    with pytest.raises(CheckFailed):
        c.check("specification")


@pytest.mark.parametrize("options", [{"protocol": "qbft"}, {"quorum": 4}])
def test_a_scenario_cannot_expect_a_specification_that_does_not_apply(options):
    with pytest.raises(WrongUse, match=r"expect\.specification"):
        cluster(settings={"expect.specification": True}, **options)


def test_real_processes_refuse_a_scenario_that_expects_the_specification():
    with pytest.raises(Impossible, match=r"expect\.specification"):
        possible(cluster(settings={"expect.specification": True}).scenario, skip_faults=True)


@pytest.mark.parametrize(
    ("protocol", "remedy"),
    [
        (WaivesAnUnknownRule, "3, 4, 5"),
        (WaivesWithoutATuple, "write a tuple"),
        (WaivesUnderQbft, "remove that"),
    ],
)
def test_a_waiver_that_could_have_no_effect_is_refused(protocol, remedy):
    with pytest.raises(WrongUse, match=remedy):
        cluster(protocol=protocol)


def test_exactly_the_rules_that_the_specification_reports_can_be_waived():
    reported = set()
    for path in (ROOT / "chainsim/checks/pbft_specification").glob("*.py"):
        for fault in re.findall(r'"(rules? \d[^":]*): ', path.read_text("utf-8")):
            reported.update(rule_numbers(fault))
    assert reported == set(WAIVABLE_RULES)


class SendsBeforePersisting(Replica):
    DECLARATION = Replica.DECLARATION

    def handle(self, event):
        return sorted(super().handle(event), key=lambda effect: isinstance(effect, Persist))


def test_a_vote_that_leaves_before_its_record_is_durable_breaks_rule_23():
    c = pay(cluster(protocol=SendsBeforePersisting))
    (finding,) = specification_of(c.result()).findings
    assert (finding.node, finding.category) == ("r0", "rule 23")
    assert "waives" not in finding.what
