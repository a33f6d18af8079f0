"""Builds the summary's rows on the payments and matched trades that queued on the ledger."""

from collections.abc import Iterator

from chainsim.results.values.money.market import Queues
from chainsim.support.text.amounts import amount
from chainsim.support.text.quantities import format_ppm_percent, seconds
from scenarios.values.money import Decimals
from scenarios.values.units import PPM


def queue_rows(queues: Queues, gap: str, decimals: Decimals) -> Iterator[tuple[str, str]]:
    """Yields ``(label, text)`` rows on the outcomes, the waiting times and the liquidity used.
    ``gap`` separates the figures in a row, and ``decimals`` has each currency's decimal places."""
    for label, line in (("queued payments", queues.payments), ("matched trades", queues.trades)):
        arrived = line.entered + (line.refused or 0)
        if not arrived:
            continue
        counts = {name: getattr(line, name) for name in ("cancelled", "expired", "waiting")}
        counts["refused on arrival"] = line.refused
        others = (f"{count:,} {name}" for name, count in counts.items() if count)
        yield label, gap.join((f"{line.settled:,} of {arrived:,} settled", *others))
        if line.queued_max_us is not None:
            times = {
                "mean": line.queued_mean_us,
                "p50": line.queued_p50_us,
                "longest": line.queued_max_us,
            }
            yield "time queued", gap.join(f"{name} {seconds(us)}" for name, us in times.items())
    for currency, cash in queues.liquidity.items():
        used, settled = (amount(n, currency, decimals=decimals) for n in (cash.used, cash.settled))
        share = format_ppm_percent(PPM * cash.used // cash.settled)
        yield "queue liquidity", f"{used} to settle {settled} of queued payments ({share})"
