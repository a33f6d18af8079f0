"""The first stage of loading: a file with its bases, and the changes of the command line."""
