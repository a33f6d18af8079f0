"""The path that version 0.1.0 documented for ``chainsim.results.agreed_chain``."""

from chainsim.results.agreed_chain import KEPT, AgreedChain

__all__ = ["KEPT", "AgreedChain"]
