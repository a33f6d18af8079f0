"""The steps that most situations share. Each raises ``NotReached`` if its goal stays out of reach.

A request's label is one letter, so ``"abc"`` stands for three requests.
"""

CATCH_UP = ("certified-batch", "state")
"""The messages that give a validator decided blocks without its taking part in the vote."""

AGREEMENT = ("pre-prepare", "prepare", "commit")


def decide(c, labels):
    """Makes the requests final one by one, so that each gets a block of its own."""
    for label in labels:
        c.submit(label)
        c.run_until(lambda c, label=label: label in c.final)


def payments(c, node):
    """The labelled requests in a validator's chain, without votes on membership and the like."""
    return "".join(label for label in c.history(node) if len(label) == 1)


def agree(c, labels, nodes=None):
    """Waits until ``nodes`` (default: all) have executed exactly these requests, in this order."""
    c.run_until(lambda c: all(payments(c, node) == labels for node in nodes or c.nodes))


def await_results(c):
    """Waits until the clients have the result of each request that a validator has executed.
    Unlike ``settle()``, this doesn't need the validators that are cut off to catch up."""
    executed = {label for node in c.nodes for label in payments(c, node)}
    c.run_until(lambda c: executed <= set(c.final))


def enter_view(c, view, nodes=None):
    """Waits until ``nodes`` (default: all) work in ``view``."""

    def has_entered(node):
        return c.views.get(node) == view and c.replica(node).active

    c.run_until(lambda c: all(map(has_entered, nodes or c.nodes)))


def others(c, *nodes):
    return [node for node in c.nodes if node not in nodes]
