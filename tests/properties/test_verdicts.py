"""Under random faults, a run passes only if all work is done."""

import pytest

from tests.cases import sized
from tests.properties.verdicts import judged

pytestmark = pytest.mark.slow


def test_passing_run_has_no_open_request_and_no_lagging_validator() -> None:
    found = {seed: judged(seed) for seed in range(sized(6, 30))}
    assert not {seed: wrong for seed, (_, wrong) in found.items() if wrong}
    codes = {code for code, _ in found.values()}
    assert {0} <= codes <= {0, 4}, "lasting faults may stall a run, but nothing breaks safety"
