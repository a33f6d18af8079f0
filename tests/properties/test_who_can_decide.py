"""Runs the shipped protocols under drawn faults, and compares what they decide with ``Reach``."""

from itertools import permutations

import pytest

from chainsim.runs.build import build
from chainsim.trace.quorums import Reach
from consensus.declaring.lookup import declaration_of
from scenarios.loader import load_text
from scenarios.support.rng import Stream
from scenarios.values.units import SECOND_US
from tests.cases import sized

FAULTS_US = SECOND_US
END_US = 20 * SECOND_US
NETWORK = """
schema = 6
name = "who-can-decide"
seed = {seed}
duration = "20s"
validators = {size}
genesis.include = "cash"
expect.safety = "ignore"
workload = [{{ kind = "transfers", rate = "2/s", start = "1500ms", stop = "4s" }}]
faults = [{faults}]

[consensus]
protocol = "{protocol}"
signatures = "fast"
{settings}
"""
SHORT_TIMEOUTS = 'request_timeout = "300ms"\nview_change_timeout = "300ms"\nmax_view_timeout = "1s"'


def draw_scenario(protocol: str, seed: int) -> str:
    """Permanent crashes, one-way cuts, rules for messages and silence, which precede all load."""
    draw = Stream(seed, protocol)
    ids = [f"v{number}" for number in range(draw.pick((4, 4, 5)))]
    links = list(permutations(ids, 2))
    stops = ['kind = "crash"']
    if protocol != "raft":
        stops.append('kind = "byzantine", behaviour = "silent"')
    stopped = draw.sample(ids, draw.pick((0, 0, 1, 1, 2)))
    faults = [f'{draw.pick(stops)}, node = "{node}"' for node in stopped]
    for sender, to in draw.sample(links, draw.pick((0, 1, 2, 4, 6))):
        faults.append(f'kind = "link", from = "{sender}", to = "{to}", loss = "100%"')
    for _ in range(draw.pick((0, 0, 1, 2))):
        name = draw.pick(declaration_of(protocol).needed)
        senders, receivers = (draw.sample(ids, draw.between(2, len(ids))) for _ in range(2))
        rule = f'type = "{name}", from = {senders}, to = {receivers}'
        faults.append(f'kind = "mangle", drop = true, {rule}')
    settings = ["" if protocol == "raft" else SHORT_TIMEOUTS]
    if protocol != "raft" and not draw.below(4):
        settings.append(f"leaders = {draw.sample(ids, 2)}")
    if protocol == "qbft" and not draw.below(3):
        settings.append("qbft.gossip = true")
    tables = ", ".join(f'{{ {fault}, at = "1s" }}' for fault in faults)
    return NETWORK.format(
        seed=seed, size=len(ids), faults=tables, protocol=protocol, settings="\n".join(settings)
    )


def observe(text: str) -> tuple[Reach, Reach, bool]:
    """The model of the checks, that of the results, and whether a request was decided."""
    simulation = build(load_text(text), memoise=True)
    cluster = simulation.suite.cluster

    def has_decided() -> bool:
        simulation.suite.catch_up()
        return cluster.filled_us > FAULTS_US + SECOND_US // 2

    simulation.world.run(END_US, stop=has_decided)
    is_decided = has_decided()
    models = cluster.connectivity.reach, simulation.measurement.service.voting.reach
    simulation.discard()
    return *models, is_decided


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_blocks_are_decided_when_certain_and_never_when_impossible(protocol: str) -> None:
    answers = set()
    for seed in range(sized(10, 20)):
        text = draw_scenario(protocol, seed)
        of_checks, of_results, is_decided = observe(text)
        assert of_checks.certain <= is_decided <= of_checks.possible, text
        assert (of_checks.possible, of_checks.absent) == (of_results.possible, of_results.absent)
        answers.add((of_checks.certain, of_checks.possible))
    assert answers == {(True, True), (False, True), (False, False)}
