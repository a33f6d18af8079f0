"""Released import paths of modules that have moved within ``consensus``."""

from typing import Final

from consensus.module_aliases import alias_modules

MOVED: Final = {
    "agreement_messages": "messages.agreement",
    "catch_up_messages": "messages.catch_up",
    "common_messages": "messages.common",
    "pbft.guard": "pbft.core",
    "proof_messages": "messages.proofs",
}

alias_modules("consensus", MOVED)
