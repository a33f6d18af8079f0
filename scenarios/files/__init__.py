"""Files that people bring with a scenario: bids, latencies, holidays, balances, transactions.

``sheets`` turns a file's bytes into rows of cells, whatever program wrote it; ``spelling`` knows
how people write numbers and dates; ``table`` finds the header and the records below it; ``kinds``
says which columns each use wants, and makes of them what a scenario could say itself;
``references`` and ``substitution`` put that into the scenario's document, before anything is
checked. So a file's values go through the same checks as written ones, and a resolved scenario
needs no file any more.
"""
