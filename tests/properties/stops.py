"""Tests by experiment whether the reported stops are true, and whether any is missed.

A stop is *wrong* if a request was sent and completed inside it. It is also wrong if, in a second
run, an extra payment that is sent a third of the way into it completes well before its reported
end: by a second, and by a quarter of its length.

An extra payment that is sent under a fault, in time reported as serving, meets a *missed* stop if
it waits through more than three normal waits (block interval plus time-out) of such time. If others
are served meanwhile, and the second run is mostly up, the service is only slow.

The extra payment's payer has no validator, and no fault names it.
"""

import tempfile
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import Final, NamedTuple

import chainsim
from chainsim.api.run_outcome import Run
from chainsim.results.values.service.periods import Outage
from scenarios.support.rng import PPM, Stream

SECOND: Final = 1_000_000
DURATION_S: Final = 120
PROTOCOLS: Final = ("pbft", "qbft", "raft")
KINDS: Final = (
    *("crash", "partition", "isolate", "slow-link", "lossy-link", "slow-disk"),
    *("censor", "silent", "delay", "clock"),
)
BANKS: Final = ("ash", "elm", "oak")
PROBED_STOPS: Final = 3
"""Only the longest stops of a run get a second run; all are compared with the requests."""
PROBED_PERCENTS: Final = (12, 40, 68)
"""When extra payments look for missed stops, between the first fault's start and the last end."""


class DrawnFault(NamedTuple):
    fields: str
    at_s: int
    for_s: int

    @property
    def span_us(self) -> range:
        return range(self.at_s * SECOND, (self.at_s + self.for_s) * SECOND)


class Case:
    """A scenario with one or two faults, and steady or sparse business. ``first_kind`` replaces
    the kind of the first fault, which otherwise follows from the seed."""

    def __init__(self, seed: int, first_kind: str | None = None) -> None:
        self._rng = rng = Stream(seed, "stops")
        self.seed = seed
        self.protocol = PROTOCOLS[seed % len(PROTOCOLS)]
        self.n = rng.between(4, 7)
        self.timeout_s = rng.pick((1, 2, 2, 4))
        self.faults: list[DrawnFault] = []
        for kind in (first_kind or KINDS[seed % len(KINDS)], *rng.sample(KINDS, rng.between(0, 1))):
            at_s, for_s = rng.between(12, 30), rng.between(25, 50)
            self.faults.append(DrawnFault(self._draw_fault(kind), at_s, for_s))
        # Each protocol meets each first fault under both kinds of business within 60 seeds.
        if seed // 30 % 2 == seed % 2:
            times_ms = [ms + rng.below(1000) for ms in range(8000, 85_000, 1500)]
        else:
            times_ms = [rng.between(15_000, 70_000) for _ in range(rng.between(1, 3))]
            times_ms += [times_ms[0] + rng.between(100, 600) for _ in range(rng.pick((0, 2)))]
        self.payments = [(5000, "probe"), *((ms, rng.pick(BANKS)) for ms in times_ms)]

    def _draw_fault(self, kind: str) -> str:
        """The fields of one fault, without its timing."""
        rng, n = self._rng, self.n
        f = (n - 1) // (2 if self.protocol == "raft" else 3)
        if kind == "censor" and self.protocol == "raft":
            kind = "slow-link"  # Raft's messages are opaque to a censor
        if kind in ("crash", "isolate"):
            return f'kind = "{kind}", {self._target(f, f + 1)}'
        if kind == "partition":
            return f'kind = "partition", groups = [{self._validators(1, f, n // 2)}]'
        if kind == "slow-link":
            latency_ms = self.timeout_s * rng.pick((150, 400, 750, 1200))
            return f'kind = "link", {self._links(f + 1, n - 1, n)}, latency = "{latency_ms}ms"'
        if kind == "lossy-link":
            links = self._links(f + 1, n)
            return f'kind = "link", {links}, loss = "{rng.pick((10, 20, 30, 50))}%"'
        if kind == "slow-disk":
            target = self._target(f + 1, n)
            return f'kind = "slow-fsync", {target}, factor = {rng.pick((100, 500, 2000))}.0'
        if kind == "clock":
            skews = ('"skew", by = "30s"', '"skew", by = "-30s"')
            drifts = ('"drift", rate = 3.0', '"drift", rate = 0.3')
            how = rng.pick((*skews, *drifts, '"jump", by = "20s"'))
            return f"kind = {how}, {self._target(1, f + 1)}"
        byzantine = 'kind = "byzantine", node = "leader", behaviour = '
        if kind == "censor":
            return f'{byzantine}"censor", clients = {rng.sample(BANKS, rng.pick((1, 2)))}'
        if kind == "delay":
            delay_ms = self.timeout_s * rng.pick((500, 750, 1500))
            return f'{byzantine}"delay-proposals", delay = "{delay_ms}ms"'
        return f'{byzantine}"silent"'

    def _validators(self, *counts: int) -> list[str]:
        numbers = self._rng.sample(range(self.n), self._rng.pick(counts))
        return [f"v{number}" for number in sorted(numbers)]

    def _target(self, *counts: int) -> str:
        if self._rng.chance(PPM // 3):
            return 'node = "leader"'
        return f"nodes = {self._validators(*counts)}"

    def _links(self, *counts: int) -> str:
        senders = f"from = {self._validators(*counts)}"
        everyone = 'node = "all"'
        return self._rng.pick(('node = "leader"', everyone, everyone, senders, senders))

    def text(self, extra_us: int | None = None) -> str:
        """The scenario's file, with an extra payment at ``extra_us`` if that is given."""
        payments = [*self.payments]
        if extra_us:
            payments.append((extra_us // 1000, "probe"))
        faults = (
            f'{fields}, at = "{at}s", for = "{length}s"' for fields, at, length in self.faults
        )
        steps = (
            f'at = "{ms}ms", pay = "1 EUR", from = "{payer}", to = "fir", wait = false'
            for ms, payer in sorted(payments)
        )
        parties = (
            f'id = "{party}", role = "bank", balance = ["1m EUR"]'
            for party in (*BANKS, "fir", "probe")
        )
        return f"""
        schema = 6
        name = "stops-{self.seed}"
        seed = {self.seed}
        duration = "{DURATION_S}s"
        validators = {self.n}
        consensus.protocol = "{self.protocol}"
        consensus.signatures = "fast"
        consensus.request_timeout = "{self.timeout_s}s"
        consensus.view_change_timeout = "{self.timeout_s}s"
        expect.safety = "ignore"
        faults = {_tables(faults)}
        steps = {_tables(steps)}
        [genesis]
        include = "none"
        currencies = ["EUR"]
        parties = {_tables(parties)}
        """

    def run(self, extra_us: int | None = None) -> Run:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "case.toml")
            path.write_text(self.text(extra_us), encoding="utf-8")
            return chainsim.run(str(path))


def _tables(rows: Iterable[str]) -> str:
    return "[\n" + "".join(f"{{ {row} }},\n" for row in rows) + "]"


def served_inside(run: Run, stop: Outage) -> int:
    """The number of requests that were sent and completed inside a stop."""
    final = (row for row in run.requests.rows() if row["final_us"])
    return sum(stop.from_us <= row["sent_us"] and row["final_us"] < stop.until_us for row in final)


def _extra_payment_final_us(run: Run) -> int:
    """When the extra payment completed; the run's end if it never did."""
    rows = [row for row in run.requests.rows() if row["party"] == "probe"]
    final_us: int | None = max(rows, key=lambda row: row["planned_us"])["final_us"]
    return final_us or DURATION_S * SECOND


def _serves_extra_payment(case: Case, stop: Outage) -> bool:
    final_us = _extra_payment_final_us(case.run(stop.from_us + stop.length_us // 3))
    return final_us < stop.until_us - max(SECOND, stop.length_us // 4)


def _meets_missed_stop(case: Case, first: Run, sent_us: int) -> bool:
    second = case.run(sent_us)
    final_us = _extra_payment_final_us(second)
    normal_us = case.timeout_s * SECOND + SECOND // 10
    if first.summary.service.spans("serving").within(sent_us, final_us) <= 3 * normal_us:
        return False
    serves_others = any(
        sent_us < (row["final_us"] or 0) < final_us for row in second.requests.rows()
    )
    down_us = (~second.summary.service.spans("serving", "saturated")).within(sent_us, final_us)
    is_only_slow = serves_others and 2 * down_us < final_us - sent_us
    return not is_only_slow


def measure(case: Case) -> Counter[str]:
    """Counts a scenario's ``stops`` and the ``wrong`` ones, and the extra ``payments`` in time
    reported as serving and those that met a ``missed`` stop."""
    run, counts = case.run(), Counter[str]()
    service = run.summary.service
    for rank, stop in enumerate(sorted(service.outages(), key=lambda stop: -stop.length_us)):
        counts["stops"] += 1
        is_probed = rank < PROBED_STOPS and stop.length_us > 1.5 * SECOND
        if served_inside(run, stop) or (is_probed and _serves_extra_payment(case, stop)):
            counts["wrong"] += 1
    # The times depend only on the seed, so two versions of the rules face the same payments.
    spans = [fault.span_us for fault in case.faults]
    first_us, last_us = min(span.start for span in spans), max(span.stop for span in spans)
    for percent in PROBED_PERCENTS:
        sent_us = first_us + (last_us - first_us) * percent // 100
        if sent_us in service.spans("serving") and any(sent_us in span for span in spans):
            counts["payments"] += 1
            if _meets_missed_stop(case, run, sent_us):
                counts["missed"] += 1
    return counts
