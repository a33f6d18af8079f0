"""The stored run folders of all releases."""

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.stored.releases import RELEASES, STORED

RUNS = {
    path.parent.name: path.parent
    for release in RELEASES
    for path in sorted((STORED / release).glob("*/summary.json"))
    if not json.loads(path.read_bytes()).get("schedule")
}
"""The full runs. ``test_stored_finds.py`` has the runs of a protocol alone."""
QUIET = "quick-1-04e00a6d"
FORK = "colluders-fork-1-eb706c95"
COUPON = "coupon-day-partition-1-34b792e1"
REAL = "quick-1-2f32aa6d"
BESU = "besu-restart-forks-1-8316a868"
EXTERNAL = "explore-twins-1-9984179c"
GRIDLOCK = "gridlock-1-93ce3cfa"
RETAIL = "euro-retail-bond-1-8c3ca2ac"
TRADES = "next-day-trades-1-2cc33ad3"
OVERSEAS = "overseas-investors-1-9d9449e4"
LATER_BESU = "besu-restart-forks-1-623d2751"
PAXOS = "explore-protocol-0-b79b9ab4"
RAFT = "explore-protocol-1-1662dd75"
ABSENCE = "absence-called-a-race-1-7a9b7421"
INVESTIGATED_BESU = "besu-restart-forks-1-db51c66d"
LATER_OVERSEAS = "overseas-investors-1-95243310"
TENDERMINT = "explore-protocol-1-7b7e454f"
FRIDAY = "friday-bills-1-e09ec080"
NAMED = "named-parties-1-9e01ba38"
EXTENDED = "equal-coupons-extended-1-af44c474"
LATE = "late-beside-1-84dd7fd9"
CREDIT = "credit-day-1-887f5e88"
NODE = "explore-protocol-1-8054e5a6"
STANDBY = "standby-day-1-9c773fa8"
BOND_FORK = "fork-bond-1-86045493"
MIXED = "mixed-ledger-4-f924b5bc"
DIVERGED = "diverged-validator-1-8ff9ce9a"
BOTH_SITES = "both-sites-1-6145d6c8"
SPENT_TWICE = "spend-twice-1-06ff15fa"
ESCAPED = "delay-freeze-1-a82dec65"
OWN_CHECK = "own-check-1-5c6bc630"
"""A run that can be repeated only with the user's module, from the fixture ``own_code``."""
VERBS = "verbs-1-94f1160f"
OUTSIDER = "outsider-1-84c7d942"
LICENSOR = "delay-freeze-1-617dbe82"
GOVERNED = "governed-1-e324db16"
SMALL_QUORUM = "quorum-1-7181455f"
TRADING = "trading-1-40aae68e"
MOVED = "moved-1-b197614b"
UNSEATED = "unseated-1-1ea80760"
RETIRED = "retired-1-4a12c58e"
ADVISED = "advised-1-f83f172c"
HELD = "held-1-8be59e30"
LIMITED = "limited-1-ff236d7e"
OVERTAKEN = "overtaken-1-0ebc502e"
LOADED = "sandbox-1-50298c17"
COUPONS = "coupons-1-e85a84b5"
OFFERED = "offered-1-e865b2c2"
OFFSET = "offset-1-2bea7a1b"
PROBED = "sandbox-1-2a6bf717"
FAILED_ALWAYS = "cluster-1-631852ac"
LED = "led-1-bc517852"
SET_ASIDE = "limited-1-add50228"
WITHOUT_SCHEMA = "plain-1-e4ae8976"
LOADED_BESU = "sandbox-1-bdd9900f"
SEIZED = "tiny-1-96cea110"
HALTED = "gold-1-08c4a8df"
LENGTHENED = "programme-1-d05f2caf"
DEPOSIT = "deposit-1-6313efcd"
"""A run with a user's contract, whose module the fixture ``own_code`` provides."""
REPO = "repo-default-1-d6bc729d"
"""A run with a shipped contract, whose code has changed since."""
PRICED = "price-shock-1-83376a96"
STAGED = "spike-1-eb17b2c4"
EXTERNALS = (EXTERNAL, PAXOS, TENDERMINT)
"""The runs that can be repeated only with ``--exec``."""


def copied(name: str, tmp_path: Path) -> str:
    """Copies a stored run into ``runs/``, because commands write into a run's folder."""
    shutil.copytree(RUNS[name], tmp_path / "runs" / name)
    return name


def summary_of(name: str) -> Any:
    return json.loads((RUNS[name] / "summary.json").read_text("utf-8"))


def flat(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yields the dotted path and value of each scalar."""
    if not isinstance(value, dict | list | tuple):
        yield path, value
        return
    for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
        yield from flat(inner, f"{path}.{key}" if path else key)


def assert_recorded_figures(page: str, summary: Any) -> None:
    recorded = dict(flat(summary))
    found = re.findall(r'value="([^"]*)" data-(?:path|settled)="([^"]*)"', page)
    shown = [(path, value.replace(",", "")) for value, path in found]
    assert dict(shown).keys() >= {"digest", "height", "messages.sent", "finality_us.p50"}
    numbers = [it for it in shown if type(recorded.get(it[0])) is int or it[0] == "digest"]
    assert numbers == [(path, str(recorded[path])) for path, _ in numbers]
