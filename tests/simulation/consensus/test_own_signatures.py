"""A simulation skips the verification of the Ed25519 signatures that it made, and of no others."""

from pathlib import Path
from typing import Any

import pytest

from chainsim.benchmark.network import decisions
from chainsim.processes.local.conditions import Conditions
from chainsim.runs.assembly.setup import Setup
from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from consensus import crypto
from scenarios.loader import load_text
from tests.unit.cli.conftest import SMALL, Chainsim, chainsim

pytestmark = pytest.mark.slow

__all__ = ["chainsim"]

SIGNED = SMALL.replace('"fast"', '"ed25519"')
FORGED = f"""{SIGNED}
[[faults]]
kind = "byzantine"
node = "v1"
behaviour = "random-mutation"
at = "1s"
for = "1s"
"""


@pytest.fixture
def verdicts(monkeypatch: pytest.MonkeyPatch) -> list[bool]:
    """The results of all real verifications."""
    found, check = list[bool](), crypto._Ed25519Verifier._check

    def noting(*arguments: Any) -> bool:
        found.append(check(*arguments))
        return found[-1]

    monkeypatch.setattr(crypto._Ed25519Verifier, "_check", noting)
    return found


def test_run_verifies_only_forged_signatures_and_equals_one_that_verifies_all(verdicts) -> None:
    trusting = build(load_text(FORGED)).run()
    assert set(verdicts) == {False}
    forged = len(verdicts)
    verdicts.clear()
    verifying = build(load_text(FORGED), verify_own=True).run()
    assert verdicts.count(False) == forged
    assert verdicts.count(True) > 100
    assert (trusting.digest, trusting.metrics) == (verifying.digest, verifying.metrics)


def test_replay_verifies_own_signatures_only_with_the_option_verify(
    chainsim: Chainsim, verdicts
) -> None:
    Path("signed.toml").write_text(SIGNED)
    assert chainsim("run", "signed.toml").returncode == 0
    assert chainsim("replay", "@last").returncode == 0
    assert not verdicts
    assert chainsim("replay", "@last", "--verify").returncode == 0
    assert len(verdicts) > 100


def test_ed25519_benchmark_verifies_its_own_signatures(verdicts) -> None:
    decisions(4, 3, "ed25519")
    assert len(verdicts) > 20


def test_setup_of_real_nodes_and_calibration_verifies_its_own_signatures(verdicts) -> None:
    setup = Setup(load_text(SIGNED), Recorder(), Conditions)
    signer = setup.keys.validator("v0")
    assert setup.verifier.verify(signer.public_key, b"vote", signer.sign(b"vote"))
    assert verdicts == [True]
