"""Makes each party of generated markets absent in turn, and compares the final ledgers.

``python -m tools.acceptance.absences FIRST COUNT`` does that for other seeds, without a journal.

One party is absent at a time. The markets have no tax, and no ``pay`` of debt across a record date.
"""

import argparse
import sys
from collections import Counter
from functools import partial
from typing import Final

from tests.properties.absence_relations import COUNTED, breaches
from tests.properties.absent_markets import draw_market
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Result, Step

FIRST_SEED: Final = 40_000
"""Once the code has been changed because of one of these seeds, they must be replaced."""
SEEDS: Final = 200


def steps(scale: Scale) -> list[Step]:
    seeds = range(FIRST_SEED, FIRST_SEED + scale.of(SEEDS))
    return [Step(f"seeds/{seed}", partial(_measure, seed)) for seed in seeds]


def _measure(seed: int) -> Result:
    reached: list[str] = []
    found = breaches(draw_market(seed), reached.append)
    return {"reached": dict(Counter(reached)), "breaches": found}


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """No relation may be broken. Unless this is a sample, each kind of comparison must occur."""
    reached, found = Counter[str](), []
    for market in journal.matching("seeds/").values():
        reached.update(market["reached"])
        found += market["breaches"]
    rows = [Verdict("broken relations", "0", "; ".join(found) or "0", not found)]
    for name in COUNTED:
        is_enough = reached[name] > 0 or scale.sample is not None
        rows.append(Verdict(name.replace("_", " "), "some", str(reached[name]), is_enough))
    return rows


def main() -> int:
    """Prints each breach as it is found, and then the numbers of comparisons."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, help="the number of markets")
    arguments = parser.parse_args()
    reached, failures = Counter[str](), 0
    for seed in range(arguments.first, arguments.first + arguments.count):
        market = _measure(seed)
        reached.update(market["reached"])
        if market["breaches"]:
            failures += 1
            print(*market["breaches"], sep="\n", flush=True)
    print(f"{failures} of {arguments.count} markets fail; compared: {dict(reached)}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
