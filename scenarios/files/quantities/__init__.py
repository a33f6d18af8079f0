"""Reads amounts, prices and weights with their currencies, scales and units.

``formats.py`` reads the number, with one decimal mark for a whole column.
``quantities/amount_units.py`` refuses places that contradict each other on currency or scale. No
default applies if the file suggests another unit.

Each character of an amount must belong to its number, sign, currency or scale, so ``<5>`` and
``5*`` are refused.

Some cells need a rule of their own:

- ``$``, ``£``, ``¥`` or ``Rs``, if several of the scenario's currencies use the sign: USD, GBP, JPY
  or PKR, with a warning.
- ``5/-``, ``5.-``: a whole, positive amount.
- ``5 CR``, a credit or crores: a question, which ``units`` answers with ``"ones"`` or ``"crore"``.
- The same unknown word in every cell: a question; state both currency and scale: ``units = { amount
  = "BDT ones" }``.
- Scenario notation, ``50000000000 PIB-3Y-20AUG2023``: minor units, unless it has a decimal point;
  from schema 5, minor units are refused.
"""
