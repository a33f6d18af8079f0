"""The protocols, attacks and checks that a scenario names as ``module:Class``."""
