"""The base class and the helpers of the ``Node`` in ``dead_lines.py``."""

from chainsim import Node


def audited(handler):
    def call(self, *arguments):
        if not arguments:
            return None  # dead
        return handler(self, *arguments)

    return call


def checked(token):
    if not token:
        complain()  # dead
    return token


def complain():
    raise ValueError("an empty token")  # dead


class Base(Node):
    fault_model = "crash"

    def on_submit(self, token):
        self.replaced()
        if not self.last_decided:
            self.decide(1, None)
        if not self.peers:
            self.note("alone")  # dead

    def replaced(self):
        raise NotImplementedError  # unused
