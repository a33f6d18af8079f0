"""The runs with contracts that 0.20.0 stored.

A chain executes as recorded if its contract's code is the same. If the code differs, a command that
must execute the chain says so, and never calls the chain wrong.
"""

import json
from pathlib import Path

import pytest

import chainsim as api
from chainsim.chain.state import OtherCode
from tests.stored.runs import DEPOSIT, REPO, RUNS, copied, flat
from tests.unit.chain.edits import execute

pytestmark = pytest.mark.slow

USERS_CODE, SHIPPED_CODE = "deposit:Deposit", "chainsim.examples.contracts.repo:Repo"
CHANGED = f"the code of the contract {SHIPPED_CODE} has changed since the run"


def test_a_contract_is_shown_as_recorded_without_its_code(chainsim):
    recorded = json.loads((RUNS[DEPOSIT].parent / "deposit-shown.json").read_bytes())
    shown = json.loads(chainsim("show", str(RUNS[DEPOSIT]), "deposit", "--json").stdout)
    assert dict(flat(recorded)).items() <= dict(flat(shown)).items()
    assert chainsim("show", str(RUNS[REPO]), "repo").returncode == 0


def test_a_contract_is_exported_and_a_debt_is_in_statements_without_the_code(chainsim, tmp_path):
    assert not chainsim(
        "export", str(RUNS[REPO]), "--format", "csv", "-o", str(tmp_path)
    ).returncode
    assert "bank-a,bank-b," in (tmp_path / "repo.defaulted.csv").read_text()
    statements = api.open_run(RUNS[REPO]).chain.account("bank-b").statements
    assert [debt.outcome for each in statements for debt in each.debts] == ["written-off"]


@pytest.mark.usefixtures("own_code")
def test_a_chain_with_the_same_code_executes_as_recorded(chainsim):
    run = api.open_run(RUNS[DEPOSIT], trusted_code=USERS_CODE)
    assert run.chain.verify().complete
    assert len(run.chain.at("5s").find("deposit").holds) == 2
    assert chainsim("replay", str(RUNS[DEPOSIT]), "--verify").returncode == 0


@pytest.mark.parametrize(
    ("command", "exit_code"),
    [
        (f"verify {REPO} --exec {SHIPPED_CODE}", 2),
        (f"show {REPO} repo --at 20s --exec {SHIPPED_CODE}", 2),
        (f"show {REPO} bank-b --proof proof.json --exec {SHIPPED_CODE}", 2),
        (f"replay {REPO} --verify", 5),
        (f"replay {REPO}", 5),
        (f"report {REPO} --format perfetto --exec {SHIPPED_CODE}", 0),
    ],
)
def test_a_command_that_executes_a_chain_says_that_its_code_differs(
    chainsim, tmp_path, command, exit_code
):
    copied(REPO, tmp_path)
    done = chainsim(*command.split(), COLUMNS="400")
    assert (done.returncode, CHANGED in done.stdout + done.stderr) == (exit_code, True), done


def test_python_refuses_to_judge_a_chain_whose_code_differs_or_is_unknown(tmp_path):
    folder = Path("runs", copied(REPO, tmp_path))
    chain = api.open_run(tmp_path / folder, trusted_code=SHIPPED_CODE).chain
    with pytest.raises(OtherCode, match="has changed"):
        chain.verify()
    (tmp_path / folder / "summary.json").unlink()
    with pytest.raises(OtherCode, match="it is unknown"):
        chain.verify()


def test_damage_that_no_code_explains_still_fails_verification(tmp_path):
    folder = tmp_path / "runs" / copied(REPO, tmp_path)
    execute(folder, "DELETE FROM votes WHERE height = 1")
    result = api.open_run(folder, trusted_code=SHIPPED_CODE).chain.verify()
    assert result.problem.height == 1
