"""In frames of generated runs, the opening view keeps its places, and its rows tell the truth.

The frames are read as text, and compared with the simulated hosts.
"""

import re

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.panels.rows import Painter, length_of
from chainsim.testing.random_scenarios.generator import generate
from scenarios.loader import load, load_text
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.voter_relations import GOSSIP, PBFT, QBFT, RAFT, impairment, text_of
from tests.unit.dashboard.support import cause, live, screen, tile, until, validator_rows

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

SIZES = ((60, 20), (80, 24), (120, 36), (160, 48))
TILES = {
    "network": r"(STARTING|HEALTHY|DEGRADED|STOPPED|FORKED); \S",
    "quorum": r"(\d+ SPARE|NO SPARE|LOST|NO LEADER); (\d+ [a-z ]+, need \d+|too few links)"
    r"|(\d+|NO|SLOW) SPARE; \d+ vote, \d+ slow"
    r"|UNRELIABLE; (needs faulty votes|\d+ [a-z ]+, need \d+|too few links)",
    "money": r"(SAFE|NOT SAFE|SHORTFALL|ESCAPED|OVERDUE|UNSETTLED); \S",
    "speed": r"(FLOWING|IDLE|WAITING|RESUMED|OVERLOADED|EASING|STALLED|ENDED)"
    r"; (wait \d|no request)",
}
TITLES = re.compile(
    r"(?<=[╭├┬] )(?:network|quorum|money|speed|\d+ validator|history|blocks|trades"
    r"|tokens|two ledgers|forked ledger)"
)
WELL = ("leads", "votes", "wants new leader", "being replaced", "behind")
MOMENTS = 5
MAX_EVENTS = 40_000
ASCII = Painter(color=None, unicode=False)


@pytest.mark.parametrize("seed", range(sized(2, 60)))
def test_frames_of_a_run_with_outages_keep_their_places_and_agree_with_the_hosts(seed):
    stream = Stream(seed, "opening view")
    protocol = stream.pick((PBFT, PBFT, QBFT, GOSSIP, RAFT))
    ids = [f"v{number}" for number in range(stream.pick((4, 5, 7, 10, 16)))]
    faults = []
    for _ in range(stream.pick((1, 2, 4))):
        length = stream.pick(("", ', for = "1s"'))
        at = f'at = "{stream.pick(range(300, 3_000))}ms"'
        faults.append(f"{impairment(stream, ids, protocol)}, {at}{length}")
    text = text_of(protocol, len(ids), *faults, seed=seed)
    moments_us = [stream.pick(range(5_000_000)) for _ in range(MOMENTS)]
    assert_frames(load_text(text, overrides=["workload[0].rate=2/s"]), moments_us)


@pytest.mark.parametrize("seed", range(sized(2, 60)))
def test_frames_of_an_explored_run_keep_their_places_and_agree_with_the_hosts(seed):
    scenario, stream = generate(seed), Stream(seed, "moments")
    starts_us = [fault.begins_us() or 0 for fault in scenario.faults] or [0]
    moments_us = [stream.pick(starts_us) + stream.pick(range(2_000_000)) for _ in range(MOMENTS)]
    assert_frames(scenario, moments_us)


def test_frames_of_a_fork_keep_their_places_and_agree_with_the_hosts():
    assert_frames(load("fork-bond", ["consensus.signatures=fast"]), [5_100_000, 9_000_000])


def assert_frames(scenario, moments_us):
    app = App(live(scenario), 1_000)
    run, places = app.run, {}
    for at_us in (0, *sorted(moments_us)):
        while run.now_us < at_us and run.simulation.world.events < MAX_EVENTS and not run.over:
            until(run, min(at_us, run.now_us + 500_000))
        for size in SIZES:
            text = screen(app, *size)
            lines = text.splitlines()
            found = [
                (y, each.start()) for y, line in enumerate(lines) for each in TITLES.finditer(line)
            ]
            assert places.setdefault(size, found) == found, text
            for title, pattern in TILES.items():
                assert re.match(pattern, tile(text, title)), text
                assert "…" not in tile(text, title), text
            assert cause(text).endswith(".") or size[0] < 80, text
            assert_rows(app, text)
            for _, _, width, row in app.frame(*size):
                assert length_of(row) <= width, text
                painted = ASCII.paint(row, width)
                assert painted.count("?") == "".join(words for words, _ in row).count("?"), text


def assert_rows(app, text):
    """Each row has the state of its host, and each node has a row or is counted."""
    world, scene, rows = app.run.simulation.world, app.scene(), validator_rows(text)
    more = re.search(r"├ ↓ (\d+) more", text)
    assert len(rows) + int(more[1] if more else 0) == len(world.validators), text
    hosts = {scene.info.name(host.id): host for host in world.validators}
    members = [host for host in world.validators if host.id in scene.committee]
    for host in members:
        is_well = host.up and not host.paused and not world.faults.is_hostile(host)
        is_well = is_well and host.id not in scene.absent
        assert is_well or tile(text, "network").split(";")[0] != "HEALTHY", text
    for name, (state, lane) in rows.items():
        (host,) = (host for full, host in hosts.items() if is_shown_as(full, name))
        if host not in members:
            continue
        is_stopped, why = not host.up or host.paused, scene.absent.get(host.id)
        assert is_stopped or not re.search("down|frozen", state), text
        assert not (is_stopped or why) or state not in WELL, text
        assert not world.faults.is_hostile(host) or "Byz" in state or why, text
        assert "Byzantine" not in state or host.id not in app.run.simulation.context.honest, text
        assert state != "leads" or host.id == scene.primary, text
        # The lane ends in the same state, unless a worse one began or ended in its last cell.
        assert not (is_stopped or why) or lane[-1:] not in ("━", "■"), text


def is_shown_as(name, shown):
    return name == shown or (shown.endswith("…") and name.startswith(shown[:-1]))
