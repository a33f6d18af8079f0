"""Runs scripts in the market of ``gridlock``."""

import chainsim

FAST = {"consensus.signatures": "fast"}
BOND = "PIB-5Y-05MAR2024"


def scripted(*steps):
    """A run in the market of ``gridlock`` whose steps are (sender, type, body), a second apart."""
    script = [
        {"at": f"{second}s", "from": sender, "tx": type_, "body": body}
        for second, (sender, type_, body) in enumerate(steps, start=1)
    ]
    changes = {"steps": script, "expect": {"refusals": "ignore"}}
    return chainsim.run("gridlock", settings=FAST | changes)


def payment(source, target, amount):
    return {"source": f"{source}/cash", "target": f"{target}/cash", "amount": f"{amount} PKR"}
