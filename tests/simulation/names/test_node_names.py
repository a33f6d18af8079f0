"""The names of nodes outside the target of a fault, and names that could mean several things."""

import pytest

from chainsim.dashboard.actions.commands import execute
from chainsim.studies.stress.outages.targets import partly_tested_notes, target_selectors
from chainsim.support.exit_codes import Refused
from chainsim.testing import cluster
from scenarios.loading.reading.fault_line import read_fault_line
from tests.options import api_load, load
from tests.unit.dashboard.support import live, until

GROWN = ["--validators=5", "consensus.signatures=fast"]


@pytest.mark.slow
def test_file_takes_names_and_positions_in_every_field_for_nodes():
    def written(one, other):
        trigger = f'when={{event="sent", node="{one}"}}'
        return [
            *GROWN,
            f'faults=[{{kind="partition", groups=[["{one}"]], bridge=["{other}"], {trigger}}}]',
            f'expect.culprits=["{other}"]',
            f'clients.via=["{one}", "{other}"]',
            f'steps=[{{at="9s", expel="{other}"}}]',
        ]

    by_id = load("sandbox", written("central-bank", "exchange-b"))
    assert load("sandbox", written("v1", "Exchange B")) == by_id


@pytest.mark.parametrize("word", ["leader", "all", "v1", "2"])
def test_id_in_a_file_goes_before_any_other_meaning(word):
    settings = [f'observers=[{{id="{word}", city="dubai"}}]']
    settings.append(f'faults=[{{kind="crash", node="{word}", at="1s"}}]')
    assert load("sandbox", settings).faults[0].node == word


def test_position_in_an_option_keeps_its_meaning_beside_a_newcomer_with_that_id():
    settings = ['steps=[{at="9s", admit="v1"}]', "--fault=crash v1"]
    assert load("sandbox", settings).faults[0].node == "central-bank"


def test_name_of_two_nodes_is_refused():
    twin = 'observers=[{id="spare", name="Exchange A", city="dubai"}]'
    with pytest.raises(Refused, match="is the name of exchange-a and spare; give one id"):
        api_load("sandbox", [twin, '--fault=crash node="Exchange A"'])


@pytest.mark.slow
@pytest.mark.parametrize("node", ["city:Karachi", "owner:exchange-a", "all", "2"])
def test_selector_means_the_same_in_a_file_at_the_prompt_and_in_the_kit(node):
    base = load("programme")
    (fault,) = load("programme", [f'faults=[{{kind="crash", node="{node}", at="5s"}}]']).faults
    assert read_fault_line(f"crash node={node}", base, 5_000_000) == fault
    network = cluster(scenario=base)
    network.fault("crash", node=node, at="5s")
    network.run_for("5s")
    assert network.scenario.faults == (fault,)


def test_readings_of_the_kit_take_positions_and_the_leader():
    network = cluster(4)
    network.isolate("v3")
    network.submit("payment")
    network.run_until("executed", node="v1")
    assert network.history("v1") == ("payment",)
    assert network.chain("v1") == network.chain("r1") != network.chain("v3")
    assert network.replica("leader") is network.replica("r0")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["v0", "leader", '"Ministry of Finance"'])
def test_prompt_heals_and_expels_a_node_by_any_name(name):
    run = live(load("sandbox", GROWN))
    execute(run, "slow factor=2", "ministry")
    until(run, 1_000)
    assert execute(run, f"heal {name}", "ministry").startswith("healed")
    execute(run, f"expel {name}", "ministry")
    assert run.recording.verbs[-1].expel == "ministry"


ONLY_VALIDATOR = (
    "Only the validator ministry was tested; for the party, use --targets ministry.desk."
)
ONLY_PARTY = "Only the party ministry was tested; for its validator, use --targets ministry."


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (["ministry"], [ONLY_VALIDATOR]),
        (["v0"], [ONLY_VALIDATOR]),
        (["Ministry of Finance"], [ONLY_PARTY]),
        (["ministry", "ministry.desk"], []),
        (["bank-a", "validator"], []),
    ],
)
def test_stress_says_which_half_of_an_institution_it_tested(words, expected):
    market = load("sandbox")
    assert list(partly_tested_notes(market, words, target_selectors(market, words))) == expected
