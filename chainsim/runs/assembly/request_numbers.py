"""Shares a party's request numbers between its client and the attack of its validator.

The ledger executes each number of a party once, and only within a *window* below the highest. An
attack that counted for itself would make the ledger refuse the requests of the party's own client.
"""

from typing import Final

from nodes.client import Client


class RequestNumbers:
    """Reserves numbers that no client of a party has used or will use, even after a restart."""

    def __init__(self, window: int) -> None:
        self._window: Final = window
        self._clients: Final[dict[str, Client]] = {}
        """Each party's latest client, which may be down."""
        self._used: Final[dict[str, int]] = {}
        """The highest number of each party's earlier clients. A new client knows it only once it
        has read its disk."""
        self._claimed: Final[dict[str, int]] = {}
        """The highest number that ``claim`` has reserved for each party."""

    def follow(self, client: Client) -> None:
        """Take note of a client whose process has just started."""
        party = client.party
        if party in self._clients:
            self._used[party] = self._highest(party)
        self._clients[party] = client
        client.skip_numbers(self._claimed.get(party, 0))

    def claim(self, party: str) -> int | None:
        """Reserve the party's next number. Returns None if that would push an open request of its
        client out of the window."""
        number = self._highest(party) + 1
        if client := self._clients.get(party):
            if number - min(client.open_numbers, default=number) >= self._window:
                return None
            client.skip_numbers(number)
        self._claimed[party] = number
        return number

    def _highest(self, party: str) -> int:
        client = self._clients.get(party)
        latest = client.last_number if client else 0
        return max(latest, self._used.get(party, 0), self._claimed.get(party, 0))
