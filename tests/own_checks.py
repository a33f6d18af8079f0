"""Checks as a user would write them, for ``expect.checks``."""

from collections import Counter, defaultdict

import chainsim


def setting(*checks: type[chainsim.Check]) -> str:
    """The argument of ``--set`` that adds the checks."""
    return f"expect.checks={[f'{check.__module__}:{check.__name__}' for check in checks]}"


class Never(chainsim.Check):
    def on_block(self, block):
        self.fail("no {block} of the primary is good")


class NoViewChange(chainsim.Check):
    def on_view_change(self, change):
        self.fail(f"{change.validator} {'entered' if change.entered else 'wants'} {change.view}")


class Raises(chainsim.Check):
    def on_block(self, block):
        block.parties("exchang")


class Bookkeeper(chainsim.Check):
    """Heights have no gap, and a block's postings lead from its parent's balances to its own."""

    parent = None

    def on_block(self, block):
        parent, self.parent = self.parent, block
        if block.height != (parent.height + 1 if parent else 1):
            self.fail("a height is missing")
        changes = Counter()
        for receipt in block.receipts:
            for posting in receipt.postings:
                changes[posting.account, posting.asset] += posting.delta
        for key, change in changes.items():
            if parent and not 0 <= block.balance(*key) == parent.balance(*key) + change:
                self.fail(f"{key} did not change by {change}")
        for asset in sorted({asset for _, asset in changes}):
            if sum(block.holding(party, asset) for party in block.parties()) != block.supply(asset):
                self.fail(f"the holdings of {asset} don't add up")


class Voted(chainsim.Check):
    """An honest validator has committed to each block."""

    def __init__(self):
        self.voters = defaultdict(set)

    def on_vote(self, vote):
        self.voters[vote.type, vote.height, vote.digest].add(vote.validator)

    def on_block(self, block):
        if not self.voters["commit", block.height, block.digest]:
            self.fail("no commit")
