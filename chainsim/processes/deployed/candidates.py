"""Checks that a *candidate*, a node that is to become a validator, has caught up with the chain.

A candidate first follows the chain as an observer, without a vote. Its *seat* in the validator set
counts towards the quorum at once, so a node that can't use it may stop the network. Each validator
therefore measures its observers' lag, and reports it in the handshake that opens each connection.
A client's ``Gate`` collects these reports. Using the handshake avoids a new message type, which
nodes of an earlier release would refuse.

If no quorum reports a new node as current, ``chainsim submit`` warns, and waits five seconds for
Ctrl-C before it asks for the seat. ``chainsim.Party`` doesn't warn.
"""

from collections import deque
from collections.abc import Iterable
from typing import Final

import trio

from chainsim.processes.deployed.cosigning.request_text import escape_control_chars
from chainsim.processes.deployed.queries import until
from chainsim.processes.driver import Driver
from chainsim.processes.gate import Follower, Gate
from consensus.types import NodeId
from nodes.ledger.transactions import ValidatorUpdate, decode
from nodes.validator import Validator

LAG_INTERVALS: Final = 3
"""An observer is *current* if it has all blocks that the validator had this many status intervals
ago. Some lag is normal: an observer asks for blocks in one interval, and reports them in the
next."""
ASK_S: Final = 5.0
"""Time to wait for the validators' handshakes before a warning."""


class Followers:
    """A validator's record of the heights that its observers state."""

    def __init__(self, driver: Driver, validator: Validator) -> None:
        self._driver: Final = driver
        self._validator: Final = validator
        self._interval_us: Final = driver.role.spec.parameters.status_interval_us
        self._own_heights: Final[deque[int]] = deque([0], LAG_INTERVALS + 1)
        """The validator's height at the last status intervals, oldest first."""
        self._heard: Final[dict[NodeId, tuple[int, int]]] = {}
        """Peer -> (the time of its last STATUS message, the height that it stated)."""

    async def run(self) -> None:
        """Samples the validator's height until cancelled. Start it after the boot."""
        self._own_heights.clear()
        while True:
            self._own_heights.append(self._validator.ledger.height)
            await trio.sleep(self._interval_us / 1e6)

    def on_status(self, peer: NodeId, height: int) -> None:
        self._heard[peer] = self._driver.now_us(), height

    def report(self) -> dict[NodeId, Follower]:
        """The connected observers that have recently stated their height."""
        driver, followers = self._driver, {}
        since_us = driver.now_us() - LAG_INTERVALS * self._interval_us
        for peer, (at_us, height) in self._heard.items():
            is_observer = peer in driver.role.peers and peer not in driver.gate.committee
            if is_observer and peer in driver.endpoint.connected and at_us >= since_us:
                is_current = height >= self._own_heights[0]
                followers[peer] = Follower(driver.gate.keys[peer], height, is_current)
        return followers


async def seat_warnings(client: Driver, operations: Iterable[bytes], timeout_us: int) -> list[str]:
    """A warning for each validator that ``operations`` add, unless a quorum finds it current."""
    bodies = (
        transaction.body for transaction in map(decode, operations) if transaction is not None
    )
    added = [body for body in bodies if isinstance(body, ValidatorUpdate) and body.change == "add"]
    if not added:
        return []
    gate = client.gate

    def warnings() -> list[str]:
        return list(filter(None, (_warning(gate, update) for update in added)))

    # Wait for the handshakes, but for at most a quarter of the caller's time-out.
    with trio.move_on_after(min(ASK_S, timeout_us / 4e6)):
        await until(lambda: not warnings() or gate.followers.keys() >= {*gate.committee.ids})
    return warnings()


def _warning(gate: Gate, update: ValidatorUpdate) -> str:
    """The warning for one new validator; "" if a quorum reports it as current, with its key."""
    committee, name = gate.committee, escape_control_chars(update.validator)
    if update.validator in committee:  # the ledger refuses a second seat
        return ""
    # Reason -> the validators that don't confirm the node. Their ids complete the phrase, as in
    # "no answer came from v1, v2".
    doubts: dict[str, list[NodeId]] = {}
    unknown = 0
    for id_ in committee.ids:
        followers = gate.followers.get(id_)
        if followers is None:
            unknown += 1
            doubt = "an earlier release runs on" if id_ in gate.followers else "no answer came from"
        elif (follower := followers.get(update.validator)) is None:
            doubt = "it doesn't follow"
        elif follower.key != update.public_key:
            doubt = "it has another key at"
        elif not follower.is_current:
            doubt = f"at height {follower.height}, it lags behind"
        else:
            continue
        doubts.setdefault(doubt, []).append(id_)
    confirmed = committee.n - sum(map(len, doubts.values()))
    if confirmed >= committee.quorum:
        return ""
    may_be_current = confirmed + unknown >= committee.quorum
    verdict = f"it is unknown whether {name} is" if may_be_current else f"{name} is not"
    reasons = "; ".join(f"{doubt} {', '.join(ids)}" for doubt, ids in doubts.items())
    return (
        f"{verdict} current ({reasons}). The network may stop until {name} can vote. Each "
        "validator should list it as an observer in peers.toml, and show it as current in /health"
    )
