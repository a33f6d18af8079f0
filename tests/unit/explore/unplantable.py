"""A table whose only mutant can't be applied."""

from chainsim.explore.mutants import Mutant

MUTANTS = {1: Mutant(number=1, name="later", breaks="nothing", note="nothing to break yet")}
