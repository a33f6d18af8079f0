"""A ``check()`` that passes leaves nothing outstanding, and a healed correct network passes."""

import pytest

from tests.cases import sized
from tests.properties.pending import drawn, examine

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:`drop` can't lose")]


@pytest.mark.parametrize("seed", range(sized(10, 300)))
def test_a_check_of_a_drawn_program_keeps_its_promises(seed: int) -> None:
    examine(drawn(seed))
