"""Two copies of one validator with the same key, each connected to a part of the others."""

from nodes.byzantine.base import Behaviour
from nodes.byzantine.sampling import Sampling


class RunTwins(Behaviour):
    """Alters no message. The simulator runs the second copy, and routes the messages of both."""

    NAME = "twins"
    DEED = "ran as two copies with the same key"
    OPTIONS = ("groups", "named")
    SAMPLING = Sampling(varies=("groups",))
    READS_MESSAGES = False
    HAS_TWIN = True
    STOPPED_BY = (1, 24)  # the numbered PBFT rules that defend against it
    IDLE = "its second copy sent nothing"
