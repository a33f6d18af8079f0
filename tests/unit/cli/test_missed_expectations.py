"""Expectations that are missed without failing the run, and those that must not pass idly."""

import json
import warnings
from pathlib import Path

import pytest

import chainsim as api
from chainsim.testing import MissedExpectation, cluster
from scenarios.errors import ScenarioErrors
from scenarios.loader import brief_toml, load_text, resolved_toml
from scenarios.loading.stage1_read.by_hand import with_advisory_expectations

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


def test_a_step_that_an_added_fault_lets_through_is_named():
    steps = """steps = [
      { at = "5s", suspend = "east" },
      { at = "7s", pay = "40 USD", from = "bank", to = "bob", expect_code = "E_LICENCE" },
    ]"""
    run = ran(steps, "--fault=crash node=regulator at=4s for=4s")
    assert ending(run) == (0, "warning")
    assert "misses 1 expectation: pay 40 USD from bank to bob" in run.verdict


@pytest.mark.parametrize("save", [brief_toml, resolved_toml])
def test_a_missed_limit_only_warns_in_the_saved_scenario_and_in_check(save):
    saved = load_text(save(ran(LIMITED, CRASH).scenario))
    run, net = api.run(saved), cluster(scenario=saved)
    assert ending(run) == (0, "warning")
    net.run_for("30s")
    for check in (run.check, net.check):
        with pytest.warns(MissedExpectation, match="longest outage"):
            check()


def test_commands_show_a_missed_limit_and_exit_with_zero(chainsim):
    Path("market.toml").write_text(MARKET + LIMITED)
    command = "run", "market.toml", CRASH
    assert "! missed  longest outage" in chainsim(*command, "--junit", "run.xml").stdout
    assert "missed, which" in Path("run.xml").read_text()
    line = json.loads(chainsim(*command, "--json").stdout)["expectations"][-1]
    assert (line["ok"], line["missed"]) == (True, True)
    chainsim("report", "@last", "-o", "page.html")
    assert "! missed" in Path("page.html").read_text(encoding="utf-8")
    varied = chainsim(*command, "--validators", "4,5", "--strict", "--jobs", "1")
    assert varied.returncode == 0
    assert "2 of 2 runs: missed longest outage" in varied.stdout


def test_a_typed_command_moves_the_same_expectations_as_an_option():
    typed = with_advisory_expectations(with_advisory_expectations(load_text(MARKET + LIMITED)))
    assert typed.expect == load_text(MARKET + LIMITED, overrides=[CRASH, CRASH]).expect


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("--limit=longest outage <= 2s", (1, "bad")),
        ("--limit=longest outage <= 9s", (0, "warning")),
        ("expect.metric=[]", (0, "good")),
    ],
)
def test_limit_adds_to_the_limits_of_the_file_and_set_replaces_them(setting, expected):
    assert ending(ran(LIMITED, CRASH, setting)) == expected


@pytest.mark.parametrize(
    ("expectation", "missed"),
    [
        ('within = "1s"', ("within",)),
        ('within = "9s"', ()),
        ('sometimes = ["misbehaviour"]', ("sometimes",)),
        ('sometimes = ["view-change"]', ()),
        ('finality_p99 = "1s"', ("finality_p99",)),
        ('culprits = ["v1"]', ("culprits",)),
        ('metric = ["view changes == 0", "height >= 1"]', ("view changes",)),
    ],
)
def test_keys_about_the_network_are_named_if_missed_and_leave_the_verdict(expectation, missed):
    text = f"{PAYMENT}expect.{expectation}\n"
    run = ran(text, "--fault=crash node=primary at=5s")
    assert ending(run) == (0, "good")
    assert line_of(run, "set_aside").missed_keys == missed
    assert ran(text + 'faults = [{ kind = "crash", node = "primary", at = "5s" }]').ok != bool(
        missed
    )


def test_a_missed_key_that_is_set_aside_is_named_in_every_closing_text(chainsim, tmp_path):
    path, words = tmp_path / "slow.toml", "but not required after your changes: finality_p99"
    path.write_text('extends = "sandbox"\nexpect.finality_p99 = "1s"\n', "utf-8")
    options = ("run", str(path), "--fault", "crash node=primary at=2s")
    for further in (("--out", str(tmp_path)), ("--vary", "consensus.signatures=fast")):
        assert words in " ".join(chainsim(*options, *further).stdout.split())
    (folder,) = tmp_path.glob("*-1-*")
    chainsim("report", str(folder))
    assert words in (folder / "report.html").read_text("utf-8").partition("</header>")[0]


def test_a_balance_whose_party_a_change_has_removed_is_missed():
    text = 'steps = [{ onboard = "cy", by = "east" }]\n'
    text += 'expect.balance = [{ account = "cy", amount = "0 USD" }]'
    run = ran(text, "--validators=5", PAYMENT.strip())
    assert ending(run) == (0, "warning")
    assert 'unknown account "cy"' in line_of(run, "balance").got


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
    assert ending(run) == (0, "warning" if code else "good")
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
