"""A file with top-level ``parties`` implies its market and its end."""

import tomllib
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.report.wording.summary.overview import overview_of
from chainsim.testing import cluster
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import ScenarioErrors, brief_toml, resolved_toml
from tests.options import load, load_text

SECOND = 1_000_000
PARTIES = 'parties = ["alice", "bob"]\n'
ISSUE = '{ issue = "100 USD", to = "alice" }'
PAY = 'pay = "10 USD", from = "alice", to = "bob"'
STORY = f'steps = [{ISSUE}, {{ at = "6s", {PAY} }}]\nfaults = ["crash node=leader at=5s"]\n'
TINY = PARTIES + STORY
LONG_FORM = """duration = "66s"
awaits_steps = true
validators = 4
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "central-bank", role = "central-bank" },
  { id = "bank", role = "bank" },
  { id = "alice", role = "investor", custodian = "bank" },
  { id = "bob", role = "investor", custodian = "bank" },
]
"""


def test_the_smallest_file_equals_its_long_form() -> None:
    assert replace(load_text(TINY), implied=None) == load_text("\n" + STORY + LONG_FORM)


def test_the_smallest_file_runs_as_a_dict_and_its_heading_shows_what_was_implied() -> None:
    balance = [{"account": "bob", "amount": "10 USD"}]
    run = chainsim.run(tomllib.loads(TINY) | {"expect": {"balance": balance}})
    assert run.ok
    assert overview_of(run.summary, run.scenario).implied == (
        "Implied: a central bank, a bank that keeps the investors, USD and an end a minute after "
        "the last step or fault."
    )


@pytest.mark.parametrize(
    ("steps", "genesis", "added"),
    [
        ('{ seize = "60 USD", from = "alice", to = "bob" }', "", "regulator"),
        ('{ halt = "ledger" }, { resume = "ledger" }', "", "regulator"),
        ('{ freeze = "alice", amount = "5 USD", by = "regulator" }', "", "regulator"),
        (
            '{ issue = "100 USD BILL", to = "alice", price = 96 }',
            'genesis.series = [{ id = "BILL", instrument = "bill", maturity_date = 2026-12-01 }]',
            "ministry",
        ),
        (
            '{ issue = "5 oz GOLD", to = "alice" }, { redeem = "1 oz GOLD", from = "alice" }',
            'genesis.series = [{ id = "GOLD", instrument = "commodity" }]',
            "ministry vault",
        ),
    ],
)
def test_the_smallest_file_gets_the_authority_that_it_needs(steps, genesis, added) -> None:
    scenario = load_text(f"{PARTIES}steps = [{ISSUE}, {steps}]\n{genesis}")
    ids = {party.id for party in scenario.genesis.parties}
    assert ids == {"central-bank", "bank", "alice", "bob", *added.split()}
    assert chainsim.run(scenario).ok


def test_a_seizure_without_an_order_executes_a_freeze_without_one() -> None:
    freeze = '{ freeze = "alice", amount = "5 USD" }'
    seizure = '{ seize = "4 USD", from = "alice", to = "bob" }'
    run = chainsim.run(load_text(f"{PARTIES}steps = [{ISSUE}, {freeze}, {seizure}]"))
    alice = run.chain.holders("USD").holders[0]
    assert (run.ok, alice.owner, alice.partitions["frozen"].major) == (True, "alice", 1)


def test_a_saved_copy_loads_as_the_same_scenario() -> None:
    scenario = load_text(f"{TINY}genesis.rules_version = {LATEST_RULES}")  # as a brief copy has it
    assert load_text(resolved_toml(scenario), stored=True) == scenario
    assert load_text(brief_toml(scenario)) == scenario


def test_the_kit_pays_in_the_smallest_market() -> None:
    c = cluster(scenario=TINY)
    c.run_for("2s")
    assert c.party("alice").pay("5 USD", to="bob").ok
    c.run_for("2m")
    assert c.party("bob").balance().free("USD") == 15_00
    c.check()


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("", 60),
        (f'steps = [{ISSUE}, {{ at = "2h", {PAY} }}]', 7260),
        (f'steps = [{ISSUE}, {{ at = "10:30", {PAY} }}]', 37_860),
        (f'calendar.hours = "09:00-17:00"\nsteps = [{ISSUE}]', 9 * 3600 + 60),
        ('faults = ["crash v1 at=5s for=10m"]', 665),
        ('faults = ["crash v1 at=5s for=1s every=10s until=100s"]', 160),
        (f'steps = [{{ at = "6s", {PAY} }}]\nfaults = ["crash v1 when=prepared for=5m"]', 366),
        ('workload = [{ kind = "requests", rate = "1/s", stop = "1h" }]', 3660),
        (f'duration = "10s"\n{STORY}', 10),
    ],
)
def test_the_run_ends_a_minute_after_the_last_step_or_fault(text: str, seconds: int) -> None:
    assert load_text(PARTIES + text).duration == seconds * SECOND


PAYMENTS = f"steps = [{ISSUE}{', { pay = "1 USD", from = "alice", to = "bob" }' * 14}]\n"
SLOW_BLOCKS = PARTIES + PAYMENTS + 'consensus.block_interval = "5s"\n'


@pytest.mark.parametrize(
    "text",
    [
        SLOW_BLOCKS,
        PARTIES + PAYMENTS + 'faults = ["slow-fsync nodes=all factor=500 at=0s"]',
        SLOW_BLOCKS + 'faults = ["crash nodes=v1,v2 at=2s for=5m"]',
    ],
    ids=["slow blocks", "slow disks", "after an outage"],
)
def test_an_implied_end_follows_the_result_of_the_last_step(text: str) -> None:
    run = chainsim.run(text)
    assert (run.ok, run.summary.transactions.final) == (True, 15)
    assert run.summary.virtual_time_us > load_text(text).duration


def test_a_stated_duration_cuts_the_steps_off() -> None:
    summary = chainsim.run(SLOW_BLOCKS + 'duration = "1m"').summary
    assert (summary.virtual_time_us, summary.exit_code) == (60 * SECOND, 1)


@pytest.mark.parametrize("nodes", ["v1,v2", "alice"])
def test_an_implied_end_does_not_wait_for_a_step_that_can_get_no_result(nodes: str) -> None:
    steps = f'steps = [{ISSUE}, {{ at = "6s", {PAY} }}]\n'
    run = chainsim.run(f'{PARTIES}{steps}faults = ["crash nodes={nodes} at=5s"]')
    assert (run.ok, run.summary.virtual_time_us) == (False, 66 * SECOND)


def test_an_added_fault_lengthens_the_run_without_raising_its_uptime() -> None:
    scenario = load_text(TINY, overrides=["--validators=7", "--fault=crash v2 at=100s"])
    assert len(scenario.validators) == 7
    assert (scenario.duration, scenario.lengthened_from) == (160 * SECOND, 66 * SECOND)


@pytest.mark.parametrize(
    ("amounts", "currencies"),
    [
        ([], ("USD",)),
        (["1m EUR", "JPY 500", "2 EUR"], ("EUR", "JPY")),
        (["€5", "10 gbp"], ("EUR", "GBP")),
    ],
)
def test_the_currencies_are_those_issued(amounts: list[str], currencies: tuple[str, ...]) -> None:
    steps = ", ".join(f'{{ issue = "{amount}", to = "bob" }}' for amount in amounts)
    assert load_text(f"{PARTIES}steps = [{steps}]").genesis.currencies == currencies


def test_an_ambiguous_sign_implies_no_currency() -> None:
    with pytest.raises(ScenarioErrors, match=r"may mean INR or .*PKR"):
        load_text(PARTIES + 'steps = [{ issue = "Rs 5 crore", to = "bob" }]')


def test_overrides_change_what_is_implied() -> None:
    changes = ['parties=["alice", "bob", "cy"]', "steps[1].at=1m", "steps[0].issue=9 EUR"]
    scenario = load_text(TINY, overrides=[*changes, "steps[1].pay=1 EUR"])
    assert (scenario.duration, scenario.genesis.currencies) == (120 * SECOND, ("EUR",))
    assert scenario.genesis.parties[-1].id == "cy"


def test_a_variant_changes_the_steps_and_parties_of_the_smallest_file(tmp_path: Path) -> None:
    (tmp_path / "tiny.toml").write_text(TINY, encoding="utf-8")
    (tmp_path / "later.toml").write_text(
        'extends = "tiny.toml"\nsteps = [{ at = "1m", issue = "1 EUR", to = "east" }]\n'
        'genesis.parties = [{ id = "east", role = "bank" }, { id = "bob", city = "dubai" }]',
        encoding="utf-8",
    )
    scenario = load(str(tmp_path / "later.toml"))
    parties = {party.id: party for party in scenario.genesis.parties}
    assert parties.keys() == {"east", "bob", "alice", "bank", "central-bank"}
    assert (parties["bob"].custodian, parties["bob"].city) == ("bank", "dubai")
    assert (scenario.duration, scenario.genesis.currencies) == (120 * SECOND, ("EUR",))


# Old version: one case is the refusal of a short form under a schema that lacks it.
@pytest.mark.parametrize(
    ("text", "path", "words"),
    [
        (TINY + 'extends = "quick"', "parties", "extends"),
        (TINY + 'extends = "programme"', "parties", "extends"),
        (TINY + "genesis.parties = []", "parties", "genesis.parties lists"),
        (TINY + 'genesis.include = "cash"', "parties", "include"),
        (TINY + "schema = 5", "parties", "needs schema 6"),
        ('parties = [{ id = "alice" }]', "parties", "belong in genesis.parties"),
        ('parties = "banks.csv"', "parties", "belong in genesis.parties"),
        ('parties = ["Alice"]', "parties[0]", "lower-case"),
        ('parties = ["a", "b", "a"]', "parties[2]", "parties[0] also has it"),
        ('parties = ["ministry"]', "parties[0]", "only investors"),
        (TINY.replace("10 USD", "10 EUR"), "steps[1].pay", "no step issues EUR"),
        (TINY.replace('"bob" }', '"bop" }'), "steps[1].to", 'did you mean "bob"'),
        (TINY.replace('"6s"', '"6"'), "steps[1].at", "unit"),
        (TINY + 'calendar.day = "0s"', "calendar.day", "above zero"),
        (STORY, "parties", 'add parties = ["alice", "bob"]'),
        (TINY.replace("parties", "party"), "party", 'did you mean "parties"'),
    ],
)
def test_one_mistake_gives_one_error(text: str, path: str, words: str) -> None:
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(text)
    [error] = refusal.value.errors
    assert error.path == path
    assert words in error.message


def test_a_load_without_a_stop_needs_a_duration() -> None:
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(TINY + 'workload = [{ kind = "requests", rate = "1/s" }]')
    assert {error.path for error in refusal.value.errors} == {"duration", "workload[0].stop"}


def test_a_guessed_code_leads_to_the_right_one() -> None:
    def overdraft(code: str):
        return load_text(f'{PARTIES}steps = [{{ {PAY}, expect_code = "{code}" }}]')

    with pytest.raises(ScenarioErrors, match="run the step without expect_code to see its code"):
        overdraft("E_INSUFFICIENT_FUNDS")
    lines = chainsim.run(overdraft("E_FUNDS")).summary.expectations
    [step] = [line.step for line in lines if line.step]
    assert step.code == "E_FREE_BAL"
    assert step.result == "was meant to fail with E_FUNDS, but failed differently"
