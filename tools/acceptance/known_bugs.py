"""Checks that the default search still finds the bugs of ``tests/known_bugs/``.

The search is tuned on them, so the result is no score. The sweeps are those of ``unseen``.
"""

from typing import Final

from tests.known_bugs import FLAWED, name_of
from tools.acceptance import unseen
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

TARGET: Final = 25
"""The bugs that two of their three sweeps must find."""


def _protocols(scale: Scale) -> list[str]:
    return [name_of(flawed) for flawed in FLAWED[: scale.sample]]


def steps(scale: Scale) -> list[Step]:
    """One search for each bug and first seed."""
    return unseen.searches(_protocols(scale))


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Require that no more bugs are missed than the target allows."""
    protocols = _protocols(scale)
    missed = [protocol for protocol in protocols if unseen.finds_of(protocol, journal) < 2]
    names = "".join(f"; not {protocol.partition(':')[2]}" for protocol in missed)
    got = f"{len(protocols) - len(missed)} of {len(protocols)}{names}"
    is_met = len(missed) <= len(FLAWED) - TARGET
    return [
        Verdict("bugs that two of three sweeps found", f"{TARGET} of {len(FLAWED)}", got, is_met)
    ]
