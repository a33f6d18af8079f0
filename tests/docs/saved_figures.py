"""The figures that the measuring tools saved in ``tests/measured/``."""

import json
from pathlib import Path
from typing import Any

from tools.acceptance import unseen

MEASURED = Path(__file__).parents[1] / "measured"


def _saved(area: str) -> dict[str, Any]:
    return json.loads((MEASURED / f"{area}.json").read_bytes())


def figures(area: str) -> dict[str, str]:
    """Each figure of an area, with its result."""
    return _saved(area)["figures"]


def version(name: str) -> str:
    """The version of chainsim that a saved file measured."""
    return _saved(name)["version"]


def origin(area: str) -> str:
    """The sentence that names the measured code, which must be committed."""
    saved = _saved(area)
    is_committed = saved["commit"] and not saved["commit"].endswith("+")
    assert is_committed, f"{area}.json is from uncommitted code; commit it, and measure again"
    return f"These are the results of version {saved['version']}, at commit `{saved['commit']}`."


def unseen_bugs() -> list[tuple[str, str, str]]:
    """For each protocol: the sweeps that found their bug, and the bugs that none found."""
    sweeps = _saved("unseen")["steps"]
    finds: dict[str, dict[str, list[bool]]] = {}
    for name, sweep in sweeps.items():
        module, _, bug = name.partition("/")[0].partition(":")
        finds.setdefault(module, {}).setdefault(bug, []).append(bool(sweep["found_by"]))
    rows = []
    for module, bugs in finds.items():
        found = [it for each in bugs.values() for it in each]
        never = ", ".join(f"`{bug}`" for bug, each in bugs.items() if not any(each))
        path = f"{module.replace('.', '/')}.py"
        link = f"[`{Path(path).name}`](../../{path})"
        rows.append((link, f"{sum(found)} of {len(found)}", never))
    never_found = f"{figures('unseen')[unseen.NEVER_FOUND]} were never found"
    return [*rows, ("**total**", f"**{figures('unseen')[unseen.FOUND]}**", never_found)]
