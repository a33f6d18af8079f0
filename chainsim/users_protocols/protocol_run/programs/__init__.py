"""The two kinds of node that the kernel can run: a ``Node`` class and an external command."""
