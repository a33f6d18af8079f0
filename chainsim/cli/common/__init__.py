"""The options, scenario loading, output and progress display that several commands share."""
