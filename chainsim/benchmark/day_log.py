"""The benchmark of a replayed log: a day of payments between 50 banks, from a CSV file.

It measures a whole run with four validators: loading the file, simulating, tracing and all checks.
The benchmarks named ``log-N`` replay N payments at 200 a second, in a day shortened to fit.
"""

import tempfile
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim.benchmark.measure import BenchmarkFailed, Stopwatch, Work
from chainsim.chain.database import open_database
from chainsim.results.storage.run_folder import CHAIN
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.support.exit_codes import ExitCode
from scenarios import loader
from scenarios.support.rng import Stream

BANKS: Final = 50
OPENING_CENTS: Final = 10**14
OPENS_MS: Final = 7 * 3_600_000
OPEN_FOR_MS: Final = 10 * 3_600_000

SCENARIO: Final = """
name = "day-log"
duration = "{day_ms}ms"
validators = 4
calendar = {{ start = 2026-01-05, day = "{day_ms}ms" }}
consensus.signatures = "fast"
workload = [{{ kind = "log", rows = "log.csv" }}]

[genesis]
include = "none"
currencies = ["EUR"]
parties = [{parties}]
accounts = [{accounts}]
"""


def _write_log(path: Path, count: int) -> dict[str, int]:
    """Writes unsorted payments from 07:00 to 17:00; returns the closing balances, in cents."""
    stream = Stream(1, "benchmark")
    balances = [OPENING_CENTS] * BANKS
    with path.open("w", encoding="utf-8") as file:
        file.write("Reference,Timestamp,Sender,Receiver,Amount,Currency\n")
        for number in range(count):
            payer = stream.below(BANKS)
            payee = (payer + 1 + stream.below(BANKS - 1)) % BANKS
            cents = 1 + stream.below(10**9)
            balances[payer] -= cents
            balances[payee] += cents
            seconds, ms = divmod(OPENS_MS + stream.below(OPEN_FOR_MS), 1000)
            clock = f"{seconds // 3600:02d}:{seconds // 60 % 60:02d}:{seconds % 60:02d}.{ms:03d}"
            amount = f"{cents // 100}.{cents % 100:02d}"
            file.write(f"P{number},2026-01-05T{clock},bank-{payer},bank-{payee},{amount},EUR\n")
    return {f"bank-{bank}/cash": cents for bank, cents in enumerate(balances)}


def replay(count: int, per_s: int) -> Work:
    """Times what ``chainsim run`` does with ``count`` payments that arrive at ``per_s`` a virtual
    second: reading the file, the run with all checks, and writing the run folder."""
    account = '{{ id = "bank-{0}/cash", owner = "bank-{0}", balance = ["{1} EUR"] }}'
    text = SCENARIO.format(
        # The payments fill 10 of the day's 24 hours, so the day lasts 2.4 times as long as they do.
        day_ms=count * 2400 // per_s,
        parties=", ".join(f'{{ id = "bank-{n}", role = "dealer" }}' for n in range(BANKS)),
        accounts=", ".join(account.format(n, OPENING_CENTS // 100) for n in range(BANKS)),
    )
    with tempfile.TemporaryDirectory(prefix="chainsim-") as name:
        folder = Path(name)
        closing_balances = _write_log(folder / "log.csv", count)
        stopwatch = Stopwatch()
        scenario = loader.load_text(text, "benchmark", folder=folder)
        summary = run_recorded(scenario, folder, "milestones")
        work = stopwatch.work("payments", count)
        with open_database(Path(summary.run_dir) / CHAIN) as chain:
            balances: dict[str, int] = dict(chain.rows("balances", ("account", "amount")))
    if summary.exit_code != ExitCode.OK or balances != closing_balances:
        raise BenchmarkFailed("the benchmark's own run fails, or ends with other balances")
    return replace(work, detail={"digest": summary.digest[:16], "height": summary.height})
