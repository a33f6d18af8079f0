"""The dashboard's last frame has the figures and dates of the run's summary.

Each drawn run has faults, a load that may overload the network, and verbs that queue at their
sender. The frames are read as text.
"""

import re

import pytest

from chainsim.dashboard.model.vitals import Health, network_of
from chainsim.dashboard.sentences.situation import time_words
from chainsim.dashboard.sentences.wording import short_wait
from chainsim.results.values.spans import NEVER_US
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.support.text.quantities import long_duration
from scenarios.loader import load_text
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.dashboard.support import box, ended, in_view, label, screen

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

SIZE = 200, 60
TEXT = """
schema = 6
name = "drawn"
seed = {seed}
duration = "{duration}s"
validators = 4
parties = ["alice", "bob", "carol"]
consensus = {{ protocol = "{protocol}", signatures = "fast" }}
cpu.execute = "60ms"
network.latency = "{latency}ms"
faults = [{faults}]
steps = [{{ issue = "100 USD", to = "alice" }}, {payments}]

[[workload]]
kind = "requests"
stages = [
  {{ for = "2s", rate = "3/s" }},
  {{ for = "3s", rate = "{peak}/s" }},
  {{ for = "6s", rate = "2/s" }},
]
"""


def drawn_run(seed: int) -> Scenario:
    draw = Stream(seed, "last frame")
    faults = []
    for node in ("v0", draw.pick(("v1", "v2", "alice"))):
        kind, length = draw.pick(("crash", "isolate")), draw.pick((" for=2s", " for=4s", ""))
        faults.append(f'"{kind} node={node} at={draw.pick(range(6_000, 9_000))}ms{length}"')
    at = draw.pick(("", 'at = "1s", '))
    text = TEXT.format(
        seed=seed,
        duration=draw.pick((12, 30)),
        protocol=("pbft", "qbft", "raft")[seed % 3],
        latency=draw.pick((5, 50)),
        faults=", ".join(faults),
        payments=", ".join([f'{{ {at}pay = "1 USD", from = "alice", to = "bob" }}'] * 8),
        peak=draw.pick((5, 35, 35)),
    )
    return load_text(text)


def chart_figure(text: str, title: str) -> str:
    found = re.search(rf"│ +{title} +(\S+(?: \S+)*)", text)
    assert found, text
    return found[1]


@pytest.mark.parametrize("seed", range(sized(3, 20)))
def test_the_last_frame_agrees_with_the_summary(seed: int) -> None:
    app = ended(drawn_run(seed))
    result, scene, text = app.run.result, app.scene(), screen(app, *SIZE)
    summary, requests = summarise(app.run.scenario, result, 0), result.measures.tables.requests
    measured = summary.measured

    shown = [figure for row in scene.figures.values() for figure in row]
    assert list(map(str, shown)) == [str(measured[figure.name]) for figure in shown]
    assert f"uptime {measured['uptime_ppm']}" in text
    final = sum(row.final_us is not None for row in requests.rows)
    assert chart_figure(text, "requests offered") == f"{len(requests.rows)} in all"
    assert chart_figure(text, "requests served") == f"{final} in all"
    assert chart_figure(text, "backlog").split()[0] == str(len(requests.open))
    rest = re.findall(r"\d+", chart_figure(text, "backlog"))
    assert final + sum(map(int, rest)) == summary.transactions.offered
    peak = short_wait(measured["longest_wait"].value)
    assert chart_figure(text, "wait for finality") == f"peak {peak}"

    history = box(text, "history")
    for outage in summary.service.outages():
        length = long_duration(outage.length_us) if outage.is_over else "to end"
        start = re.escape(time_words(scene, outage.from_us))
        assert any(re.fullmatch(f"{start} • .*stopped.* {length}", line) for line in history)
        if outage.origin.state == "no-quorum":
            lost = next(period for period in outage.periods if period.state == "no-quorum")
            start = re.escape(time_words(scene, lost.from_us))
            assert any(re.match(f"{start} • .*quorum lost", line) for line in history)
    for spell in (spell for load in summary.load.steady for spell in load.spells):
        if not spell.is_due_to_faults:
            start = time_words(scene, spell.from_us)
            assert any(line.startswith(f"{start} • overloaded") for line in history)
            assert spell.cleared_us or network_of(scene).health is not Health.HEALTHY
            assert any(
                until_us >= (spell.cleared_us or NEVER_US) for _, until_us in scene.overloads
            )

    notes = screen(in_view(app, "consensus"), *SIZE)
    assert f"p50 {measured['finality_p50']}" in notes
    assert f"digest {summary.digest[:8]}" in label(notes, "RESULT") + label(notes, "DETAIL")
