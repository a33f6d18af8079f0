"""A silent ``check()`` leaves nothing pending, and the advice of one that warns can be followed."""

import pytest

from tests.cases import sized
from tests.properties.pending import drawn, examine

# Drawn programs have faults that touch nothing, and heal faults that can't be healed.
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::chainsim.testing.Untested")]


@pytest.mark.parametrize("seed", range(sized(20, 300)))
def test_a_check_of_a_drawn_program_keeps_its_promises(seed: int) -> None:
    examine(drawn(seed))
