"""A ``Node`` with dead lines in each kind of function. A sweep must list those marked "dead".

The lines marked "unused" are not executed either, but are no part of the protocol.
"""

from functools import cached_property

from chainsim import Node
from tests.unit.explore.dead_lines_base import Base, audited, checked


class Audited[T](Base):
    longest: int = 900

    @audited
    def on_submit(self, token):
        """A docstring is no statement."""
        if len(token) > self.limit:
            self.note(  # dead
                "a long token",
            )
        elif self.is_empty(token): return  # fmt: skip  # noqa: E701
        super().on_submit(checked(token))

    @property
    def limit(self):
        return self.cached_limit

    @limit.setter
    def limit(self, value):
        self.longest = value  # dead

    @cached_property
    def cached_limit(self):
        try:
            limit = int("none")
            self.note(limit)  # dead
        except ValueError:
            limit = self.longest
        return limit

    @staticmethod
    def is_empty(token):
        def letters():
            nonlocal token
            yield from token
            token = ""  # dead

        return not next(letters())

    @classmethod
    def never_called(cls):
        return cls.longest  # dead

    def replaced(self):
        if len(self.peers) == 4:
            self.note("only at one size")


class Other(Node):
    def on_timer(self, name):
        self.note(name)  # unused
