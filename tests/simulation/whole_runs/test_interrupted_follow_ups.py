"""Ctrl-C during any further simulation of a run ends that run as interrupted."""

import pytest

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import run_timed
from chainsim.simulation.world import World
from chainsim.support.exit_codes import ExitCode, Interrupted
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

CRASH = 'faults = ["crash node=v0 at=1s for=1s"]'
OVERLOAD = 'cpu.execute = "100ms"\nworkload = [{{ kind = "requests", rate = "30/s", stop = "{}" }}]'


@pytest.mark.parametrize(
    ("follow_up", "text"),
    [
        ("baseline", CRASH),
        ("service", CRASH),
        ("longer-load", OVERLOAD.format("2s")),
        ("bottleneck", OVERLOAD.format("7s") + '\nconsensus.request_timeout = "30s"'),
        ("downtime", 'reliability.validator = { mtbf = "100d", mttr = "4h" }'),
    ],
)
def test_ctrl_c_in_a_follow_up_interrupts_the_run(follow_up, text, monkeypatch):
    scenario = load_text(f'schema = 6\nduration = "30s"\nconsensus.signatures = "fast"\n{text}')
    simulation = build(scenario, memoise=True, needs=frozenset([follow_up]))
    usual_run = World.run

    def run_and_report_at_once(world, until_us, *, stop=None, progress=None):
        """A short simulation may end before its first report of progress."""
        if world is not simulation.world:
            progress(world.progress())
        usual_run(world, until_us, stop=stop, progress=progress)

    def interrupt_follow_up(progress):
        if progress.is_follow_up or progress.baseline:
            raise Interrupted

    monkeypatch.setattr(World, "run", run_and_report_at_once)
    result, _ = run_timed(simulation, interrupt_follow_up)
    assert (result.ended, result.exit_code) == ("interrupted", ExitCode.INTERRUPTED)
