"""Acceptance of the TCP model: finality of real nodes whose kernel drops packets, and its forecast.

Each real run has a network namespace of its own, which ends with it. This needs root, ``unshare``,
``ip`` and ``nft``. Times are wall-clock times; the run without loss shows the effect of other load.
Nodes keep their files in memory, so that other users of the disk can't delay them. The forecast
uses the default CPU costs. ``--sample N`` sends N payments a run, at two of the loss rates.
"""

import json
import os
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any, Final

from tools.acceptance.command import ROOT, Scale, Verdict, chainsim_json
from tools.journal import Journal, Step

LOSS_PERCENT: Final = (0, 1, 5)
PAYMENTS: Final = 2000
RATE: Final = 20
SEEDS: Final = 3
MAX_FACTOR: Final = 1.5

SCENARIO: Final = """
schema = 1
name = "packet-loss"
title = "Payments on a LAN"
duration = "{duration}s"
validators = 4
network.latency = {{ kind = "uniform", low = "200us", high = "300us" }}
disk.fsync = "1us"
genesis.include = "cash"
workload = [{{ kind = "transfers", rate = "{rate}/s", start = "1s", stop = "{stop}ms" }}]
"""

IN_NAMESPACE: Final = """
set -e
folder=$1 percent=$2
shift 2
ip link set lo mtu 1500 gso_max_size 1500 gso_max_segs 1 up
echo reno > /proc/sys/net/ipv4/tcp_congestion_control
nft -f - <<RULES
table ip lossy {
    counter sent {}
    counter seen {}
    counter oversized {}
    counter dropped {}
    chain leaving {
        type filter hook output priority 0
        counter name sent
    }
    chain arriving {
        type filter hook input priority 0
        counter name seen
        meta length > 1500 counter name oversized
        numgen random mod 100 < $percent counter name dropped drop
    }
}
RULES
TMPDIR=$folder nice -n -15 "$@" > "$folder/summary.json" || true
nft -j list counters > "$folder/counters.json"
"""
"""Packets are dropped on input, because a drop on output is reported to the sending socket. Without
the MTU and offload limits, one loopback packet would carry up to 64 kB."""


def steps(scale: Scale) -> list[Step]:
    """A real run and a forecast for each loss rate."""
    return [
        Step(f"{name}/{percent}", partial(action, percent, scale.of(PAYMENTS)))
        for name, action in (("measure", measure), ("predict", predict))
        for percent in _loss_rates(scale)
    ]


def _loss_rates(scale: Scale) -> tuple[int, ...]:
    is_sample = scale.of(PAYMENTS) < PAYMENTS
    return (LOSS_PERCENT[0], LOSS_PERCENT[-1]) if is_sample else LOSS_PERCENT


def _scenario(folder: str, payments: int) -> str:
    stop_ms = 1000 + 1000 * payments // RATE
    file = Path(folder) / "packet-loss.toml"
    text = SCENARIO.format(rate=RATE, stop=stop_ms, duration=stop_ms // 1000 + 30)
    file.write_text(text, encoding="utf-8")
    return str(file)


def measure(percent: int, payments: int) -> dict[str, Any]:
    """Run real nodes on a loopback that drops ``percent`` of all packets, in both directions."""
    with tempfile.TemporaryDirectory(prefix="chainsim-acceptance-", dir="/dev/shm") as folder:
        run = ["run", _scenario(folder, payments), "--real", "--json", "--out", f"{folder}/runs"]
        shell = ["unshare", "--net", "sh", "-c", IN_NAMESPACE, "sh", folder, str(percent)]
        subprocess.run([*shell, sys.executable, "-m", "chainsim", *run], cwd=ROOT, check=True)
        summary = json.loads(Path(folder, "summary.json").read_bytes())
        listed = json.loads(Path(folder, "counters.json").read_bytes())["nftables"]
    counters = [entry["counter"] for entry in listed if "counter" in entry]
    return {
        "finality_us": summary["finality_us"],
        "transactions": summary["transactions"],
        "failed": [row["name"] for row in summary["checks"] if not row["ok"]],
        "packets": {counter["name"]: counter["packets"] for counter in counters},
        "load": round(os.getloadavg()[0], 1),
    }


def predict(percent: int, payments: int) -> dict[str, Any]:
    """Simulate the same scenario with the TCP model, for several seeds."""
    settings = ['network.transport="tcp"', f"network.loss={percent}%"]
    settings.append('consensus.signatures="fast"')
    with tempfile.TemporaryDirectory(prefix="chainsim-acceptance-") as folder:
        run = ["run", _scenario(folder, payments), *(f"--set={each}" for each in settings)]
        runs = [chainsim_json(*run, f"--set=seed={seed + 1}")[1] for seed in range(SEEDS)]
    return {"finality_us": [summary["finality_us"] for summary in runs]}


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Require a valid experiment, and a forecast of p99 within ``MAX_FACTOR``."""
    found = []
    for percent in _loss_rates(scale):
        real, runs = journal[f"measure/{percent}"], journal[f"predict/{percent}"]["finality_us"]
        packets, final = real["packets"], real["transactions"]["final"]
        dropped = 100 * packets["dropped"] / packets["seen"]
        is_valid = (
            packets["sent"] == packets["seen"]
            and not packets["oversized"]
            and abs(dropped - percent) <= percent / 5
            and final >= scale.of(PAYMENTS)
            and not real["failed"]
        )
        got = f"{final} payments, {dropped:.2f} % of {packets['seen']} packets dropped"
        found.append(Verdict(f"{percent} % loss, real run", "one draw per packet", got, is_valid))
        predicted = median(run["p99"] for run in runs) / 1000
        measured = real["finality_us"]["p99"] / 1000
        factor = max(predicted / measured, measured / predicted)
        got = f"{predicted:.0f} ms predicted, {measured:.0f} ms measured: factor {factor:.2f}"
        wanted = f"within a factor of {MAX_FACTOR}"
        found.append(Verdict(f"{percent} % loss, p99", wanted, got, factor <= MAX_FACTOR))
    return found
