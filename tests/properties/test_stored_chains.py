"""The untouched chains of generated scenarios pass verification."""

import pytest

from tests.cases import sized
from tests.properties.stored_chains import GENERATORS, false_alarm

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]


@pytest.mark.parametrize("seed", sized((1, 2, 3, 6), range(len(GENERATORS))))
def test_a_generated_run_with_faults_raises_no_alarm(seed):
    assert false_alarm(seed) == ""
