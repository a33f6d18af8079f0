"""Which expectations an option drops, and those that must not pass idly."""

import warnings

import pytest

import chainsim as api
from chainsim.testing import cluster
from scenarios.errors import ScenarioErrors
from scenarios.loader import brief_toml, resolved_toml
from tests.options import load, load_text

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "market"
duration = "100s"
validators = 4
consensus.signatures = "fast"
calendar.start = 2027-06-07
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.series = [{ id = "BOND", instrument = "bond", maturity_date = 2030-06-10 }]
genesis.parties = [
  { id = "ministry", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "east", role = "exchange" },
  { id = "west", role = "exchange" },
  { id = "bank", role = "bank", balance = ["300 USD"] },
  { id = "ann", role = "investor", custodian = "east", balance = ["40 USD", "2000 USD BOND"] },
  { id = "bob", role = "investor", custodian = "east", balance = ["40 USD"] },
]
"""
PAYMENT = 'steps = [{ at = "6s", pay = "1 USD", from = "bank", to = "bob" }]\n'
LIMITED = PAYMENT + 'expect.metric = ["longest outage <= 1s"]\n'
CRASH = "--fault=crash node=primary at=5s for=10s"
FREEZE = '{ at = "1s", freeze = "ann" }'
BAR = '{ at = "2s", from = "regulator", tx = "PARTY_BAR", body = { party = "bob", order = "ban" } }'
MOVE = '{ at = "9s", move = "east", to = "west", expect_code = "E_FROZEN" }'


def ran(text, *settings):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return api.run(load_text(MARKET + text, overrides=settings))


def line_of(run, subject):
    return [line for line in run.summary.expectations if line.subject == subject][-1]


def ending(run):
    return run.exit_code, run.summary.outcome.tone


def test_a_step_that_an_added_fault_lets_through_fails_the_run():
    steps = """steps = [
      { at = "5s", suspend = "east" },
      { at = "7s", pay = "40 USD", from = "bank", to = "bob", expect_code = "E_LICENCE" },
    ]"""
    run = ran(steps, "--fault=crash node=regulator at=4s for=4s")
    assert ending(run) == (1, "bad")
    assert line_of(run, "verb").step.code == "OK"


@pytest.mark.parametrize("save", [brief_toml, resolved_toml])
def test_a_missed_limit_also_fails_the_saved_scenario_and_check(save):
    saved = load_text(save(ran(LIMITED, CRASH).scenario))
    run, net = api.run(saved), cluster(scenario=saved)
    assert ending(run) == (1, "bad")
    net.run_for("30s")
    for check in (run.check, net.check):
        with pytest.raises(AssertionError, match="longest outage"):
            check()


@pytest.mark.parametrize(
    ("setting", "code"), [("--limit=longest outage <= 9s", 1), ("expect.metric=[]", 0)]
)
def test_limit_adds_to_the_limits_of_the_file_and_set_replaces_them(setting, code):
    assert ran(LIMITED, CRASH, setting).exit_code == code


@pytest.mark.parametrize(
    ("expectation", "is_met"),
    [
        ('within = "1s"', False),
        ('within = "9s"', True),
        ('sometimes = ["misbehaviour"]', False),
        ('sometimes = ["view-change"]', True),
        ('finality_p99 = "1s"', False),
        ('culprits = ["v1"]', False),
        ('metric = ["view changes == 0", "height >= 1"]', False),
    ],
)
def test_the_users_expectations_are_judged_beside_an_added_fault(expectation, is_met):
    assert ran(f"{PAYMENT}expect.{expectation}\n", "--fault=crash node=primary at=5s").ok == is_met


@pytest.mark.parametrize(
    "option", ["--fault=crash", "--validators=5", "--rate=3/s", "--duration=9s"]
)
def test_an_option_drops_only_what_a_variant_inherits_from_a_shipped_scenario(option, tmp_path):
    (tmp_path / "base.toml").write_text('extends = "quick"\nexpect.min_height = 2\n')
    (tmp_path / "top.toml").write_text('extends = "base.toml"\nexpect.finality_p99 = "9s"\n')
    for options in (["expect.within=7s", option], [option, "expect.within=7s"]):
        expect = load(str(tmp_path / "top.toml"), options).expect
        assert (expect.min_height, expect.finality_p99, expect.within) == (2, 9_000_000, 7_000_000)
        assert expect.max_view_changes is None
    assert load(str(tmp_path / "top.toml"), ["seed=2"]).expect.max_view_changes == 0


def test_a_refusal_that_a_shipped_scenario_names_stays_allowed():
    named = {(it.tx, it.code) for it in load("double-spender").expect.receipts if it.code != "OK"}
    kept = load("double-spender", ["--validators=5"]).expect.receipts
    assert named
    assert {(it.tx, it.code, it.count, it.min) for it in kept} == {(*it, None, 0) for it in named}


def test_a_file_saved_with_advisory_expectations_keeps_its_verdict():
    old = 'expect.set_aside = ["min_height"]\nexpect.advisory.min_height = 999\n'
    assert ending(ran(PAYMENT + old)) == (0, "good")


def test_a_balance_whose_party_a_change_has_removed_is_refused():
    text = 'steps = [{ onboard = "cy", by = "east" }]\n'
    text += 'expect.balance = [{ account = "cy", amount = "0 USD" }]'
    with pytest.raises(ScenarioErrors, match='unknown account "cy"'):
        ran(text, "--validators=5", PAYMENT.strip())


def test_a_malformed_limit_is_reported_at_its_place_in_the_file():
    with pytest.raises(ScenarioErrors, match=r"expect\.metric\[0\]"):
        ran('expect.metric = ["quick"]', CRASH)


@pytest.mark.parametrize(
    ("step", "faults", "code"),
    [
        ("", "", None),
        ('{ at = "2s", freeze = "bob" },', "", None),
        (
            f"{BAR},",
            "",
            "E_UNVERIFIED",
        ),
        ("", '{ kind = "crash", node = "bob", at = "2s" }', "no result"),
    ],
)
def test_the_expected_refusal_of_a_move_excuses_no_other_ending(step, faults, code):
    run = ran(f"steps = [{FREEZE}, {step} {MOVE}]\nfaults = [{faults}]")
    assert ending(run) == ((1, "bad") if code else (0, "good"))
    if code:
        assert line_of(run, "verb").got.endswith(f"it also failed for bob ({code})")


@pytest.mark.parametrize(
    ("account", "amount", "code"),
    [("ann", 0, 1), ("ann", 40, 0), ("ann/west", 0, 1), ("bob", 40, 0), ("bob/cash", 0, 0)],
)
def test_an_account_that_a_move_never_opened_meets_no_balance(account, amount, code):
    balance = f'expect.balance = [{{ account = "{account}", amount = "{amount} USD" }}]'
    assert ran(f"steps = [{FREEZE}, {MOVE}]\n{balance}").exit_code == code


@pytest.mark.parametrize(
    ("amount", "expected"), [(15, (0, "good")), (0, (1, "bad")), (1, (1, "bad"))]
)
def test_a_name_covers_what_two_moves_have_left_behind(amount, expected):
    body = '{ account = "ann/cash", amount = "15 USD", order = "writ" }'
    text = f"""steps = [
      {{ at = "1s", from = "cb", tx = "FREEZE", body = {body} }},
      {{ at = "5s", move = "east", to = "west" }},
      {{ at = "9s", move = "west", to = "bank" }},
    ]
    expect.balance = [{{ account = "ann", amount = "{amount} USD", partition = "frozen" }}]"""
    assert ending(ran(text)) == expected


@pytest.mark.parametrize("face", [1000, 3000])
def test_a_limit_on_money_names_the_failed_securities_that_it_leaves_out(face):
    step = f'{{ pay = "{face} USD BOND", from = "ann", to = "bob" }}'
    run = ran(f'steps = [{step}]\nexpect.metric = ["unsettled value <= 0 USD"]', CRASH)
    assert line_of(run, "metric").is_met
    assert ("unsettled value doesn't cover 3,000.00 USD of BOND" in run.verdict) == (face > 2000)
