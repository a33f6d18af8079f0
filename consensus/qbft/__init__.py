"""QBFT: theory of operation. Hyperledger Besu and GoQuorum run variants of this protocol.

Sources: Moniz, "The Istanbul BFT consensus algorithm" (arXiv 2002.03613), and the specification of
the Enterprise Ethereum Alliance with its formal model. Rule numbers are those of
``consensus/qbft/README.md``.

**The problem** is PBFT's: n validators, of which at most f = floor((n-1)/3) are Byzantine, must
execute the same blocks in the same order. Two sets of Q = ceil(2n/3) validators share an honest
one.

**One height at a time** (``agreement``, ``height``; rules 2 to 7)::

    client      proposer        others
      | request    |               |     to everybody: the proposer changes with each block
      |----------->| proposal      |     "at this height, in this round: block d"
      |            |-------------->|
      |            |<-- prepare -->|     "I accepted d": a quorum, the proposer included; no other
      |            |               |     block can have one in this round
      |            |<-- commit --->|     "d is prepared here" (a *seal*): a quorum of seals from
      |            |               |     one round decides d, and is the proof of that decision
      |<-- reply --|-- reply ------|     the next height begins, with the next member as proposer

**Rounds** (``rounds``, ``justification``; rules 8 to 11). If a round takes too long, a validator
leaves for the next one, which has twice the time and another proposer. Its ROUND-CHANGE shows the
block that was prepared in the highest round, with the PREPAREs that prove it. The new proposer
collects a quorum of them. It must propose the highest prepared block again, and attaches those
messages as its *justification*. It may make a new block only if none was prepared. A decided block
was prepared by a quorum, and every quorum of ROUND-CHANGEs includes an honest member of that
quorum, so the decision survives::

    round 0: r0 proposes d; r1, r2, r3 prepare it; r1 gets all seals, and decides d
    round 1: r0, r2, r3 leave; "d is prepared, here are the PREPAREs"; r1 proposes d again
    round 2 …

There is no message that starts a round, and nothing is locked. A validator takes part in any later
round whose proposal is justified, whatever it prepared before.

**The proposer** (``declaration``; rule 2) rotates, starting from the validator that first proposed
the previous block. The block itself names that validator, so validators that decided it in
different rounds still agree on the next proposer.

**Variants** (``schedule``, ``gossip``, ``preexecution``; rules 18 to 23). ``QbftOptions`` selects
the rules in which implementations differ. The defaults are not Besu's; the preset ``besu`` is.

**Shared components** are in ``consensus.common``: checkpoints, catching up by certified blocks,
state transfer, changes of the validator set, and the guard against signing conflicting messages
(rules 12 to 17).

``replica`` only routes events to these modules; ``core`` is the state that they share.
``invariants`` states what holds between events, and what a boot must restore.
``overdue`` says when the timer must end the round, and ``log`` shows the phases to tests.
"""
