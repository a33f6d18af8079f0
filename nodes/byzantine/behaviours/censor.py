"""As the primary, never proposes requests of certain clients, or transactions of certain types."""

from collections.abc import Iterable

import msgspec

from consensus.events import Event, Receive
from consensus.messages import Request
from nodes.byzantine.base import Behaviour
from nodes.byzantine.sampling import Drawn, Sampling


class Censor(Behaviour):
    """Drops requests of ``clients`` or of the types in ``transactions`` (default: those of the
    first client seen), so its node neither proposes nor forwards them.

    The node is otherwise honest. Only the per-client deadline reveals it (rules 18 and 21).
    """

    NAME = "censor"
    DEED = "censored requests"
    OPTIONS = ("clients", "transactions")
    SAMPLING = Sampling(Drawn.SOMETIMES)
    CENSORS = True
    STOPPED_BY = (18, 21)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    STEADY = True
    IDLE = "no transaction that it targets reached it while it led"

    def inbound(self, event: Event) -> Iterable[Event]:
        if isinstance(event, Receive) and isinstance(event.message, Request):
            request = event.message
            options = self.attacker.options
            if not options.clients and not options.transactions:
                chosen = msgspec.structs.replace(options, clients=(request.sender,))
                self.attacker = msgspec.structs.replace(self.attacker, options=chosen)
            if self.is_target(request):
                return ()
        return (event,)
