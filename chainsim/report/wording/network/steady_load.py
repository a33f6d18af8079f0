"""Describes how a network served a steady load, for the summary and the tables of ``--vary``.

A *load* is a workload with a rate. Its *arrivals* (requests, transfers or trades) are *offered* at
that rate, and *served* once they have a result. The network either *keeps up* or *falls behind*.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

from chainsim.results.values.measured import Measured
from chainsim.results.values.steady_load import WINDOW_SETTING, Delay, ServedLoad
from chainsim.support.text.quantities import long_duration, per_second
from scenarios.loading.stage1_read.by_hand import DURATION
from scenarios.tables.metrics import LOAD_PERCENTILES
from scenarios.values.units import SECOND_US

GAP: Final = " · "
TOO_SHORT: Final = "too short to tell"
UNKNOWN: Final = "unknown"
WHOLE_FROM_PER_HOUR: Final = 100 * 3600
"""From this hourly rate on (100/s), rates are shown in whole numbers per second."""


class Limit(NamedTuple):
    """Why a load fell behind, in words."""

    name: str
    """The tested setting or the fault that limited the rate served; empty if none is known."""
    detail: str = ""
    """The gain that a trial with a higher limit showed, or else what was measured."""


_OF_DELAYS: Final[dict[Delay, Limit]] = {
    "outage": Limit("an outage"),
    "absent-client": Limit("a client without service"),
    "earlier-steps": Limit("waits for earlier steps", "this is not the network's capacity"),
    "request_window": Limit("", f"requests waited mostly for their clients' {WINDOW_SETTING}"),
    "network": Limit(""),
}
"""The limit to report for each main cause of delay, if no bottleneck explains more."""


def rate(per_hour: int | None, things: str = "") -> str:
    """Formats a rate, such as ``3,000/s`` or ``30/min``. ``things`` is an optional noun."""
    if per_hour is None:
        return UNKNOWN
    if per_hour < WHOLE_FROM_PER_HOUR:
        return per_second(per_hour, things)
    return f"{(per_hour + 1800) // 3600:,} {things}".rstrip() + "/s"


def limit_of(load: ServedLoad) -> Limit | None:
    """The limit on a load's rate; None unless the network fell behind."""
    if load.delay is None:
        return None
    bottleneck, of_delay = load.bottleneck, _OF_DELAYS[load.delay]
    if bottleneck is None:
        return of_delay
    if bottleneck.relief:  # a trial with another value of the setting confirmed the limit
        return Limit(bottleneck.relief.setting, bottleneck.description)
    # A saturated resource can itself cause the delay, such as waits for earlier steps. So the delay
    # is named as the limit only if no resource is saturated.
    if of_delay.name and bottleneck.resource == "none":
        return of_delay
    return Limit("", bottleneck.description)


def keeps_up_cell(load: ServedLoad) -> str:
    """A table's answer to whether the network keeps up, with the limit if it doesn't."""
    if limit := limit_of(load):
        return f"no: {limit.name}" if limit.name else "no"
    if load.keeps_up:
        return "yes"
    return TOO_SHORT if load.needs_us else UNKNOWN


def load_text(
    load: ServedLoad, figures: Mapping[str, Measured], moment: Callable[[int], str]
) -> str:
    """Returns the lines on the load in the summary of a load test. ``figures`` has the load's
    percentiles, if it has any, and ``moment`` formats a time of the run."""
    lines = [_rates(load)]
    if load.transactions_each > 1:
        transactions = rate(load.transactions_each * load.offered_per_hour, "transactions")
        lines.append(f"the offer is {transactions}")
    times = (f"{label} {figures[key]}" for label, key in LOAD_PERCENTILES.items() if key in figures)
    lines += [GAP.join(times), GAP.join(_shortfalls(load)), _verdict(load, moment)]
    if load.probed_us:  # a second, longer load was tried
        length = long_duration(load.probed_us)
        if load.needs_us:
            lines.append(f"a longer load of {length} gave no verdict")
        else:
            lines.append(f"rate served and verdict come from a longer load of {length}")
    if load.keeps_up is False and load.served_per_hour:
        lines.append("the rate served is a rough estimate, not the network's capacity")
    return "\n".join(filter(None, lines))


def brief_load_text(load: ServedLoad) -> str:
    """Returns the shorter text for a run that is no load test: the rates, and any limit."""
    return "\n".join(filter(None, (_rates(load), _falling_behind(load))))


def offer(load: ServedLoad) -> str:
    """The offered rate, such as ``30/s`` or ``10 trades/s``."""
    return rate(load.offered_per_hour, "trades" if load.transactions_each > 1 else "")


def _rates(load: ServedLoad) -> str:
    things = "trades" if load.transactions_each > 1 else ""
    offered = f"{offer(load)} offered for {long_duration(load.length_us)}"
    served = rate(load.served_per_hour, things)
    if load.served_per_hour is not None and not load.keeps_up:
        served = f"about {served}"
    return f"{offered}{GAP}served {served}"


def _falling_behind(load: ServedLoad) -> str:
    if (limit := limit_of(load)) is None:
        return ""
    verdict = f"falls behind{GAP}limit: {limit.name}" if limit.name else "falls behind"
    return "\n".join(filter(None, (verdict, limit.detail)))


def _verdict(load: ServedLoad, moment: Callable[[int], str]) -> str:
    """Says whether the network kept up, or which duration to try if the load was too short."""
    if load.needs_us:
        return f"{TOO_SHORT} whether it keeps up; try {DURATION} {load.needs_us // SECOND_US}s"
    if not load.kept_up_us:
        return _falling_behind(load)
    is_after_fault = load.kept_up_us < (load.probed_us or load.length_us)
    text = f"kept up for {'the last ' if is_after_fault else ''}{long_duration(load.kept_up_us)}"
    return text + (f"{GAP}backlog cleared at {moment(load.cleared_us)}" if load.cleared_us else "")


def _shortfalls(load: ServedLoad) -> Iterator[str]:
    """Yields counts of the arrivals that did not succeed. The rate served includes refusals, and so
    would hide them."""
    if load.lacked_funds:
        yield f"{load.lacked_funds:,} refused because the payers ran out of cash or securities"
    if others := load.refused - load.lacked_funds:
        yield f"{others:,} refused" + (" for other reasons" if load.lacked_funds else "")
    if load.unplanned:
        yield f"{load.unplanned:,} not sent, because no buyer had the cash"
    if load.dropped:
        yield f"{load.dropped:,} given up by their clients"
    if load.open:
        yield f"{load.open:,} of {load.arrivals:,} still open"
