"""Looks up the blocks, transactions, accounts and assets of a stored chain (``chainsim show``).

``reader.Chain`` is the entry point. It returns the typed objects of ``values.py``. ``screens.py``
turns such an object into titled tables, and ``layout.py`` prints these as text or HTML. The
terminal, the Python API and the HTML report all use these modules.
"""
