"""Controls the speed, the pauses and the rewinds of a watched run."""
