"""Compares today's code with earlier releases, on inputs that none of them has seen.

- **Markets.** Both sides run generated markets without faults. Exit codes, each step's outcome and
  final balances must be equal, unless ``previous_corrections.py`` explains the difference.
- **Finds.** The release explores a flawed PBFT and QBFT, and saves what it finds. Today, each find
  must fail the same checks with the flawed protocol, and none with the shipped one.
- **Journals.** Today's code resumes a sweep of each release; see ``previous_journals.py``.

The releases come from the clone's history. The seeds follow from the source, so that each change
meets new inputs. ``python -m tools.acceptance.previous SEED`` prints a market as a file, and
``CHAINSIM_COMPARED=COMMIT`` compares that commit in place of today's code.

The markets have no faults, racing steps or random workloads. The finds and journals are of one
flaw.
"""

from __future__ import annotations

import json
import shutil
import sys
import tempfile
from collections import Counter
from functools import partial
from pathlib import Path
from typing import Any, Final

from scenarios.syntax.toml_writer import to_toml
from tests.properties.custody_markets import custody_market
from tools.acceptance import previous_journals
from tools.acceptance.command import ROOT, Scale, Verdict
from tools.acceptance.previous_code import code_of, compared_code, first_seed, run_python
from tools.acceptance.previous_corrections import (
    CORRECTIONS,
    changed_accounts,
    differences,
    newly_unpaid,
)
from tools.journal import Journal, Result, Step

RELEASES: Final = {
    "0.13.0": "696ca9d",
    "0.14.0": "a97a702",
    "0.15.0": "0bd4a0e",
    "0.16.0": "26b127c",
    "0.17.0": "0b9e5db",
}
"""The releases whose markets and finds are compared."""
MARKETS: Final = 200
MARKETS_PER_STEP: Final = 20
SWEEPS: Final = 4
"""For each release and protocol. A sweep ends at its first find."""
SEEDS_PER_SWEEP: Final = 200
FAULT_KINDS: Final = "add-validator,remove-validator,rotate-key,restart,power-loss,isolate"
"""Restarts expose the flaw, and changes of the validators have differed most between releases."""
FLAWED: Final = ROOT / "tests/known_bugs/unstored_proofs.py"
PROBE: Final = Path(__file__).with_name("previous_probe.py")

EQUAL: Final = "equal"
REFUSED: Final = "refused by the release"
UNEXPLAINED: Final = "unexplained"


def _run(code: Path, folder: Path, files: list[str], **settings: str) -> list[Result]:
    runs = json.dumps([(file, settings) for file in files])
    return list(run_python(code, folder, str(PROBE), stdin=runs))


def judge_market(
    market: dict[str, Any], release: str, earlier: Result, today: Result, uncorrected: Result
) -> tuple[str, str]:
    """The class of a market, and what differs if that is unexplained. ``uncorrected`` has today's
    results under ``as_release``."""
    if "refused" in earlier:
        return REFUSED, ""
    different = differences(earlier, today)
    if not different:
        return EQUAL, ""
    if not differences(earlier, uncorrected):
        for correction in CORRECTIONS:
            if correction.release == release and correction.applies(market, earlier, today):
                return correction.name, ""
    for before, after in dict.fromkeys(changed_accounts(earlier, today)):
        different.append(f"cash in {after} instead of {before}")
    different += (f"{deal} lacks its price" for deal in newly_unpaid(earlier, today))
    return UNEXPLAINED, ", ".join(different)


def compare_markets(seeds: range) -> Result:
    """For each release, the judgement of each seed's market."""
    markets = {f"{seed}.toml": custody_market(seed) for seed in seeds}
    judged: Result = {release: {} for release in RELEASES}
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for file, market in markets.items():
            (folder / file).write_text(to_toml(market), encoding="utf-8")

        def by_file(code: Path, files: list[str], **settings: str) -> dict[str, Result]:
            return dict(zip(files, _run(code, folder, files, **settings), strict=True))

        today = by_file(compared_code(), list(markets))
        for release, commit in RELEASES.items():
            earlier = by_file(code_of(commit), list(markets))
            changed = [file for file in markets if differences(earlier[file], today[file])]
            uncorrected = today
            if changed and any(correction.release == release for correction in CORRECTIONS):
                uncorrected = today | by_file(compared_code(), changed, as_release=release)
            for file, market in markets.items():
                results = earlier[file], today[file], uncorrected[file]
                judged[release][str(market["seed"])] = judge_market(market, release, *results)
    return judged


def repeat_finds(release: str, protocol: str, first: int) -> Result:
    """Let a release save the first find from seed ``first`` on, and run that again today."""
    code = code_of(RELEASES[release])
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        shutil.copy(FLAWED, folder)
        run_python(
            code, folder, "-m", "chainsim", "explore", "explore-base", "--json", "--no-shrink",
            "--set", f"consensus.protocol={FLAWED.stem}:{protocol.title()}",
            "--seeds", f"{first}:{first + SEEDS_PER_SWEEP}", "--kinds", FAULT_KINDS,
            "--stop-on-failure", "--out", "runs",
        )  # fmt: skip
        files = [str(path) for path in sorted(folder.glob("runs/**/scenario.toml"))]
        saved = _run(code, folder, files)
        flawed = _run(compared_code(), folder, files)
        repaired = _run(compared_code(), folder, files, **{"consensus.protocol": protocol})
    finds = {}
    for file, earlier, today, sound in zip(files, saved, flawed, repaired, strict=True):
        # New checks may fail too.
        still_fails = set(earlier["violated"]) <= set(today.get("violated", ()))
        finds[f"{protocol} {Path(file).parent.name}"] = {
            "is_kept": bool(earlier["violated"]) and still_fails and sound.get("violated") == [],
            "has_same_digest": earlier["digest"] == today.get("digest"),
        }
    return finds


def _market_steps(scale: Scale) -> list[Step]:
    seeds = range(first_seed(), first_seed() + scale.of(MARKETS))
    parts = (seeds[n : n + MARKETS_PER_STEP] for n in range(0, len(seeds), MARKETS_PER_STEP))
    return [Step(f"markets/{part.start}", partial(compare_markets, part)) for part in parts]


def _find_steps(scale: Scale, release: str) -> list[Step]:
    planned = []
    for protocol in ("pbft", "qbft"):
        for number in range(scale.of(SWEEPS)):
            first = first_seed() + number * SEEDS_PER_SWEEP
            repeat = partial(repeat_finds, release, protocol, first)
            planned.append(Step(f"finds/{release}/{protocol}/{first}", repeat))
    return planned


def steps(scale: Scale) -> list[Step]:
    """The markets, the finds of each release, and the journals."""
    planned = _market_steps(scale)
    for release in RELEASES:
        planned += _find_steps(scale, release)
    return planned + previous_journals.steps()


def _market_verdicts(journal: Journal, scale: Scale, release: str) -> list[Verdict]:
    judged: dict[str, tuple[str, str]] = {}
    for step in _market_steps(scale):
        judged |= journal[step.name][release]
    counts = Counter(kind for kind, _ in judged.values())
    compared, unexplained = len(judged) - counts[REFUSED], counts.pop(UNEXPLAINED, 0)
    got = f"{unexplained} of {compared}"
    is_met = compared > 0 and not unexplained
    rows = [Verdict(f"{release}: markets with an unexplained difference", "0", got, is_met)]
    for kind, count in counts.most_common():
        rows.append(Verdict.without_target(f"{release}: {kind}", str(count)))
    for seed, (kind, difference) in judged.items():
        if kind == UNEXPLAINED:
            rows.append(Verdict(f"{release}: market {seed}", EQUAL, difference, False))
    return rows


def _find_verdicts(journal: Journal, scale: Scale, release: str) -> list[Verdict]:
    finds: dict[str, Result] = {}
    for step in _find_steps(scale, release):
        finds |= journal[step.name]
    lost = [name for name, find in finds.items() if not find["is_kept"]]
    same = sum(find["has_same_digest"] for find in finds.values())
    got = ", ".join((f"{len(lost)} of {len(finds)}", *lost))
    return [
        Verdict(f"{release}: finds that are lost", "0", got, bool(finds) and not lost),
        Verdict.without_target(f"{release}: finds with the same digest", str(same)),
    ]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """The counts for each release. A comparison of no market, or of no find, fails."""
    rows = []
    for release in RELEASES:
        rows += _market_verdicts(journal, scale, release)
        rows += _find_verdicts(journal, scale, release)
    return rows + previous_journals.verdicts(journal)


if __name__ == "__main__":
    print(to_toml(custody_market(int(sys.argv[1]))))
