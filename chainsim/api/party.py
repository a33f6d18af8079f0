"""Sends transactions to a deployed network, and reads from it (docs/guides/transactions.md)."""

from __future__ import annotations

import os
import warnings
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from chainsim.exit_codes import Refused
from chainsim.processes.deployed import reading
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.intents import Result
from chainsim.processes.deployed.orders import Order, order_of, orders_of, read_orders
from chainsim.processes.deployed.submit import submit
from scenarios.units import UnitError, parse_duration

Place = str | os.PathLike[str]


class Party:
    """The party that owns a deployment folder. Each call connects, and blocks until it is done.

    Wrong input raises ``Refused`` before anything is sent. ``timeout`` limits the wait for an
    answer or for the next result.
    """

    def __init__(self, folder: Place, *, timeout: str = "30s") -> None:
        self._folder: Final = Folder(Path(folder))
        try:
            self._timeout_us: Final = parse_duration(timeout)
        except UnitError as error:
            raise Refused(f"timeout: {error}") from None

    def submit(
        self,
        type_name: str,
        body: Mapping[str, Any] | str = "",
        *,
        reference: str | None = None,
        cosigners: Iterable[Place] = (),
    ) -> Result:
        """Sends one transaction. After a time-out, the result's ``code`` is None."""
        return self._send([order_of(self._folder, type_name, body, reference)], cosigners)[0]

    def submit_all(
        self, transactions: Place | Iterable[Mapping[str, Any]], *, cosigners: Iterable[Place] = ()
    ) -> list[Result]:
        """Sends a file's transactions, or dicts of ``reference``, ``type`` and ``body``. Repeat an
        interrupted call to resume it."""
        if isinstance(transactions, str | os.PathLike):
            return self._send(read_orders(self._folder, Path(transactions)), cosigners)
        items = [(f"transactions[{n}]", item) for n, item in enumerate(transactions)]
        return self._send(orders_of(self._folder, items), cosigners) if items else []

    def wait(self) -> list[Result]:
        """The results of the party's last submission; waits for those that are pending."""
        return self._send(None, ())

    def balance(self, account: str) -> reading.Balance:
        """An account's holdings. Raises ``TimeoutError`` unless enough validators agree."""
        return reading.balance(self._folder, account, self._timeout_us, signals=False)

    def receipt(self, key: str | int) -> reading.Lookup:
        """The party's own receipt, by reference or request number. Raises ``TimeoutError``."""
        return reading.receipt(self._folder, str(key), self._timeout_us, signals=False)

    def _send(self, orders: Sequence[Order] | None, cosigners: Iterable[Place]) -> list[Result]:
        for order in orders or ():
            for warning in order.warnings:
                warnings.warn(warning, stacklevel=3)
        others = [Folder(Path(other)) for other in cosigners]
        client = submit(self._folder, orders, others, self._timeout_us, signals=False)
        if client.failure is not None:
            raise client.failure
        return client.results
