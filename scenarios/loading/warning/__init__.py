"""The last phase of loading: advice on a valid scenario that may not mean what it seems to."""
