"""Switches that restore behaviours of earlier releases, so that their saved runs replay the same.

A saved run is replayed by simulating its scenario again, so a fix to the simulator can change it.
``RELEASES`` gives the switches for each old release, and new runs use ``CURRENT``.

Not every old behaviour is kept. One is kept only if a saved failing run would otherwise get another
result, or a saved fork would lose its *culprits*, the validators that were proven to have cheated.
Since 0.5.0, a forked run stores its culprits, and needs no replay for them.
"""

from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec.structs import replace


class Legacy(msgspec.Struct, frozen=True, kw_only=True):
    """The ways in which a release executed a run differently from this one."""

    simulates_idle_time: bool = False
    """Whether the release simulated idle time event by event, instead of skipping it."""
    skips_less: bool = False
    """Whether the release simulated all votes for empty blocks, and idle time on lossy links."""
    hashes_notes: bool = False
    """Whether the digest covers an external protocol's notes."""
    replicas: Mapping[str, str] = {}
    """Protocol -> the ``"package.module:Name"`` of a replica class with the old behaviour."""
    work_stays_slow: bool = False
    """Whether work that began under a ``slow`` or ``slow-fsync`` fault stayed slow after its
    end."""
    unsteady_faults: tuple[str, ...] = ()
    """The kinds of fault under which the release never skipped idle time, though this one may."""
    stores_longest_branch: bool = True
    """False if a forked run stored the first block at each height, from whichever branch."""
    honest_until_turned: bool = True
    """False if a validator that turned Byzantine during a run counted as Byzantine from the start.
    The stored chain then contains none of the commit certificates that it collected."""
    continues_refused_trades: bool = False
    """Whether a random workload sent the later steps of a trade whose proposal was refused."""
    simulates_long_stalls: bool = False
    """Whether estimates of idle time waited for the first hour, whatever a stall had cost."""


CURRENT: Final = Legacy()
_LAPSING_QBFT: Final = {"qbft": "consensus.qbft.replica:LapsingReplica"}
"""A QBFT replica that doesn't forward waiting requests again in a new round."""
_UP_TO_0_18: Final = Legacy(simulates_long_stalls=True)
_UP_TO_0_13: Final = replace(_UP_TO_0_18, continues_refused_trades=True)
_UP_TO_0_10: Final = replace(
    _UP_TO_0_13,
    honest_until_turned=False,
    stores_longest_branch=False,
    work_stays_slow=True,
    unsteady_faults=("pause", "drift", "mangle", "priorities"),
)

RELEASES: Final = {
    "0.1.0": replace(_UP_TO_0_10, simulates_idle_time=True),
    "0.2.0": replace(_UP_TO_0_10, simulates_idle_time=True),
    "0.3.0": replace(
        _UP_TO_0_10, simulates_idle_time=True, hashes_notes=True, replicas=_LAPSING_QBFT
    ),
    "0.4.0": replace(_UP_TO_0_10, skips_less=True, replicas=_LAPSING_QBFT),
    **dict.fromkeys(("0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0"), _UP_TO_0_10),
    **dict.fromkeys(("0.11.0", "0.12.0"), replace(_UP_TO_0_13, honest_until_turned=False)),
    "0.13.0": _UP_TO_0_13,
    **dict.fromkeys(("0.14.0", "0.15.0", "0.16.0", "0.17.0", "0.18.0"), _UP_TO_0_18),
}
