"""Measure a sample of mutants: ``python -m tools.mutation --sample-seed N --save FILE``.

Sweeps explore each mutant, and the tests then run on those that they miss. A run resumes until the
source changes. In the saved file, give each survivor of both an ``added_test`` that fails on it, or
an ``explanation``.
"""

import argparse
import json
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from hashlib import sha256
from pathlib import Path

from chainsim._version import __version__
from tools.commit import commit
from tools.journal import Journal, Step, source_digest
from tools.mutation.measure import FALLBACK_OF, SWEEPS_OF, Result, explore, isolated, probe, turns
from tools.mutation.sites import ROOT, Site, area_of, located, population, sample
from tools.mutation.suite import TESTS_OF, first_failure, probe_tests


def _probe(sites: list[Site], sweep: str, first: int, share_s: float) -> Result:
    result = isolated(partial(probe, sites, sweep, first, share_s))
    if "stopped" in result:
        raise SystemExit(f"unmodified code was stopped: {result['stopped']}")
    return result


def _probes(sites: list[Site], first: int, limit_s: float, journal: Journal) -> dict[str, Result]:
    """Probe each sweep that a mutant needs, for the longest time that one gives it."""
    shares: dict[str, float] = {}
    for area in {area_of(site.file) for site in sites}:
        sweeps = SWEEPS_OF[area]
        shares |= {it: max(shares.get(it, 0), limit_s / len(sweeps)) for it in sweeps}
        if area in FALLBACK_OF:
            shares[FALLBACK_OF[area]] = limit_s
    steps = (
        Step(f"probe/{sweep}", partial(_probe, sites, sweep, first, share_s))
        for sweep, share_s in sorted(shares.items())
    )
    list(journal.resume(steps))
    return {sweep: journal[f"probe/{sweep}"] for sweep in shares}


def _tested(site: Site, sites: list[Site], journal: Journal) -> Result:
    """The result of the tests on one of ``sites``, which share a probe of the tests."""
    package = site.file.partition("/")[0]
    probing, testing = f"tests/{package}", f"tests/{site.name}"
    if probing not in journal:
        unmodified = isolated(partial(probe_tests, sites, TESTS_OF[package]))
        if problem := unmodified.get("stopped") or ", ".join(unmodified["failed"]):
            raise SystemExit(f"the tests fail on unmodified code: {problem}")
        journal.add(probing, unmodified)
    if testing not in journal:
        files = journal[probing]["files"][site.name]
        journal.add(testing, isolated(partial(first_failure, site, files)))
    return journal[testing]


def _saved(path: Path, only: str, everything: list[Site]) -> Iterator[Site]:
    """The mutants of a saved file whose name matches ``only``, in the present code."""
    for row in json.loads(path.read_text(encoding="utf-8"))["mutants"]:
        old = Site(*(row[name] for name in Site._fields))
        if site := located(old, everything):
            yield site
        elif re.search(only, old.name):
            raise SystemExit(f"the code of {old.name} has changed: {old.code}")


def _as_json(summary: dict[str, object], rows: list[Result]) -> str:
    """The saved file, with one line for each mutant."""
    fields = "".join(f' "{name}": {json.dumps(value)},\n' for name, value in summary.items())
    mutants = ",\n".join(f"  {json.dumps(row)}" for row in rows)
    return f'{{\n{fields} "mutants": [\n{mutants}\n ]\n}}\n'


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tools.mutation", description=__doc__)
    choice = parser.add_mutually_exclusive_group(required=True)
    choice.add_argument("--sample-seed", type=int, help="selects the mutants")
    choice.add_argument("--again", type=Path, help="take the mutants of this saved file")
    parser.add_argument("--mutants", type=int, default=80, help="size of the sample")
    parser.add_argument("--only", default="", help="sample the mutants whose name matches this")
    parser.add_argument("--cpu", type=float, default=60, help="CPU seconds for each mutant")
    parser.add_argument("--first", type=int, default=0, help="the first seed to explore")
    parser.add_argument("--jobs", type=int, default=1, help="mutants to explore at a time")
    parser.add_argument("--unreached", action="store_true", help="list those that no seed changes")
    parser.add_argument("--save", type=Path, help="write the results to this JSON file")
    return parser.parse_args()


def main() -> None:
    options, source = _options(), source_digest(ROOT, suffixes=(".py", ".toml", ".csv"))
    everything = [site for site in population() if re.search(options.only, site.name)]
    if options.again:
        sites = list(_saved(options.again, options.only, everything))
    else:
        sites = sample(everything, options.sample_seed, min(options.mutants, len(everything)))
    key = sha256(repr((sites, options.cpu, options.first)).encode()).hexdigest()[:12]
    journal = Journal(ROOT / ".acceptance" / f"mutation-{source}-{key}.jsonl")
    probes = _probes(sites, options.first, options.cpu, journal)
    seeds = {site: turns(site, probes, options.cpu) for site in sites}
    changed = {site: sum(turn.changed for turn in seeds[site]) for site in sites}
    if options.unreached:
        print(*(f"{it.name}: {it.code}" for it in sorted(sites) if not changed[it]), sep="\n")
        return

    def result_of(site: Site) -> Result:
        if site.name in journal or not changed[site]:
            return journal[site.name] if changed[site] else {}
        return isolated(partial(explore, site, seeds[site], options.cpu))

    rows = []
    with ThreadPoolExecutor(options.jobs) as pool:
        for site, result in zip(sites, pool.map(result_of, sites), strict=True):
            if site.name not in journal:
                journal.add(site.name, result)
            rows.append({**site._asdict(), "seeds_changed": changed[site], **result})
            survives = f"survives; changes {changed[site]} seeds: {site.code}"
            print(f"{site.name}: {result or survives}", flush=True)
    for site, row in zip(sites, rows, strict=True):
        if "found_by" not in row:
            row.update(_tested(site, sites, journal))
            print(f"{site.name}: {row.get('failed_test', 'no test fails')}", flush=True)
    alarms = [alarm for each in probes.values() for alarm in each["alarms"]]
    by_sweeps = sum("found_by" in row for row in rows)
    by_tests = sum("failed_test" in row for row in rows)
    print(f"sweeps found {by_sweeps} of {len(rows)}, and tests {by_tests} more")
    print(f"alarms on unmodified code: {'; '.join(alarms) or 'none'}")
    if options.save:
        summary: dict[str, object] = {"version": __version__, "commit": commit(), "source": source}
        summary |= {"population": len(everything), "alarms": alarms}
        summary |= {"sample_seed": options.sample_seed, "first_seed": options.first}
        summary |= {"cpu_s": options.cpu}
        options.save.write_text(_as_json(summary, rows), encoding="utf-8")


if __name__ == "__main__":
    main()
