"""The shipped behaviours, each in the module of its name."""
