"""A ``check()`` that passes leaves nothing outstanding, and a healed correct network passes."""

import pytest

from tests.cases import sized
from tests.properties.pending import drawn, examine

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:`drop` can't lose")]


@pytest.mark.parametrize("seed", sized((0, 1, 2, 3, 4, 6, 7, 8), range(300)))
def test_a_check_of_a_drawn_program_keeps_its_promises(seed: int) -> None:
    examine(drawn(seed))
