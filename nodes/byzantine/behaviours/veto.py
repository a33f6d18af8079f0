"""A coalition takes the lead and keeps certain requests out, while other business goes on.

The sender's other transactions still execute, until the sender reaches its limit of open requests.
"""

from nodes.byzantine.coalition import Coalition


class Veto(Coalition):
    """Neither proposes a targeted request nor votes for a block that has one. Without ``clients``
    and ``transactions`` it targets all requests, which halts the ledger. It leaves no proof."""

    NAME = "veto"
    DEED = "tried to keep requests out"
    STOPPED_BY = (18, 19, 21)  # the numbered PBFT rules that defend against it
    ATTACKS_WITH = ()  # taking the lead is only the means
