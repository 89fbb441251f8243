"""The modules `web` and `limits` are samples from the guide."""

import gc
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.error import HTTPError
from urllib.request import urlopen

import limits
import lockd
import pytest
import shop
import uvicorn
import web

PATIENCE = 40  # seconds; less than the samples' max hold, which would hide a leak
REQUESTS = 60  # more than FastAPI has threads

rival = lockd.Client()
gc.disable()  # as in a quiet worker


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition was never met"
        time.sleep(0.01)


@pytest.fixture(scope="module")
def orders():
    listener = socket.create_server(("127.0.0.1", 0))
    server = uvicorn.Server(uvicorn.Config(web.app, access_log=False))
    threading.Thread(target=server.run, args=([listener],), daemon=True).start()
    yield f"http://127.0.0.1:{listener.getsockname()[1]}/orders"
    server.should_exit = True


def post(url):
    try:
        with urlopen(url, b"", PATIENCE) as response:
            return response.status
    except HTTPError as error:
        return error.code


def test_each_request_and_its_follow_up_run_alone(orders):
    with ThreadPoolExecutor(REQUESTS) as pool:
        statuses = list(pool.map(post, [f"{orders}/1/pay"] * REQUESTS))
    assert set(statuses) - {503} == {200}
    until(lambda: shop.steps[1] == 2 * statuses.count(200))
    until(lambda: not rival.lock("order/1").is_locked())


def test_stream_holds_the_lock_until_it_is_abandoned(orders):
    with urlopen(f"{orders}/2/export", timeout=PATIENCE) as download:
        download.readline()
        assert post(f"{orders}/2/pay") == 503
        assert post(f"{orders}/3/pay") == 200
    until(lambda: not rival.lock("order/2").is_locked())


def test_backlog_of_one_tenant_does_not_block_another():
    limits.client = lockd.Client()
    done = threading.Event()
    with ThreadPoolExecutor(REQUESTS + 1) as pool:
        try:
            for _ in range(REQUESTS):
                pool.submit(limits.run_task, "big", done.wait)
            until(lambda: len(rival.semaphore("tasks", 10).holders()) == 2)
            pool.submit(limits.run_task, "small", lambda: None).result(PATIENCE)
        finally:
            done.set()
