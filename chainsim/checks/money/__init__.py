"""Checks of money and rights. They share data types with the ledger, but no logic.

``audit`` judges each ordered transaction against ``books``, a model of the market that is built
from genesis and the chain. A *rule* is a generator for one transaction type: it yields every
objection to the transaction, states the postings that it must have, and updates the books if it
succeeded. A success with an objection violates the property that the objection names. A refusal
without one violates ``no-wrongful-refusal``.

A scenario in which no party has or could open an account skips these checks, including their audit
of changes to the validator set.

To cover a new transaction type, add its rule to the ``RULES`` of the property that it concerns.
"""
