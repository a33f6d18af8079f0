"""The rows of the growth benchmark that add faults or validators.

The benchmark compares the cost of one unit of work in a small and a large run. Each function builds
a scenario with ``n`` units, and its docstring names the unit for the printed table.
"""

from tools.growth.parts import (
    BANKS,
    SCENARIO,
    THEN,
    Files,
    crowd,
    scenario,
    steady,
    table,
)


def _faults(n: int, kind: str, rate: int, *tables: str) -> Files:
    faults = (
        table("faults", kind=kind, node=f"v{1 + i % 3}", at=f"{2 + 3 * i}s", for_="1s")
        for i in range(n)
    )
    return scenario(3 * n, *tables, steady("transfers", 3 * rate * n, rate, between=BANKS), *faults)


def restarts(n: int) -> Files:
    """a crash and restart of a validator with 5,000 accounts, and three transfers"""
    return _faults(n, "crash", 1, crowd(5_000, "1000.00 PKR"))


def isolations(n: int) -> Files:
    """a fault that cuts off a validator, and twelve transfers"""
    return _faults(n, "isolate", 4)


def view_changes(n: int) -> Files:
    """a crash of the primary, and ten transfers"""
    crashes = table("faults", kind="crash", node="primary", at="2s", for_="6s", every="10s")
    return scenario(10 * n, steady("transfers", 10 * n, 1, between=BANKS), crashes)


def stalls(n: int) -> Files:
    """a minute in which 7 of 19 validators are silent, and a transfer waits"""
    silent = str([f"v{index}" for index in range(7)])
    fault = table(
        "faults", kind="byzantine", behaviour="silent", nodes=silent, at="0s", for_=f"{n}m"
    )
    files = scenario(60 * n, steady("transfers", 1, 1, between=BANKS), fault, validators=19)
    # More validators are Byzantine than the protocol tolerates, which a scenario must acknowledge.
    return {SCENARIO: 'expect.safety = "ignore"\n' + files[SCENARIO]}


def validators(n: int) -> Files:
    """a validator, in 20 blocks; messages grow with the square of their number"""
    return scenario(2, steady("transfers", 20, 10), validators=n)


def priced_validators(n: int) -> Files:
    """a validator, in the run and in its `costs`"""
    return validators(n) | {THEN: "costs"}
