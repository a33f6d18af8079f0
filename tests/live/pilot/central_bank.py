"""The central bank's daily cron job, with the test's own model of the money that it must move."""

import json
import signal
from collections import Counter
from datetime import date, timedelta
from typing import Any

from chainsim.support import wall_clock
from tests.live.pilot.network import Network

FIRST_DAY, LAST_DAY = date(2026, 1, 5), date(2026, 1, 13)
OWED = (
    (date(2026, 1, 6), "COUPON_PAY", {"payer/bonds": 15_000, "payee/bonds": 5_000}),
    (date(2026, 1, 12), "COUPON_PAY", {"payee/bonds": 8_000}),
    (date(2026, 1, 12), "REDEEM", {"payee/bonds": 200_000}),
)
"""The payments on the bonds of ``pilot.toml``, in rupees, worked out by hand."""
TOTAL = sum(sum(amounts.values()) for _, _, amounts in OWED)


class CentralBank:
    """Runs the routine. The ministry has no cash at first, and gets all that it needs at once."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self.today = FIRST_DAY
        self._is_funded = False

    def fund(self) -> None:
        if not self._is_funded:
            body = f'account = "mof/cash", amount = "{TOTAL}.00 PKR"'
            self._network.submit("sbp", "CASH_MINT", "--body", body)
            self._is_funded = True

    def _list(self) -> dict[str, Any]:
        words = "--due", "--date", str(self.today), "--out", "due.jsonl", "--json"
        return dict(json.loads(self._network.submit("sbp", *words).out))

    def run(self, days: int, killed_after_s: float | None = None) -> None:
        """Runs the job ``days`` later, perhaps after a run that is killed, and sends its file
        twice. Then checks what is still due, and what the holders have."""
        self.today += timedelta(days)
        network, send = self._network, ("submit", "net/sbp", "--file", "due.jsonl")
        if killed_after_s is not None:
            self._list()
            command = network.launch(*send)
            wall_clock.sleep(killed_after_s)
            command.process.kill()
            assert command.wait().code in (0, 1, -signal.SIGKILL)
        self._list()
        owed = [it for it in OWED if it[0] <= self.today]
        paid, unpaid = (owed, []) if self._is_funded else ([], owed)
        for _ in range(2):
            network.run(*send, "--timeout", "90s", codes=(1 if unpaid else 0,))
        listing = self._list()
        friday_or_today = self.today - timedelta(max(0, self.today.weekday() - 4))
        assert listing["business_day"] == str(friday_or_today), listing
        left = [(it["due"], it["type"]) for it in listing["steps"] if it["ready"]]
        assert left == [(str(day), type_) for day, type_, _ in unpaid], listing
        rupees = sum((Counter(amounts) for _, _, amounts in paid), Counter[str]())
        rupees["mof/cash"] = TOTAL * self._is_funded - rupees.total()
        for account in ("mof/cash", "payer/bonds", "payee/bonds"):
            answer = json.loads(network.submit("sbp", "--balance", account, "--json").out)
            paisa = sum(it["free"] for it in answer["holdings"] if it["asset"] == "PKR")
            assert paisa == 100 * rupees[account], answer

    def finish(self) -> None:
        """Funds the ministry, and runs the job after the redemption."""
        self.fund()
        self.run(max(0, (LAST_DAY - self.today).days))
