"""Runs the probe, and turns what its monitor met into the periods of the service."""

import heapq
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.service.periods import (
    OUTAGE_STATES,
    Period,
    Recurring,
    Service,
    append_uncovered,
    overlay,
    uncovered,
)
from chainsim.runs.follow_ups.service.monitor import Monitor, Sample
from chainsim.runs.follow_ups.service.network import monitor_request, probe_network
from chainsim.runs.play import Play
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress
from nodes.ledger.transactions import Transaction
from scenarios.faults.network import Flapping
from scenarios.faults.windows import active_windows

EXTRA_TIMEOUTS: Final = 64
"""If the run ends during a change of leader, the probe goes on for up to this many time-outs, to
find the length of that outage."""
OF_PARTIES: Final = ("day-not-opened", "clients-cut-off")
"""The reasons for outages that the monitor can't meet, but that the run shows without a request."""


def probe_service(run: Play, requests: Requests, progress: OnProgress, *, in_full: bool) -> Service:
    """The service that a request would have got at any time of ``run``, whose table is
    ``requests``. With ``in_full``, no sample ends early."""
    own = requests.service
    probe = probe_network(run, requests)
    if probe is None:
        return _beside_run(Service(), own, ())
    try:
        request = Transaction(monitor_request(probe.scenario, probe.genesis))
        monitor = Monitor(probe, request.encode(), in_full=in_full)
        with gc_disabled():
            met = _watch(probe, monitor, own.length_us, progress)
        return _beside_run(met, own, monitor.samples)
    except Exception as error:
        # A user's protocol may fail only here, where it gets requests that the run didn't send.
        error.add_note("This happened in the second run, which measures the uptime.")
        raise
    finally:
        probe.discard()


def _watch(probe: Play, monitor: Monitor, end_us: int, progress: OnProgress) -> Service:
    """Simulates the probe up to ``end_us``, or a little longer, and returns its own periods."""
    world, tracker = probe.world, probe.measurement.service
    probe.enable_shortcuts()
    for at_us in _unrecorded_changes_us(probe, monitor, end_us):
        world.run(at_us, progress=progress)
        monitor.begin_phase(at_us)

    def is_over() -> bool:
        # Only the monitor's placeholder in the plan is unsent.
        is_idle = not (monitor.is_waiting or world.faults.is_pending() or world.dispatch.unsent > 1)
        return is_idle and not probe.suite.is_waiting()

    world.run(end_us, stop=is_over, progress=progress)
    met = tracker.read(world.now_us, end_us, end_us)
    last = met.periods[-1]
    if monitor.is_waiting and not last.rules_out_service:
        # Even a wait that looks normal so far may be the start of an outage.
        requests = probe.suite.cluster.requests
        answered, timeout_us = requests.finals, probe.parameters.request_timeout_us
        until_us = end_us + EXTRA_TIMEOUTS * timeout_us
        world.run(until_us, stop=lambda: requests.finals > answered, progress=progress)
        met = tracker.read(world.now_us)
    return met


def _unrecorded_changes_us(probe: Play, monitor: Monitor, end_us: int) -> Iterator[int]:
    """The sorted times at which a phase begins without a record in the trace."""
    scenario = probe.scenario
    series = [range(1 if scenario.network.loss else 0)]  # Lossy links disturb it from time 0.
    for fault in scenario.faults:
        if isinstance(fault, Flapping) and monitor.has_slow_cycle(fault):
            for window in active_windows(fault, end_us):
                until_us, cycle_us = min(end_us, window.until_us or end_us), fault.down + fault.up
                series.append(range(window.from_us + fault.down, until_us, cycle_us))
                series.append(range(window.from_us + cycle_us, until_us, cycle_us))
    return heapq.merge(*series)


def _beside_run(met: Service, own: Service, samples: Sequence[Sample]) -> Service:
    """Puts the outages that the monitor ``met`` into the window of the run's ``own`` service.

    Overload and the outages of ``OF_PARTIES`` depend on the run's business, and come from the run.
    """
    end_us = own.length_us
    of_run = [
        period
        for period in own.periods
        if period.state == "saturated" or period.reason.kind in OF_PARTIES
    ]
    outages = [
        replace(period, until_us=min(period.until_us, end_us))
        for period in met.periods
        if period.state in OUTAGE_STATES and period.from_us < end_us
    ]
    estimates = (_recurring_outages(met, sample, end_us) for sample in samples)
    recurring = [estimate for estimate in estimates if estimate is not None]
    # While the monitor rests, empty blocks may meet some of the outages that its sample stands for.
    outages = list(uncovered(outages, [estimate.period for estimate in recurring]))
    periods = overlay(overlay([Period("serving", 0, end_us)], of_run), outages)
    last = next((outage for outage in met.outages() if end_us - 1 < outage.until_us), None)
    is_ended_later = last is not None and last.is_over and last.from_us < end_us
    return Service(
        periods=tuple(append_uncovered([], periods)),
        resumed_us=last.until_us if last and is_ended_later else own.resumed_us,
        hours=own.hours,
        lengthened_from_us=own.lengthened_from_us,
        recurring=tuple(recurring) or UNSET,
    )


def _recurring_outages(met: Service, sample: Sample, end_us: int) -> Recurring | None:
    """The outages that a sample predicts for the rest of its phase; None if it had none."""
    from_us, until_us = sample.from_us, sample.until_us
    rest_end_us = min(sample.phase_end_us, end_us)
    outages = [outage for outage in met.outages() if from_us <= outage.from_us < until_us]
    if not outages or rest_end_us <= until_us:
        return None
    if not sample.is_random:
        if len(outages) == 1:
            return None
        # Count whole cycles: those from the end of the first outage to the end of the last.
        first, *outages = outages
        from_us, until_us = first.until_us, outages[-1].until_us
    typical = max(outages, key=lambda outage: outage.length_us).origin
    return Recurring(
        period=replace(typical, from_us=sample.until_us, until_us=rest_end_us),
        outage_us=sum(outage.length_us for outage in outages) // len(outages),
        every_us=(until_us - from_us) // len(outages),
    )
