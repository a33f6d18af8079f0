"""Clients resume their work after crashes, pauses and disk faults."""

from collections import Counter
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given
from hypothesis import settings as trying
from hypothesis import strategies as st

from chainsim.cli import main
from chainsim.support.exit_codes import ExitCode
from tests.cases import sized
from tests.simulation.runs import MALLORY, Run

pytestmark = pytest.mark.slow

CLIENT = "dealer-a"
PAYMENTS = 40
"""The number of payments in the ``BASE`` scenario."""


def fault(kind: str, more: str = "", node: str = CLIENT) -> str:
    return f'\n[[faults]]\nkind = "{kind}"\nnode = "{node}"\nat = "1s"\n{more}\n'


DOWN = 'for = "700ms"'
KEPT = {
    "crash": fault("crash", DOWN),
    "restart": fault("restart"),
    "pause": fault("pause", DOWN),
    "power-loss": fault("power-loss", DOWN),
    "power-loss before it is written": fault("power-loss", f'{DOWN}\nboundary = "written"'),
    "full": fault("full", DOWN),
    "late-start": fault("late-start"),
    "city": fault("crash", DOWN, "city:islamabad"),
    "power of a city": fault("power-loss", DOWN, "city:islamabad"),
    "twice": fault("crash", DOWN) + fault("restart").replace("1s", "1750ms"),
    "cut off and down": fault("isolate", DOWN) + fault("crash", DOWN).replace("1s", "1300ms"),
}
LOST = {
    "amnesia": fault("crash", f'{DOWN}\nmode = "amnesia"'),
    "a new disk": fault("crash", f'{DOWN}\nmode = "amnesia"\nrejoins = true'),
    "a disk that lied": fault("lost-fsync", 'for = "1s"')
    + fault("crash").replace("1s", "1500ms")
    + DOWN,
    "a rotten disk": fault("bit-rot", 'area = "log"') + fault("restart").replace("1s", "1001ms"),
}


def assert_all_done_once(run: Run, refused: int = 0) -> None:
    """Every payment was ordered, and the client knows of all but ``refused``."""
    assert run.result.exit_code == ExitCode.OK, run.why()
    transactions = run.result.measures.transactions
    assert transactions.submitted == PAYMENTS
    assert transactions.final == PAYMENTS - refused
    receipts = (receipt for block in run.result.chain for receipt in block.receipts)
    ordered = Counter((r.client, r.number) for r in receipts if r.code == "OK")
    assert len(ordered) == ordered.total() == PAYMENTS
    assert run.simulation.world.settled()


@pytest.mark.parametrize("name", KEPT)
def test_a_client_with_an_intact_disk_completes_its_payments_in_order_after_a_fault(
    name: str,
) -> None:
    run = Run(KEPT[name], settings=('cities=["islamabad"]',) if "city" in name else ())
    assert_all_done_once(run)
    planned = [s.operation for s in run.simulation.plan if s.party == CLIENT]
    requests = [q for block in run.result.chain for q in block.batch.requests]
    own = sorted({(q.number, q.operation) for q in requests if q.sender == CLIENT})
    assert own == list(enumerate(planned, 1)), "in the order in which its user wanted them"


@pytest.mark.diagonal
@pytest.mark.parametrize("name", LOST)
@pytest.mark.parametrize("settings", [("genesis.policies.request_window=4",), ()])
def test_client_that_lost_its_disk_continues_with_unused_request_numbers(
    name: str, settings: tuple[str, ...]
) -> None:
    run = Run(LOST[name], settings=settings)
    open_then = PAYMENTS - run.result.measures.transactions.final
    assert open_then <= 4
    assert_all_done_once(run, open_then)


@pytest.mark.parametrize(
    ("kind", "n"), [("crash", 4), ("pause", 4), ("isolate", 4), ("isolate", 1)]
)
def test_permanently_lost_client_is_noted_without_a_liveness_violation(kind: str, n: int) -> None:
    run = Run(fault(kind), n=n)
    assert run.result.exit_code == ExitCode.OK, run.why()
    (liveness,) = (it for it in run.result.checks if it.name == "liveness")
    assert liveness.notes == (f"client {CLIENT} was lost with 5 open requests",)


def test_closing_line_counts_what_a_lost_client_never_sent(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    crash = 'faults=[{ kind = "crash", node = "bank-b", at = "100ms" }]'
    with pytest.raises(SystemExit):
        main(["run", "gridlock", "--set", crash, "--verbose"])
    closing = " ".join(capsys.readouterr().out.split())
    assert "transactions could never be sent" in closing
    assert "still waited for an earlier one" not in closing, "the others go on without it"
    assert "client bank-b was lost" in closing


def test_a_client_that_crashes_with_a_full_window_completes_its_payments() -> None:
    settings = (
        "genesis.policies.request_window=2",
        'network.latency={kind="constant",value="40ms"}',
    )
    assert_all_done_once(Run(KEPT["crash"], settings=settings))


def test_transactions_refused_by_a_full_queue_are_reported_and_not_counted_as_open() -> None:
    settings = (
        "consensus.limits.client_queue=3",
        "genesis.policies.request_window=1",
        "workload[0].rate=200/s",
    )
    run = Run("", settings=settings)
    assert run.result.exit_code == ExitCode.OK, run.why()
    transactions = run.result.measures.transactions
    assert transactions.offered == 400
    refused = transactions.without_result["queue-full"]
    assert refused > 100
    assert (transactions.open, transactions.final) == (0, 400 - refused)
    assert run.result.measures.load.waits_us["request_window"].max > 100_000


def test_a_flooding_client_resumes_its_attack_after_a_restart() -> None:
    attack = (
        '\n[[faults]]\nkind = "flood"\nnode = "mallory"\nat = "1s"\nfor = "1s"\nrate = "200/s"\n'
    )
    run = Run(MALLORY + attack + fault("restart", node="mallory").replace("1s", "1500ms"))
    assert run.result.exit_code == ExitCode.OK, run.why()
    assert run.receipts("mallory")["OK"] > 150  # of 180; half of them came after the start


Machines = st.sampled_from(["crash", "pause", "power-loss", "full", "isolate"])
Faults = st.lists(
    st.tuples(Machines, st.sampled_from("abc"), st.integers(300, 2600), st.integers(20, 1500)),
    min_size=1,
    max_size=4,
)


@trying(max_examples=sized(3, 15), deadline=None, suppress_health_check=list(HealthCheck))
@given(Faults, st.sampled_from([1, 2, 64]), st.integers(1, 1000))
def test_every_payment_executes_once_under_random_client_faults(
    faults: list[tuple[str, str, int, int]], window: int, seed: int
) -> None:
    text = "".join(
        f'\n[[faults]]\nkind = "{kind}"\nnode = "dealer-{who}"\nat = "{at}ms"\nfor = "{length}ms"\n'
        for kind, who, at, length in faults
    )
    run = Run(text, seed=seed, settings=(f"genesis.policies.request_window={window}",))
    assert_all_done_once(run)
    assert run.result.measures.transactions.open == 0
