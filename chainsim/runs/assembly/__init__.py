"""The parts from which ``chainsim.runs.build`` assembles a simulation: nodes, keys, settings."""
