"""Claims of a protocol behind the pipe."""

import json
import shlex
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from chainsim.explore.sweep.outcome import Outcome, run_scenario
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load
from tests.unit.protocols.external.claimant import CHILD, SCENARIO

pytestmark = pytest.mark.slow

Run = Callable[..., Outcome]


@pytest.fixture
def run(tmp_path: Path) -> Iterator[Run]:
    child = tmp_path / "child.py"
    child.write_text(CHILD, "utf-8")
    (tmp_path / "claims.toml").write_text(SCENARIO, "utf-8")

    def run(when: str, **extra: object) -> Outcome:
        command = shlex.join([sys.executable, "-S", str(child), when, json.dumps(extra)])
        return run_scenario(load(str(tmp_path / "claims.toml"), overrides=[setting(command)]))

    yield run
    commands.revoke()


def test_claim_made_before_its_write_is_synced_is_violated_after_a_crash(run: Run) -> None:
    [found] = run("timer").found
    assert (found.check, found.category) == ("claims", "promised")
    assert 'node v0: claimed "promised" = 0, but at 0.1 s v0 claimed 1.' in found.detail


def test_claim_made_after_its_write_is_synced_passes_and_does_not_change_the_digest(
    run: Run,
) -> None:
    with_claims, without = run("synced"), run("")
    assert with_claims.found == ()
    assert with_claims.digest == without.digest


@pytest.mark.parametrize(
    ("extra", "remedy"),
    [
        ({"rule": "rises"}, "unknown rule 'rises'. Use one of same, grows, at-least, at-most"),
        ({"value": {"a": 1}}, "Claim a number, a string, null or a list of them"),
        ({"value": "x" * 5000}, "more than 4,096 bytes. Claim a hash of it"),
    ],
)
def test_malformed_claim_is_reported_as_misuse_with_a_remedy(
    run: Run, extra: dict[str, object], remedy: str
) -> None:
    [found] = run("timer", **extra).found
    assert (found.check, found.category) == ("child-failure", "misuse")
    assert 'made an invalid claim about "promised"' in found.detail
    assert remedy in found.detail
