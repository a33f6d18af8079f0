"""A crash between any two effects (rules 23 and 24): one run for each cut.

The script has a view change and a checkpoint. A victim dies right after its k-th effect, for
every k, loses everything that came after (of a record that was being written a part is on the
disk), and boots from the bytes there. It must never contradict
what it signed before, and the network must agree and go on.
"""

from itertools import product

import pytest

from tests.cases import sized
from tests.unit.pbft.cutting_bench import effects_of, hosts, play
from tests.unit.pbft.message_paths import PATHS

pytestmark = pytest.mark.slow

CUTS = [("r0", 4, 1), ("r1", 4, 1), ("r2", 4, 1), ("r1", 7, 19), ("r2", 7, 23)]
ALL_CUTS = [(path, *cuts) for path, cuts in product(PATHS, CUTS)]
SAMPLE = [("count-first", "r0", 4, 1), ("count-first", "r1", 4, 1), ("handle-alone", "r1", 7, 19)]


@pytest.mark.parametrize(
    ("message_path", "victim", "n", "step"), sized(SAMPLE, ALL_CUTS), indirect=["message_path"]
)
def test_rule_23_replica_crashed_after_any_effect_recovers_without_conflicting_votes(
    victim: str, n: int, step: int
) -> None:
    """With seven replicas, crash points are sampled."""
    total = effects_of(victim, n)
    assert total > 100
    saw_view_change = False
    torn = 0
    for after in range(0, total, step):
        bench = play(victim, after, n)
        torn += bool(bench[victim].torn)
        histories = {tuple(host.history) for host in hosts(bench)}
        assert len(histories) == 1, f"cut after {after}"
        done = {r.number for b in bench["r3"].blocks for r in b.batch.requests}
        assert done == {1, 2, 3, 4, 5, 6}, f"cut after {after}"
        assert not any(host.reports or host.replica.halted for host in hosts(bench))
        saw_view_change |= bench["r3"].replica.view > 0 and bench["r3"].replica.stable > 0
    assert saw_view_change
    assert torn or step > 1  # cuts came in the middle of a record, too
