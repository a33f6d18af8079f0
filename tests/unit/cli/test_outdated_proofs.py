"""A proof lists the holdings of its own block, and its maker learns if later blocks differ."""

import json
import shutil

import pytest

import chainsim as api
from scenarios.loader import load_text
from tests.stored.runs import RUNS, VERBS

pytestmark = pytest.mark.slow

WITHOUT_QUORUM = """
schema = 6
name = "without-quorum"
duration = "20s"
validators = 4
calendar.start = 2027-03-01
consensus.checkpoint_interval = 2
faults = [{ kind = "crash", node = "v2", at = "6s" }, { kind = "crash", node = "v3", at = "6s" }]
[genesis]
include = "none"
currencies = ["USD", "EUR", "GBP"]
parties = [
  { id = "mof", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "reg", role = "licensor" },
  { id = "ash", role = "bank", balance = ["90 USD", "50 EUR"] },
  { id = "elm", role = "bank", balance = ["10 USD"] },
  { id = "fir", role = "bank", balance = ["2 EUR"] },
]
[[workload]]
kind = "script"
steps = [
  { at = "1s", from = "cb", tx = "DAY_OPEN", body = { date = 2027-03-01 } },
  { at = "2s", from = "ash", tx = "NOOP", body = {} },
  { at = "3s", from = "%s", tx = "%s", body = { %s } },
]
"""
GIFT = "ash", "TRANSFER", 'source = "ash/cash", target = "elm/cash", amount = "50 EUR"'


def run_ending_with(step):
    """The folder of a run in which no checkpoint signs ``step``."""
    return api.run(load_text(WITHOUT_QUORUM % step), out="runs").folder


def made(chainsim, folder, name):
    """The fact of a new proof, and whether it is called out of date."""
    done = chainsim("show", str(folder), name, "--proof", "proof.json", "--json")
    assert done.returncode == 0, done.stderr
    shown = json.loads(done.stdout)
    return shown["fact"], any("is out of date" in note for note in shown["notes"])


def test_an_assets_proof_has_a_holder_who_left_after_its_block(chainsim):
    fact, is_outdated = made(chainsim, run_ending_with(GIFT), "EUR")
    held = {it["account"]: it["minor"] for it in fact["holdings"]}
    assert (held, fact["supply"], is_outdated) == ({"ash/cash": 5000, "fir/cash": 200}, 5200, True)


@pytest.mark.parametrize(
    ("step", "changed"),
    [
        (GIFT, {"ash", "elm", "EUR"}),
        (("reg", "FREEZE", 'party = "ash", order = "1"'), {"ash", "EUR"}),
        (("reg", "FREEZE", 'account = "elm/cash", order = "1"'), {"elm"}),
        (("cb", "CASH_MINT", 'account = "elm/cash", amount = "1 EUR"'), {"elm", "EUR"}),
        (("cb", "DAY_OPEN", "date = 2027-03-02"), {"ash", "elm", "EUR"}),
        (("ash", "NOOP", ""), set()),
    ],
)
def test_a_proof_is_out_of_date_exactly_if_one_of_its_facts_changed(chainsim, step, changed):
    folder = run_ending_with(step)
    assert {name for name in ("ash", "elm", "EUR") if made(chainsim, folder, name)[1]} == changed


@pytest.mark.parametrize(
    ("step", "name"),
    [
        (("ash", "ACCOUNT_OPEN", 'id = "ash/new", owner = "ash"'), "ash/new"),
        (("cb", "CASH_MINT", 'account = "elm/cash", amount = "1 GBP"'), "GBP"),
    ],
)
def test_what_began_after_the_last_checkpoint_has_no_proof(chainsim, step, name):
    done = chainsim("show", str(run_ending_with(step)), name, "--proof", "proof.json")
    assert done.returncode == 2
    assert "no holdings to prove at block 2" in " ".join(done.stderr.split())


def test_a_freeze_that_a_released_run_lifted_in_its_last_block_is_out_of_date(chainsim):
    folder = shutil.copytree(RUNS[VERBS], "released")
    outdated = [name for name in ("alice", "bob", "USD") if made(chainsim, folder, name)[1]]
    assert outdated == ["alice", "USD"]
