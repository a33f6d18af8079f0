"""Runs each situation under PBFT and QBFT, or under ``--replica``, and then all checks."""

import pkgutil

import pytest

from tests.situations.steps import await_results

SHIPPED = ("pbft", "qbft")


def is_qbft(protocol):
    if protocol in SHIPPED:
        return protocol == "qbft"
    declaration = getattr(pkgutil.resolve_name(protocol), "DECLARATION", None)
    return declaration is not None and declaration.family == "qbft"


def pytest_generate_tests(metafunc):
    chosen = metafunc.config.getoption("--replica")
    if chosen:
        protocols = [chosen]
    elif metafunc.definition.get_closest_marker("pbft_only"):
        protocols = ["pbft"]
    else:
        protocols = SHIPPED
    metafunc.parametrize("protocol", protocols)


@pytest.fixture
def clusters():
    """The clusters that this test has made."""
    return []


@pytest.fixture
def cluster(cluster, clusters, protocol, request):
    """The kit's fixture, with the protocol under test."""
    marker = request.node.get_closest_marker("pbft_only")

    def make(n=4, **options):
        created = cluster(n, protocol=protocol, **options)
        if marker and is_qbft(protocol):
            pytest.skip(marker.args[0])
        clusters.append(created)
        return created

    return make


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem):
    """Lets the last replies arrive, and ends each test with ``check()``. In a teardown, a violation
    would leave the test passed."""
    result = yield
    for c in pyfuncitem.funcargs["clusters"]:
        await_results(c)
        c.check()
    return result
