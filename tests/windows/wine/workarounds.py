"""Fills a gap of Wine 8. It becomes the ``sitecustomize`` of the Python under Wine."""

import sys
from importlib.machinery import PathFinder


class TrioWithBaseSockets:
    """Wine lacks the query SIO_BSP_HANDLE_SELECT, by which trio looks for network filters when it
    starts. Without such filters, the answer is the socket's base handle."""

    def find_spec(self, name, path=None, target=None):
        if name != "trio._core._io_windows":
            return None
        spec = PathFinder.find_spec(name, path)
        execute = spec.loader.exec_module

        def execute_and_adapt(module):
            execute(module)
            base_handle = module._get_underlying_socket
            module._get_underlying_socket = lambda socket, which=None: base_handle(socket)

        spec.loader.exec_module = execute_and_adapt
        return spec


sys.meta_path.insert(0, TrioWithBaseSockets())
