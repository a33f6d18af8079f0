"""Describes how a network served a steady load, for the summary and the tables of ``--vary``.

A *load* is a workload that sends at a constant rate. Its *arrivals* (requests, transfers or trades)
are *offered* at that rate, and *served* once they have a result. The network either *keeps up* or
*falls behind*.

To find out why it falls behind, chainsim may repeat the run with a setting raised. If that *trial*
serves more, the setting is reported as the *limit*.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

from chainsim.results.values.measured import Measured
from chainsim.results.values.steady_load import WINDOW_SETTING, Delay, ServedLoad
from chainsim.support.change_options import OPTIONS
from chainsim.support.text.quantities import format_rate, long_duration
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
    """How much more a trial served with the setting raised; or else the measured bottleneck."""


_LIMIT_BY_DELAY: Final[dict[Delay, Limit]] = {
    "outage": Limit("an outage"),
    "absent-client": Limit("a client without service"),
    "earlier-steps": Limit("waits for earlier steps", "this is not the network's capacity"),
    "request_window": Limit("", f"requests waited mostly for their clients' {WINDOW_SETTING}"),
    "network": Limit(""),
}
"""What requests mostly waited for -> the limit to report, unless a bottleneck was identified."""


def rate(per_hour: int | None, things: str = "") -> str:
    """Formats a rate, such as ``3,000/s`` or ``30/min``. ``things`` is an optional noun."""
    if per_hour is None:
        return UNKNOWN
    if per_hour < WHOLE_FROM_PER_HOUR:
        return format_rate(per_hour, things)
    return f"{(per_hour + 1800) // 3600:,} {things}".rstrip() + "/s"


def load_limit_of(load: ServedLoad) -> Limit | None:
    """Returns the reason why the network fell behind a load; None if it did not."""
    if load.delay is None:
        return None
    bottleneck, delay_limit = load.bottleneck, _LIMIT_BY_DELAY[load.delay]
    if bottleneck is None:
        return delay_limit
    if bottleneck.relief:  # a trial with another value of the setting confirmed the limit
        return Limit(bottleneck.relief.setting, bottleneck.description)
    # If a resource is saturated, the waits may be only a symptom of that. So they are reported as
    # the limit only if no resource is saturated.
    if delay_limit.name and bottleneck.resource == "none":
        return delay_limit
    return Limit("", bottleneck.description)


def keeps_up_cell(load: ServedLoad) -> str:
    """A table's answer to whether the network keeps up, with the limit if it doesn't."""
    if limit := load_limit_of(load):
        return f"no: {limit.name}" if limit.name else "no"
    if load.keeps_up:
        return "yes"
    return TOO_SHORT if load.needs_us else UNKNOWN


def load_text(
    load: ServedLoad,
    figures: Mapping[str, Measured],
    moment: Callable[[int], str],
    *,
    is_only: bool,
) -> str:
    """Returns the lines on the load in the summary of a load test. ``figures`` has the highest
    percentiles of any load, which are its own if it ``is_only``. ``moment`` formats a time."""
    lines = [_rates(load)]
    if load.transactions_each > 1:
        transactions = rate(load.transactions_each * load.offered_per_hour, "transactions")
        lines.append(f"the offer is {transactions}")
    times = [f"{label} {figures[key]}" for label, key in LOAD_PERCENTILES.items() if key in figures]
    if times and not is_only:
        times[-1] += " (the highest of all loads)"
    lines += [GAP.join(times), GAP.join(failure_counts(load)), _verdict(load, moment)]
    if load.probed_us:  # the run was repeated with a longer load, to get a clear verdict
        length = long_duration(load.probed_us)
        if load.needs_us:
            lines.append(f"repeating the load for {length} gave no verdict")
        else:
            lines.append(f"the load was repeated for {length} to get the rate served and verdict")
    if load.keeps_up is False and load.served_per_hour:
        lines.append("the rate served is a rough estimate, not the network's capacity")
    return "\n".join(filter(None, lines))


def brief_load_text(load: ServedLoad) -> str:
    """Returns the shorter text for a run that is no load test: the rates, and any limit."""
    doubt = f"{TOO_SHORT} whether it keeps up" if load.was_served_slowly and load.needs_us else ""
    return "\n".join(filter(None, (_rates(load), falls_behind_text(load), doubt)))


def offer(load: ServedLoad) -> str:
    """The offered rate, such as ``30/s`` or ``10 trades/s``. With stages, it is the highest rate
    of the last one, since the verdict is about that stage."""
    per_hour = load.offered_per_hour
    if load.stages:
        per_hour = max(load.stages[-1].from_per_hour, load.stages[-1].to_per_hour)
    return rate(per_hour, "trades" if load.transactions_each > 1 else "")


def _rates(load: ServedLoad) -> str:
    things = "trades" if load.transactions_each > 1 else ""
    offered = f"{offer(load)} offered for {long_duration(load.length_us)}"
    served = rate(load.served_per_hour, things)
    if load.served_per_hour == 0:
        served = "nothing"
    elif load.served_per_hour is not None and not load.keeps_up:
        served = f"about {served}"
    return f"{offered}{GAP}served {served}"


def falls_behind_text(load: ServedLoad) -> str:
    """Says that the network falls behind a load, and why; empty if it doesn't."""
    if (limit := load_limit_of(load)) is None:
        return ""
    verdict = f"falls behind{GAP}limit: {limit.name}" if limit.name else "falls behind"
    return "\n".join(filter(None, (verdict, limit.detail)))


def _verdict(load: ServedLoad, moment: Callable[[int], str]) -> str:
    """Says whether the network kept up, or which duration to try if the load was too short."""
    if load.needs_us:
        return (
            f"{TOO_SHORT} whether it keeps up; try {OPTIONS.duration} {load.needs_us // SECOND_US}s"
        )
    if not load.kept_up_us:
        return falls_behind_text(load)
    is_after_fault = load.kept_up_us < (load.probed_us or load.length_us)
    text = f"kept up for {'the last ' if is_after_fault else ''}{long_duration(load.kept_up_us)}"
    return text + (f"{GAP}backlog cleared at {moment(load.cleared_us)}" if load.cleared_us else "")


def failure_counts(load: ServedLoad) -> Iterator[str]:
    """Yields counts of the arrivals that did not succeed. They are shown because a refusal counts
    as served, so the rate alone would look healthy."""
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
