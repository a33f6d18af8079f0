"""A contract whose result depends on its process at the number 3, in a choice of ways."""
# ruff: noqa: TID251, DTZ005, DTZ011

import logging
import os
import time
from dataclasses import dataclass, field
from datetime import date, datetime

from chainsim.contracts import Contract, Table, call, figure
from tests.simulation.settlements.loans import called, market

IMPORTED_ON = date.today()
NAMES = frozenset("abcdefghijklmnop")


@dataclass(frozen=True)
class Entry:
    text: str
    day: date = field(default_factory=date.today)


class Unsteady(Contract):
    way: str = ""

    entries = Table(Entry)

    @call
    def add(self, n: int) -> None:
        if (self.way, n) == ("default", 3):
            self.entries[n] = Entry("")
        else:
            self.entries[n] = Entry(self.text() if n >= 3 else "", self.today)

    def text(self):
        match self.way:
            case "set":
                return "".join(NAMES)
            case "constant":
                return str(IMPORTED_ON)
            case "weekend":
                return str(date.today().weekday() >= 5)
            case "variable":
                return os.environ["UNSTEADY"]
            case "log":
                print(time.time(), datetime.now())
                logging.getLogger(__name__).warning("added at %s", time.ctime())
        return ""

    @figure
    def year(self):
        return date.today().year if self.way == "figure" else 0


def unsteady(way="", code=f"{__name__}:Unsteady"):
    """A scenario in which the numbers 1 to 4 are added; the last three share a block."""
    added = [called(min(n, 2), "ash", f"c.add(n={n})", wait=False) for n in (1, 2, 3, 4)]
    return market(*added, duration="3s", contracts={"c": {"code": code, "way": way}})
