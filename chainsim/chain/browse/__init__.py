"""Looks up the blocks, transactions, accounts and assets of a stored chain.

``reader.Chain`` is the entry point. It returns the typed ``values``, which ``screens`` words and
``layout`` prints. The terminal, Python and the report share all three.
"""
