"""While a fake cluster is open, ordinary clients use it instead of the network."""

import asyncio
import socket

from world import Case, free_address, lockd, until

from lockd.testing import FakeCluster


class IsolationTest(Case):
    def test_functions_from_before_use_the_fake_until_it_closes(self):
        client = self.client()
        lock = client.lock(self.name)(timeout=0)

        @self.client(kind=lockd.asyncio.Client).lock(self.name)(timeout=0)
        async def count(cluster):
            return cluster.holders(self.name)

        work = lock(lambda: "worked")
        with lock as real:
            with FakeCluster() as cluster:
                self.assertEqual((work(), asyncio.run(count(cluster))), ("worked", 1))
                client.close()  # as an application's shutdown hook does
            real.check()
            self.assertRaises(lockd.Deadlock, work)

    def test_neither_an_import_nor_a_test_connects(self):
        with socket.create_server(("127.0.0.1", 0)) as node, FakeCluster():
            client = lockd.Client(f"127.0.0.1:{node.getsockname()[1]}")
            report = client.job(self.name, schedule="@daily", tz="UTC")(lambda: "sent")
            for _ in range(2):
                with FakeCluster() as cluster:
                    self.assertEqual([report(), report()], ["sent", None])
                    cluster.next_slot(self.name)
                    self.assertEqual(report(), "sent")
            node.setblocking(False)
            self.assertRaises(BlockingIOError, node.accept)

    def test_pending_declaration_is_canceled(self):
        client = self.client([free_address()])
        client.job(self.name, schedule="@daily", tz="UTC")(lambda: None)
        engine = until(lambda: client._process_engine._declarer.engine)
        with FakeCluster():
            self.assertTrue(engine.closed)
