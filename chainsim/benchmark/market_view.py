"""The benchmark of the dashboard's market view on a day of many payments."""

from typing import Final

from chainsim.benchmark.measure import Work
from chainsim.simulation.scheduler import gc_disabled
from chainsim.support import wall_clock
from chainsim.trace.recorder import Recorder
from scenarios.loader import load
from scenarios.values.units import HOUR_US

FRAME_US: Final = 20_000_000
"""The virtual time between two frames."""
NEVER_NS: Final = 1 << 62


def frames(hour: int) -> Work:
    """Times the drawing of frames of 200 by 60 cells during one hour of the scenario
    ``national-day``. The simulation between the frames is not counted."""
    from chainsim.dashboard.app import App
    from chainsim.dashboard.model.live_run import LiveRun

    run = LiveRun(load("national-day"), Recorder)
    app, cpu_ns, wall_ns = App(run, None), [], 0
    app.tab = "market"
    with gc_disabled():
        for at_us in range(hour * HOUR_US, (hour + 1) * HOUR_US + 1, FRAME_US):
            run.advance(at_us, NEVER_NS)
            run.simulation.suite.catch_up()
            start_ns = wall_clock.cpu_ns(), wall_clock.now_ns()
            app.frame(200, 60)
            if at_us > hour * HOUR_US:  # the first frame reads all earlier hours
                cpu_ns.append(wall_clock.cpu_ns() - start_ns[0])
                wall_ns += wall_clock.now_ns() - start_ns[1]
    return Work(
        unit="frames",
        count=len(cpu_ns),
        cpu_ns=sum(cpu_ns),
        wall_ns=wall_ns,
        detail={"longest_ms": max(cpu_ns) // 1_000_000},
    )
