"""Makes the messages of ``Cluster.send`` and ``Cluster.craft``: ``fields`` reads the test's
arguments, and ``defaults`` supplies the fields that it has left out. ``unread_sends`` finds the
messages that had no effect, unnoticed by the test."""
