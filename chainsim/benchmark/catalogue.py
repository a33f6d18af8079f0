"""The list of all *rows* of ``chainsim bench``: named measurements of chainsim's own speed.

Each row reports the cost of one unit of work, which its description names first. A *decision* is
the agreement on one block with a single transaction. In rows that end in ``-once``, the validators
share one execution of each block (``memoise``); in the others, every validator executes it.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

import msgspec

from chainsim.benchmark import (
    awaited,
    day_log,
    market_view,
    network,
    replicas,
    retail,
    sweeps_and_commands,
    ten_years,
)
from chainsim.benchmark.measure import Work
from chainsim.trace.recorder import Level
from scenarios import loader


class BenchEntry(msgspec.Struct, frozen=True):
    """A benchmark row: its description and the function that measures it."""

    about: str
    work: Callable[[], Work]
    long: bool = False
    """True for slow rows, which run only by name or with ``--all``."""
    needs_name: bool = False
    """True for rows that run only by name: they need about 10 GB, or start another program."""


MILLION: Final = 1_000_000
Entries = Iterator[tuple[str, BenchEntry]]


def _decision_rows() -> Entries:
    # The number of validators -> the number of blocks to decide.
    blocks = {4: 200, 16: 50, 32: 20, 64: 8, 128: 2, 256: 2, 512: 1}
    for n, count in blocks.items():
        about = f"one decision, {n} validators, full nodes, fast signatures"
        yield f"decide-{n}", BenchEntry(about, partial(network.decisions, n, count), long=n > 128)
    for n in (4, 16, 64):
        about = f"one decision, {n} validators, each block executed once"
        work = partial(network.decisions, n, blocks[n], memoise=True)
        yield f"decide-{n}-once", BenchEntry(about, work)
    for n in (4, 16):
        about = f"one decision, {n} validators, full nodes, fast signatures, over TCP"
        yield (
            f"decide-{n}-tcp",
            BenchEntry(about, partial(network.time_decisions_over_tcp, n, blocks[n])),
        )
    for n, count in {4: 1_000, 16: 200, 64: 20}.items():
        about = (
            f"one decision, {n} validators, their replicas alone: no ledger, disk, network, record"
        )
        yield f"replicas-{n}", BenchEntry(about, partial(replicas.alone, n, count))
    for n in (4, 16, 32, 64, 128):
        about = f"one decision, {n} validators, full nodes, ed25519 signatures"
        work = partial(network.decisions, n, blocks[n], "ed25519")
        yield f"decide-{n}-ed25519", BenchEntry(about, work, long=n > 16)


def _seeds() -> Entries:
    """Yields the rows that time the search for failures, which makes a run for each seed."""
    yield (
        "explore",
        BenchEntry("exploring, 4 validators, one seed", partial(sweeps_and_commands.exploring, 64)),
    )
    about = "the same as a whole command"
    yield "explore-command", BenchEntry(about, partial(sweeps_and_commands.exploring_command, 64))
    about = "the same seeds with etcd's raft, both processes counted; needs make build/etcd-raft"
    work = partial(sweeps_and_commands.time_etcd_sweep, 64)
    yield "explore-etcd", BenchEntry(about, work, long=True, needs_name=True)
    about = "a transaction of explore-money on a ledger alone, with all money checks"
    yield "explore-ledger", BenchEntry(about, partial(sweeps_and_commands.time_ledger_sweep, 64))
    about = "a Twins schedule: 4 validators, 1 twin, 4 rounds of 2 partitions"
    yield "twins", BenchEntry(about, partial(sweeps_and_commands.twins, 192))


def _transactions() -> Entries:
    for accounts in (1_000, 10_000, MILLION):
        for suffix, hashing in (("", "on"), ("-unhashed", "off")):
            about = f"one ledger alone, {accounts:,} accounts, state hashing {hashing}"
            work = partial(sweeps_and_commands.time_ledger_alone, accounts, hashing=hashing == "on")
            yield f"ledger-{accounts}{suffix}", BenchEntry(about, work, long=accounts == MILLION)
    work = partial(network.time_one_run, partial(loader.load, "sovereign-day"))
    yield "sovereign-day", BenchEntry("the flagship scenario", work, long=True)
    about = "a ten-year bond with 1,000 holders and a two-day outage, 7 validators, real days"
    work = partial(network.time_one_run, partial(loader.load_text, ten_years.SCENARIO, "benchmark"))
    yield "ten-year-bond", BenchEntry(about, work, long=True)
    for name, protocol in (("quiet-day", "pbft"), ("quiet-day-qbft", "qbft")):
        about = f"one of 3 hours with 12 payments each, 7 validators, defaults, {protocol}"
        yield name, BenchEntry(about, partial(network.quiet, 3, protocol))
    for name, count in (("transactions", 10_000), ("million", MILLION)):
        work, long = partial(network.transactions, count), count == MILLION
        about = f"one of {count:,} transactions, 4 validators, each executes"
        yield name, BenchEntry(about, partial(work, memoise=False), long)
        about = "the same, each block executed once"
        yield f"{name}-once", BenchEntry(about, partial(work, memoise=True), long)


def _retail_bond_rows() -> Entries:
    """Yields the rows that time a retail bond with many holders."""
    for count in (10_000, 100_000, MILLION):
        about = f"one of {count:,} holders: subscription, coupon, redemption; each executes"
        work, huge = partial(retail.life_cycle, count), count == MILLION
        yield f"retail-{count}", BenchEntry(about, partial(work, memoise=False), True, huge)
        about = "the same, each block executed once"
        yield f"retail-{count}-once", BenchEntry(about, partial(work, memoise=True), True, huge)
    about = "one of 4,000 holders that sign from clients of their own, each block executed once"
    work = partial(retail.life_cycle, 4_000, "owner", memoise=True)
    yield "retail-clients-once", BenchEntry(about, work, long=True)


def _logs() -> Entries:
    """Yields the rows that time the replay of a payment system's log from a CSV file."""
    for count in (7_000, 70_000, 210_000, 700_000):
        about = f"one of {count:,} payments of a log, 200 a virtual second, files included"
        yield f"log-{count}", BenchEntry(about, partial(day_log.replay, count, 200), long=True)
    about = "one of 2,000 payments of a log, 2 a virtual second, as in a real-time day of 70,000"
    yield "log-sparse", BenchEntry(about, partial(day_log.replay, 2_000, 2), long=True)


def _overheads() -> Entries:
    """Yields the rows that measure the overhead of run length, tracing, dashboard and start-up."""
    for times in (1, 10, 100):
        about = f"one decision, 4 validators, in a run {times} times as long"
        work = partial(network.decisions, 4, 100 * times)
        yield f"growth-{times}", BenchEntry(about, work, long=times > 10)
    levels: dict[Level, str] = {
        "off": "one decision, 7 validators, no trace file",
        "milestones": "the same, milestones in the trace",
        "messages": "the same, each message in the trace",
    }
    for level, about in levels.items():
        yield f"trace-{level}", BenchEntry(about, partial(network.decisions, 7, 100, level=level))
    about = "the same, milestones and the dashboard's frames"
    yield "dashboard", BenchEntry(about, partial(network.time_with_dashboard, 100))
    for name, hour in (("morning", 10), ("close", 16)):
        about = f"a frame of the market view of national-day, from {hour}:00"
        yield f"frame-{name}", BenchEntry(about, partial(market_view.frames, hour), long=True)
    for name, command in (("help", "--help"), ("quick", "run quick")):
        work = partial(sweeps_and_commands.time_start_up, *command.split())
        yield f"start-{name}", BenchEntry(f"chainsim {command}, all included", work)
    work = partial(sweeps_and_commands.time_start_up, "run", "sovereign-day")
    yield (
        "start-sovereign-day",
        BenchEntry("chainsim run sovereign-day, all included", work, long=True),
    )
    about = "chainsim show on a run of national-day, all included"
    yield "show", BenchEntry(about, sweeps_and_commands.time_show_command, long=True)
    about = "one of 1,000 payments that an async test awaits, beside its script and an idle hour"
    yield "awaited", BenchEntry(about, partial(awaited.payments, 1_000), long=True)
    about = "the stress test of sovereign-week: 180 runs in one process, all included"
    yield "stress-test", BenchEntry(about, sweeps_and_commands.time_stress_test, long=True)


ENTRIES: Final = dict(
    (*_decision_rows(), *_seeds(), *_transactions(), *_retail_bond_rows(), *_logs(), *_overheads())
)
"""Benchmark rows by name, in output order."""


def default_rows(*, long: bool) -> tuple[str, ...]:
    """The rows to measure if none is named, with or without the long ones."""
    unnamed = {name: entry for name, entry in ENTRIES.items() if not entry.needs_name}
    return tuple(name for name, entry in unnamed.items() if long or not entry.long)
