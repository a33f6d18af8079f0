"""The fast paths (vote counting and CPU lookahead) don't change a run's result.

`make acceptance AREA=speed` compares thousands of seeds like these.
"""

from itertools import product
from typing import Any

import pytest

from chainsim.explore.mutants import Planted, planted
from chainsim.runs.build import build
from chainsim.simulation import world
from chainsim.simulation.inbox import Inbox
from chainsim.trace.recorder import Recorder
from consensus.common.ballot import MORE
from consensus.pbft.tally import Tally
from consensus.qbft.copies import Copies
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.cases import sized
from tests.unit.explore.both_ways import BUSY, came_to, compared, went_ahead

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _few_validators_go_ahead_too(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(world, "MIN_LOOK_AHEAD_NODES", 1)


def brief(n: int, verify: str, more: str = "") -> Scenario:
    """The busy network, with a load of twelve transfers that begins at once."""
    text = BUSY.format(seed=1, n=n, verify=verify).replace('"1s"', '"50ms"')
    return load_text(text.replace('"2s"', '"350ms"') + more, "busy")


def test_cpu_lookahead_changes_nothing_in_a_short_busy_run_with_crashes() -> None:
    """The crashes are staggered, so that some fall into a CPU's work on a queue of votes."""
    text = BUSY.format(seed=1, n=7, verify="5ms")
    text = text.replace('"1s"', '"50ms"').replace('"2s"', '"300ms"')
    for i in range(1, 7):
        text += f'[[faults]]\nkind = "crash"\nnode = "v{i}"\nat = "{170 + 17 * i}ms"\nfor = "5ms"\n'
    scenario = load_text(text, "busy")
    short, ahead = came_to(scenario, plain=False)
    assert ahead
    assert short == came_to(scenario, plain=True)[0]


@pytest.mark.parametrize("strategy", sized(["random"], ["random", "swarm"]))
def test_fast_and_plain_paths_agree_under_random_faults(strategy: str) -> None:
    """Many faults disable the lookahead, so the seeds go on until one has used it."""
    has_looked_ahead = False
    for seed in range(40):
        same, ahead = compared(strategy, seed)
        assert same, f"seed {seed}"
        has_looked_ahead |= ahead
        if has_looked_ahead and seed + 1 >= sized(2, 8):
            break
    assert has_looked_ahead, "some faults are always waited for"


@pytest.mark.parametrize(
    ("n", "verify"),
    sized(
        [(4, "1us"), (4, "2ms"), (7, "150us"), (7, "2ms")],
        list(product([4, 7, 13], ["1us", "150us", "2ms"])),
    ),
)
def test_fast_and_plain_paths_agree_with_long_cpu_queues(n: int, verify: str) -> None:
    """With slow CPUs several messages of one sender wait, and clients wait behind consensus."""
    scenario = load_text(BUSY.format(seed=n, n=n, verify=verify), "busy")
    short, ahead = came_to(scenario, plain=False)
    assert ahead
    assert short == came_to(scenario, plain=True)[0]


def test_latencies_from_a_distribution_get_the_same_jitter_on_both_network_paths() -> None:
    """Tracing each message makes the network take its slow path."""
    network = '[network]\njitter = 0.3\nlatency = { kind = "uniform", low = "3ms", high = "8ms" }'
    scenario = load_text(BUSY.format(seed=1, n=4, verify="1us") + network, "busy")
    traced = build(scenario, Recorder("messages")).run()
    assert build(scenario).run().digest == traced.digest


SET_BACK = """
[[faults]]
kind = "jump"
nodes = ["v0"]
at = "{at}us"
by = "-40ms"
"""


@pytest.mark.parametrize("ahead_from", [1, 16])
def test_fast_and_plain_paths_agree_when_a_clock_is_set_back(
    ahead_from: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Elapsed local time depends on the last clock read before the jump, on the fast path too."""
    monkeypatch.setattr(world, "MIN_LOOK_AHEAD_NODES", ahead_from)
    for seed in range(0, 16, sized(4, 1)):
        text = BUSY.format(seed=seed, n=4, verify="150us").replace('"1s"', '"50ms"')
        text = text.replace('"40/s"', '"100/s"').replace('"2s"', '"400ms"')
        scenario = load_text(text + SET_BACK.format(at=200_000 + 3371 * seed), "busy")
        assert came_to(scenario, plain=False)[0] == came_to(scenario, plain=True)[0], seed


RELAYED = """
schema = 6
name = "relayed"
duration = "8s"
validators = 4
consensus = { protocol = "besu", signatures = "fast", checkpoint_interval = 2, window = 4 }
cpu = { verify = "2ms", execute = "20us" }
network = { loss = 0.05, duplicate = 0.1 }
genesis = { include = "cash" }
workload = [{ kind = "transfers", rate = "2/s", arrivals = "even", start = "1s", stop = "7s" }]
faults = [
  { kind = "crash", nodes = ["v1"], at = "1010ms", for = "3s" },
  { kind = "jump", nodes = ["v0"], at = "2030ms", by = "-40ms" },
]
"""


@pytest.mark.parametrize("ahead_from", [1, 16])
def test_relayed_copies_take_the_fast_path_and_change_nothing(
    ahead_from: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    counted: list[int] = []
    count = Copies.count

    def counting(self: Copies, message: Any, now_us: int) -> int:
        counted.append(count(self, message, now_us))
        return counted[-1]

    monkeypatch.setattr(Copies, "count", counting)
    monkeypatch.setattr(world, "MIN_LOOK_AHEAD_NODES", ahead_from)
    scenario = load_text(RELAYED, "relayed")
    assert came_to(scenario, plain=False)[0] == came_to(scenario, plain=True)[0]
    assert counted.count(0) > len(counted) // 3


def test_an_event_triggered_fault_disables_cpu_lookahead() -> None:
    crash = (
        '[[faults]]\nkind = "crash"\nnodes = ["v1"]\nfor = "1s"\n'
        'when = { event = "prepared", node = "v2", sequence = 3 }\n'
    )
    simulation = build(brief(4, "150us", crash))
    simulation.run()
    assert not went_ahead(simulation)


def test_message_level_tracing_disables_cpu_lookahead() -> None:
    scenario = brief(4, "150us")
    recorder = Recorder("messages")
    simulation = build(scenario, recorder)
    result = simulation.run()
    assert not went_ahead(simulation)
    assert result.digest == came_to(scenario, plain=False)[0][0]


def test_most_votes_take_the_fast_path_and_are_processed_in_batches(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    counted: list[int] = []
    looks: list[int] = []
    count, advance = Tally.count, Inbox.advance

    def counting(self: Tally, message: Any, now_us: int) -> int:
        counted.append(count(self, message, now_us))
        return counted[-1]

    def advancing(self: Inbox, now_us: int, event_id: int = 0) -> None:
        looks.append(now_us)
        advance(self, now_us, event_id)

    monkeypatch.setattr(Tally, "count", counting)
    monkeypatch.setattr(Inbox, "advance", advancing)
    result = build(brief(13, "150us")).run()
    delivered = sum(result.messages.delivered.values())
    assert sum(1 for checks in counted if checks != MORE) > delivered * 3 // 5
    assert len(looks) < delivered * 2 // 5, "several messages at each look"


def test_an_applied_mutant_disables_the_fast_paths() -> None:
    """A fast path could bypass the mutated code."""
    scenario = load_text(BUSY.format(seed=1, n=4, verify="150us"), "busy")
    with planted(Planted("tests.mutants", 3)):
        simulation = build(scenario)
    assert simulation.world.plain
    assert not build(scenario).world.plain


def test_cpu_lookahead_is_off_below_the_validator_threshold(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(world, "MIN_LOOK_AHEAD_NODES", 5)
    for n, ahead in ((4, False), (5, True)):
        assert came_to(brief(n, "1us"), plain=False)[1] is ahead
