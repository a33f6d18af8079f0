"""The checks that money and securities move only as the market's rules allow.

They are a second implementation of the ledger's rules, and share its data types but none of its
logic. ``audit`` judges each ordered transaction against ``books``, a model of the market that is
built from genesis and the chain.

A *rule* is a generator for one transaction type. It yields every *objection* (a reason why the
ledger should refuse the transaction), states the postings that the transaction must have, and
updates the books if it succeeded. A success despite an objection violates the property that the
objection names. A refusal without any objection violates ``no-wrongful-refusal``.

A scenario in which no party has or could open an account skips these checks, including their audit
of changes to the validator set.

To cover a new transaction type, add its rule to the ``RULES`` of the property that it concerns.
"""
