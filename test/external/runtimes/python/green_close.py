"""close() waits for other greenlets' work, and does not block the hub in a signal handler."""

import sys

if sys.argv[1] == "gevent":
    from gevent.monkey import patch_all
else:
    from eventlet import monkey_patch as patch_all
patch_all()

import signal
import threading
import time

import lockd

client = lockd.Client()
started = threading.Event()
finished = threading.Event()


def work():
    with client.lock("greenlet") as grant:
        started.set()
        grant.lost.wait()
        time.sleep(0.1)
        finished.set()


threading.Thread(target=work, daemon=True).start()
started.wait()
client.close()
assert finished.is_set(), "close() did not wait"

client = lockd.Client()
signal.signal(signal.SIGALRM, lambda *_: client.close())
with client.lock("signal") as grant:
    signal.setitimer(signal.ITIMER_REAL, 0.1)
    assert grant.lost.wait()
