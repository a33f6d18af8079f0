"""The summary says that dropped messages are sent again, if their link does so."""

import pytest

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("protocol", "is_sent_again"), [("raft", True), ("pbft", False)])
def test_drop_is_called_final_only_on_datagram_links(chainsim, protocol, is_sent_again):
    fault = "mangle to=v2 drop=true at=1s for=1s"
    done = chainsim("run", "quick", "--protocol", protocol, "--fault", fault)
    text = " ".join(done.stdout.split())
    assert "were lost" in text
    assert ("lost and sent" in text) == is_sent_again
