"""A stored run with contracts opens without their code, which runs only if it is trusted."""

import sys
from pathlib import Path

import pytest

from chainsim import Refused, open_run
from nodes.ledger.programs import PROGRAMS

pytestmark = pytest.mark.slow

MODULE = "stored_tallies"
BOTH = f"{MODULE}:One,{MODULE}:Two"
CODE = """
from chainsim.contracts import Contract, Table, call

class One(Contract):
    rows = Table(int)

    @call
    def put(self, n: int):
        self.rows[n] = n

class Two(One):
    pass

def flow(random):
    while True:
        yield "dealer-a", f"{random.choice('ab')}.put(n={random.randrange(9)})"
"""
SCENARIO = f"""
schema = 6
duration = "4s"
consensus.signatures = "fast"
genesis.include = "cash"
contracts.a.code = "{MODULE}:One"
contracts.b.code = "{MODULE}:Two"
workload = [{{ kind = "calls", flow = "{MODULE}:flow", rate = "4/s", start = "1s", stop = "3s" }}]
"""


def forget_code():
    """Makes the process as if it had never run the contracts."""
    sys.modules.pop(MODULE, None)
    for deployed in [each for each in PROGRAMS if each.code.startswith(MODULE)]:
        del PROGRAMS[deployed]


@pytest.fixture(autouse=True)
def stored_run(chainsim, monkeypatch):
    Path(f"{MODULE}.py").write_text(CODE)
    Path("calls.toml").write_text(SCENARIO)
    monkeypatch.syspath_prepend(Path.cwd())
    done = chainsim("run", "calls.toml")
    assert done.returncode == 0, done.stdout + done.stderr
    forget_code()
    yield
    forget_code()


def test_reading_a_run_imports_no_code(chainsim):
    for command in ("show @last a", "export @last --format csv", "compare @last @last"):
        assert chainsim(*command.split()).returncode == 0
    run = open_run()
    assert len(run.transactions) == run.summary.transactions.submitted
    for execute in (run.chain.verify, lambda: run.chain.at(run.summary.height)):
        with pytest.raises(Refused, match=BOTH):
            execute()
    assert MODULE not in sys.modules
    assert open_run(trusted_code=BOTH).chain.verify()


@pytest.mark.parametrize("command", ["verify @last", "show @last a --at 3s"])
def test_executing_blocks_needs_the_name_of_each_contract(chainsim, command):
    for option in ((), ("--exec", f"{MODULE}:One")):
        assert MODULE not in sys.modules
        refused = chainsim(*command.split(), *option, COLUMNS="300")
        assert (refused.returncode, f"--exec {BOTH}" in refused.stderr) == (2, True)
    assert chainsim(*command.split(), "--exec", BOTH).returncode == 0


def test_a_replay_accepts_the_names_of_contracts(chainsim):
    done = chainsim("replay", "@last", "--verify", "--exec", BOTH)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("command", ["shrink @last", "when @last"])
def test_commands_on_failures_accept_the_names_of_contracts(chainsim, command):
    done = chainsim(*command.split(), "--exec", BOTH, COLUMNS="300")
    assert "it violates nothing" in done.stderr  # so the run was executed


def test_a_sweep_accepts_only_the_names_of_its_own_classes(chainsim):
    sweep = ("explore", "calls.toml", "--seeds", "0:1", "--jobs", "1", "--exec")
    assert chainsim(*sweep, BOTH).returncode == 0
    refused = chainsim(*sweep, "mine:Protocol", COLUMNS="300")
    assert (refused.returncode, "doesn't use mine:Protocol" in refused.stderr) == (2, True)


def test_an_earlier_state_needs_code_only_once_a_block_uses_a_contract(chainsim):
    assert chainsim("show", "@last", "dealer-a", "--at", "500ms").returncode == 0
    refused = chainsim("show", "@last", "dealer-a", "--at", "3s", COLUMNS="300")
    assert refused.stderr.startswith(
        'Error: the state at "3s" is computed from the blocks up to then, and executing the blocks '
        f"needs their contracts; if you trust that code, add --exec {BOTH}"
    )


@pytest.mark.parametrize(("edit", "code"), [("n + 100", 2), ("n // 0", 2), ("n  # a remark", 0)])
def test_an_edited_contract_gives_the_stored_results_or_is_named_as_the_cause(chainsim, edit, code):
    Path(f"{MODULE}.py").write_text(CODE.replace("= n", f"= {edit}"))
    for command in ("verify @last", "show @last a --at 3s"):
        done = chainsim(*command.split(), "--exec", BOTH, COLUMNS="300")
        assert (done.returncode, "has changed since the run" in done.stderr) == (code, bool(code))


def test_a_run_with_contracts_is_not_recovered_onto_real_nodes(chainsim):
    done = chainsim("deploy", "--recover", "@last", "--out", "next")
    assert (done.returncode, "contracts.a, contracts.b" in done.stderr) == (2, True)
    assert not Path("next").exists()
