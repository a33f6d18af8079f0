"""A validator without peers sends no votes, but observers follow its certificates."""

import pytest

from chainsim.support.exit_codes import ExitCode
from tests.simulation.runs import Run

pytestmark = pytest.mark.slow

AWAY = '\n[[faults]]\nkind = "isolate"\nnode = "rpc"\nat = "1200ms"\nfor = "2s"\n'


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "besu"])
def test_observer_of_a_single_validator_catches_up_by_state_transfer_and_checks_pass(
    protocol: str,
) -> None:
    run = Run(AWAY, n=1, settings=(f"consensus.protocol={protocol}", 'observers=[{id="rpc"}]'))
    assert run.result.exit_code == ExitCode.OK, run.why()
    assert run.reached("state-transfer-started", "rpc")
