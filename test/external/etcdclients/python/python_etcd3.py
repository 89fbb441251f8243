"""python-etcd3. Its lock waits by a function that tenacity calls with two arguments, which
it does no longer since version 6: the lines at the top give it both."""

import types

import etcd3
import etcd3.locks
import tenacity

from contract import main


def retry(wait, **others):
    return tenacity.retry(wait=lambda state: wait(state.attempt_number, state.seconds_since_start), **others)


etcd3.locks.tenacity = types.SimpleNamespace(**{**vars(tenacity), "retry": retry})


def connect(host, port):
    client = etcd3.client(host, port)
    return client.lock


main(connect)
