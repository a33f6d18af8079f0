"""Measures which share of randomly sampled, mechanical mutants ``chainsim explore`` finds.

``sites`` lists the possible mutants, ``patching`` applies them in memory, ``measure`` explores, and
``suite`` runs the tests. Mutation libraries run a test command for each mutant; they can't skip the
seeds in which a mutant changes nothing, which is most of the cost here.
"""
