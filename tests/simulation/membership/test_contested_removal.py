"""Changes of membership that Byzantine validators oppose, or have to sign."""

import pytest

import chainsim
from chainsim.report.wording.summary.network_tables import fault_table
from scenarios.plan.submissions import plan_of
from tests.cases import sized
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import told

REMOVAL = {"kind": "remove-validator", "node": "v0", "at": "2s"}


def coalition(size, behaviour="veto", **timing):
    nodes = [f"v{index}" for index in range(size)]
    fault = {"kind": "byzantine", "behaviour": behaviour, "transactions": ["FREEZE"]}
    return fault | {"nodes": nodes} | timing


def network(*faults, n=7, protocol="pbft", steps=()):
    return chainsim.load(
        {
            "schema": 6,
            "name": "removal",
            "duration": "10s",
            "consensus": {"protocol": protocol, "signatures": "fast"},
            "validators": [{"id": f"v{index}"} for index in range(n)],
            "workload": [{"kind": "script", "steps": list(steps)}] if steps else [],
            "faults": list(faults),
            "expect": {"safety": "ignore", "liveness": "ignore"},
        }
    )


def scripted_removal(**signers):
    body = {"change": "remove", "validator": "v0"}
    return {"at": "2s", "from": "v1", "tx": "VALIDATOR_UPDATE", "body": body} | signers


def removed_and_text(scenario):
    summary = chainsim.run(scenario).summary
    removed = [node.id for node in summary.nodes if node.removed]
    deeds = [row[1].text for row in fault_table(summary).rows]
    return removed, ". ".join((told(summary, scenario), *deeds, *events(summary, scenario)))


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["qbft", *sized([], ["pbft"])])
def test_three_of_seven_survive_a_removal_by_not_signing(protocol):
    removed, story = removed_and_text(network(coalition(3), REMOVAL, protocol=protocol))
    assert not removed
    vote = "the removal of v0: refused (E_QUORUM), with 4 honest signatures and 5 required"
    assert f"{vote}; v1 and v2 refused to sign" in story
    assert "it never" not in story
    assert "did nothing" not in story


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.slow
def test_a_refusal_to_sign_is_an_effect_of_the_fault():
    summary = chainsim.run(network(coalition(3), REMOVAL)).summary
    fault, removal = summary.effective_faults
    assert removal.refusers == fault.refusers
    assert "v2: refused to sign a removal" in fault.what_each_did(summary.clock)


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.slow
def test_two_of_seven_cannot_prevent_a_removal():
    removed, story = removed_and_text(network(coalition(2), REMOVAL))
    assert removed == ["v0"]
    assert "v0: accepted, with 5 honest signatures and 5 required; v1 refused to sign" in story


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("censors", "is_needed"),
    [
        (coalition(3, "censor"), True),
        (coalition(2, "censor"), False),
        (coalition(3, "censor", at="5s"), False),
    ],
)
def test_the_summary_says_if_a_removal_needed_byzantine_signatures(censors, is_needed):
    removed, story = removed_and_text(network(censors, REMOVAL))
    assert removed == ["v0"]
    assert ("contested vote" in story) is is_needed
    assert ("accepted, with 4 honest signatures and 5 required" in story) is is_needed
    assert ("assumes that the Byzantine v1 and v2 agreed to sign" in story) is is_needed


@pytest.mark.slow
def test_members_neither_send_nor_sign_a_scripted_removal():
    step = scripted_removal(cosigners=["v2", "v4", "v5", "v6"])
    scenario = network(coalition(3), steps=[step])
    (planned,) = plan_of(scenario)
    assert (planned.party, planned.cosigners) == ("v4", ("v5", "v6"))
    removed, story = removed_and_text(scenario)
    assert not removed
    assert "with 3 honest signatures and 5 required" in story


@pytest.mark.parametrize(
    ("timing", "about", "signatures"),
    [
        ({"at": "2s"}, "v0", 4),
        ({"at": "3s"}, "v0", 6),
        ({"at": "1s", "until": "2s"}, "v0", 6),
        ({"at": "0s", "for": "1s", "every": "2s"}, "v0", 4),
        ({}, "v6", 6),
    ],
)
def test_members_refuse_only_a_members_removal_during_their_fault(timing, about, signatures):
    (planned,) = plan_of(network(coalition(3, **timing), REMOVAL | {"node": about}))
    assert 1 + len(planned.cosigners) == signatures


def test_a_member_that_survived_signs_later_changes():
    _, later = plan_of(network(coalition(3), REMOVAL, REMOVAL | {"node": "v6", "at": "3s"}))
    assert "v0" in (later.party, *later.cosigners)
