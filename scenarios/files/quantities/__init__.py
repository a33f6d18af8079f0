"""Reads the amounts, prices and weights in data files, with their currencies, scales and units.

A *scale* is a multiplier such as "million" or "crore". ``scenarios/files/formats.py`` reads the
number itself, and ``amount_units.py`` finds its currency and scale in the cell, header, title or
options. It refuses contradictions, and applies no default if the file suggests another unit.

Each character of an amount must belong to its number, sign, currency or scale, so ``<5>`` and
``5*`` are refused.

Some cells need a rule of their own:

- ``$``, ``£``, ``¥`` or ``Rs``, if several of the scenario's currencies use the sign: USD, GBP, JPY
  or PKR, with a warning.
- ``5/-``, ``5.-``: a whole, positive amount.
- ``5 CR`` may be a credit or crores: the user must set ``units`` to ``"ones"`` or ``"crore"``.
- The same unknown word in every cell: the user must state both currency and scale, as in ``units =
  { amount = "BDT ones" }``.
- The notation of scenario files, ``50000000000 PIB-3Y-20AUG2023``: minor units, unless it has a
  decimal point. From ``schema = 5`` on, minor units are refused.
"""
