"""The typed values of which a run's ``summary`` consists."""
