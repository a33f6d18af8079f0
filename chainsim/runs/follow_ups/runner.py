"""Runs the follow-ups of a played run. Each is imported only if needed, for a quick start."""

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from chainsim.results.figures.follow_up_results import FollowUpResults
from chainsim.results.tables.run_tables import Tables
from chainsim.runs.follow_ups.baseline import BaselineSource, may_have_stopped_calls
from chainsim.runs.follow_ups.needs import Needs
from chainsim.runs.play import Play
from chainsim.simulation.status import OnProgress, Progress
from scenarios.derived_facts import seats


def follow_up(
    play: Play, tables: Tables, needs: Needs, baseline: BaselineSource, progress: OnProgress
) -> FollowUpResults:
    """Runs the follow-ups in ``needs`` that have something to measure, and returns their results.

    ``tables`` are those of ``play``. ``baseline`` supplies the run without faults. Exceptions from
    ``progress`` propagate: Ctrl-C must end the command, and a verdict without its follow-up could
    be a false pass.
    """
    scenario, followed = play.scenario, FollowUpResults()
    if "baseline" in needs:
        followed = replace(followed, baseline=baseline(play, progress))
    elif "calls" in needs and may_have_stopped_calls(tables):
        followed = replace(followed, calls=baseline(play, progress))
    progress = progress and partial(_report_as_follow_up, progress)
    if "downtime" in needs and scenario.reliability is not None:
        from chainsim.runs.follow_ups.failover import yearly_downtime

        downtime = yearly_downtime(scenario, seats(scenario), scenario.reliability, progress)
        followed = replace(followed, downtime=downtime)
    if play.world.KIND != "simulated":  # Real processes wouldn't behave the same again.
        return followed

    if "service" in needs and (scenario.faults or scenario.network.loss):
        from chainsim.runs.follow_ups.service.probe import probe_service

        probe = probe_service(play, tables.requests, progress, in_full="full-sample" in needs)
        followed = replace(followed, probe=probe)
    loads = tables.loads
    if loads and needs & {"longer-load", "overload"}:
        from chainsim.runs.follow_ups.loads.longer_load import with_longer_loads

        loads = with_longer_loads(
            play, tables.requests, loads, progress, for_all="longer-load" in needs
        )
    if "bottleneck" in needs and any(load.overload_us for load in loads):
        from chainsim.runs.follow_ups.loads.bottleneck import with_bottlenecks

        loads = with_bottlenecks(scenario, loads, {}, progress)
    return replace(followed, loads=loads)


def _report_as_follow_up(report: Callable[[Progress], None], progress: Progress) -> None:
    report(replace(progress, is_follow_up=True))
