"""The single values of a scenario file: durations, sizes, amounts and ids."""
