"""One fixed sequence of the operators' state machine; ``AREA=operators`` draws more."""

import resource
from pathlib import Path

import pytest

from tests.live.pilot.machine import Operators

pytestmark = pytest.mark.slow


@pytest.mark.acceptance
@pytest.mark.skipif(not hasattr(resource, "prlimit"), reason="needs Linux")
def test_real_deployment_survives_an_upgrade_crashes_a_full_disk_and_a_key_replacement(
    tmp_path: Path,
) -> None:
    operators = Operators(tmp_path, [])
    try:
        operators.deploy("pbft", rules=1)
        operators.run_the_daily_routine(days=2, funds=False, after_ms=150)
        operators.upgrade()
        operators.kill_the_payer(2, queued=True, after_ms=60)
        operators.restore_the_payer(pick=0)
        operators.revoke(pick=1)
        operators.fill_a_disk(pick=2, stops=True)
        operators.replace_a_key(pick=2, disk="lost")
        operators.finish()
    finally:
        operators.teardown()
