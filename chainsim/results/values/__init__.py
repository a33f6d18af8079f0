"""The typed values that a run's ``summary`` stores, and those that all stages share."""
