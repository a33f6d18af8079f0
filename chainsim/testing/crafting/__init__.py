"""Makes the messages of ``Cluster.send`` and ``Cluster.craft``: ``fields`` reads the test's
arguments, and ``defaults`` supplies the fields that it has left out."""
