"""An application with its unit tests, under the guide's conftest.py."""

import socket

import lockd
import pytest

production = socket.create_server(("127.0.0.1", 0))
production.settimeout(1)
client = lockd.Client(f"127.0.0.1:{production.getsockname()[1]}")


@client.job("report", schedule="@daily", tz="UTC")
def report():
    return "sent"


@pytest.mark.parametrize("repeat", range(2))
def test_each_test_has_its_own_slot(cluster, repeat):
    assert [report(), report()] == ["sent", None]
    assert len(cluster.runs("report")) == 1


def test_nothing_has_connected():
    pytest.raises(TimeoutError, production.accept)
