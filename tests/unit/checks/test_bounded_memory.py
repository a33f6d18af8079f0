"""The bounded-memory check compares peak buffer sizes with the caps of PBFT rule 32."""

import msgspec
import pytest

from chainsim.checks.base import CheckResult
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from consensus.declaring.lookup import declaration_of
from consensus.messages import Prepare
from consensus.pbft.future import FutureMessages
from scenarios.loader import load_text
from tests.mutants.by_hand import written
from tests.unit.checks.story import NAMES, Story, judge
from tests.unit.pbft.bench import Bench

WINDOW = 20
"""The default log window."""


def judged(held: dict[str, int], *, up: bool = True, honest: bool = True) -> CheckResult:
    story = Story()
    status = msgspec.structs.replace(story.end(5).nodes["v1"], up=up, held=held)
    names = frozenset(NAMES) if honest else frozenset(NAMES) - {"v1"}
    return judge("bounded-memory", story.context(honest=names), [], story.end(9, v1=status))


@pytest.mark.parametrize(
    ("table", "cap"), [("future", 6 * WINDOW), ("early", 3 * WINDOW), ("slots", WINDOW)]
)
def test_a_buffer_passes_at_its_cap_and_fails_above_it(table: str, cap: int) -> None:
    full = judged({table: cap})
    assert full.ok
    assert "100 %" in full.detail
    over = judged({table: cap + 1})
    assert not over.ok
    assert over.findings[0].node == "v1"
    assert f"kept {cap + 1} " in over.detail
    assert judged({table: cap + 1}, honest=False).ok


@pytest.mark.parametrize("window", [2, 40])
def test_the_qbft_future_message_buffer_limit_does_not_depend_on_the_log_window(
    window: int,
) -> None:
    story = Story()
    context = story.context()
    parameters = msgspec.structs.replace(context.parameters, window=window, checkpoint_interval=1)
    qbft = msgspec.structs.replace(context, parameters=parameters, protocol=declaration_of("qbft"))
    for peak in (20, 21):
        status = msgspec.structs.replace(story.end(5).nodes["v1"], held={"future": peak})
        assert judge("bounded-memory", qbft, [], story.end(9, v1=status)).ok == (peak == 20)


def test_the_future_buffer_keeps_its_peak_after_it_is_emptied() -> None:
    future = FutureMessages(WINDOW)
    for view in range(1, 8):
        future.add(Prepare(b"c", 0, "v2", view, 1, b"d"))
    future.add(Prepare(b"c", 0, "v3", 1, 1, b"d"))
    assert future.peak == 7  # of one sender
    future.take(7, 10)
    assert (len(future), future.peak) == (0, 7)
    for view in range(1, 10):
        future.add(Prepare(b"c", 0, "v2", view, 1, b"d"))
    future.clear()
    assert (len(future), future.peak) == (0, 9)


def test_an_overfull_buffer_fails_even_if_its_validator_is_down_at_the_end() -> None:
    assert not judged({"future": 6 * WINDOW + 1}, up=False).ok


FLOOD_AND_CRASH = """
[[faults]]
kind = "byzantine"
node = "v3"
behaviour = "future-flood"
until = "4s"

[[faults]]
kind = "restart"
nodes = ["v0", "v1", "v2"]
at = "5s"
downtime = "100ms"
"""


@pytest.mark.slow
def test_a_buffer_overflow_is_detected_after_its_victims_restart() -> None:
    scenario = load_text(written(FLOOD_AND_CRASH, at=("100ms", "1s", "3s", "8s")))
    assert run_scenario(scenario).found == ()
    with planted(Planted("tests.mutants", 29)):
        assert "bounded-memory" in {found.check for found in run_scenario(scenario).found}


def test_the_log_keeps_its_peak_size_after_it_is_emptied() -> None:
    core = Bench(4)["r0"].replica.core
    size = core.high - core.stable
    for sequence in range(1, size + 1):
        core.slot(sequence)
    assert core.slots_peak == size
    core.slots.clear()
    core.slot(1)
    assert core.slots_peak == size
