"""The table of docs/trust.md, from the sequences of ``chainsim attack``."""

from itertools import combinations

from chainsim.studies.attack.powers import Powers
from chainsim.studies.attack.wording import POWERS
from nodes.ledger.versions import LATEST_RULES
from tests.properties.random_powers import ROLES, market, short_queue

AUTHORITIES = {"ministry", "central-bank", "licensor"}


def rows() -> list[tuple[str, str]]:
    """Each power with the smallest groups that have it, apart from pairs of authorities."""
    groups = [*combinations(ROLES, 1), *combinations(ROLES, 2)]
    with short_queue():
        shown = {group: Powers(market(LATEST_RULES), group).shown for group in groups}
    table = []
    for power, label in POWERS.items():
        able = []
        for group in groups:
            if len(AUTHORITIES.intersection(group)) == 2:
                assert power in shown[group], f"the page says that {group} can {label}"
            elif power in shown[group] and not any(set(each) < set(group) for each in able):
                able.append(group)
        who = ", or ".join(" with ".join(group).replace("-", " ") for group in able)
        table.append((label, who or "only two authorities"))
    return table
