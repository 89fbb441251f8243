"""Configuration, TLS and tokens."""
import os
import pathlib
import re
import socket
import unittest
from unittest import mock

from world import Case, command, directory, free_address, lockd, start_nodes

from lockd import _connect


class ConfigTest(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(directory())
        for name in "ca.pem", "cert.pem", "my token":
            (self.dir / name).touch()

    def configure(self, text, env=(), **given):
        (self.dir / "client.yaml").write_text(text)
        with mock.patch.dict(os.environ, {"LOCKD_CONFIG": str(self.dir), **dict(env)}):
            return lockd.Client(**given)._engine.settings

    def test_lists(self):
        for text in ("endpoints: [a:1, '[::1]:2'] # two", "---\nendpoints:\n  - a:1\n\n  # two\n  - \"[::1]:2\"\n",
                     "endpoints:\n- a:1\n- '[::1]:2'", "endpoints: a:1,[::1]:2",
                     "endpoints: [\n  a:1,\n  '[::1]:2'\n]"):
            self.assertEqual(self.configure(text), {"endpoints": ["a:1", "[::1]:2"]}, text)

    def test_precedence(self):
        text, cert = "endpoints: a:1\nca: ca.pem\ntoken-file: 'my token'", str(self.dir / "cert.pem")
        ca = {"ca": str(self.dir / "ca.pem")}
        self.assertEqual(self.configure(text), {**ca, "endpoints": ["a:1"], "token-file": str(self.dir / "my token")})
        self.assertEqual(self.configure(text, {"LOCKD_ENDPOINTS": "b:1, c:1", "LOCKD_CERT": cert}),
                         {**ca, "endpoints": ["b:1", "c:1"], "cert": cert})  # the identity is replaced as a whole
        self.assertEqual(self.configure(text, {"LOCKD_ENDPOINTS": "b:1"}, endpoints=["d:1"])["endpoints"], ["d:1"])

    def test_another_backend_is_not_ignored(self):
        self.assertRaises(lockd.Unsupported, self.configure, "backend: local:///run/locks")
        self.assertRaises(lockd.Unsupported, self.configure, "endpoints: a:1", {"LOCKD_BACKEND": "redis://a"})
        self.assertEqual(self.configure("backend: redis://a", endpoints=["a:1"])["endpoints"], ["a:1"])

    def test_file_of_a_node_is_skipped(self):
        with mock.patch("os.path.exists", lambda _: False):
            self.assertEqual(self.configure("node-id: n1\njoin: [a:1]"), {"endpoints": ["127.0.0.1:7600"]})

    def test_errors_quote_no_value(self):
        for text in ("token: SECRET", "SECRET", "token-file: SECRET", "ca: ca.pem\nca: SECRET", "endpoints: [SECRET]",
                     "endpoints:", "endpoints: []", "ca: |\n  SECRET", "ca:"):
            with self.assertRaises(lockd.Invalid, msg=text) as raised:
                self.configure(text)
            self.assertNotIn("SECRET", str(raised.exception))


class SecurityTest(Case):
    @classmethod
    def setUpClass(cls):
        cls.dir, cls.node = pathlib.Path(directory()), free_address()
        cls.ca, at = cls.dir / "ca/ca.pem", cls.dir.joinpath
        for name in "ca", "other":
            command("cert", "ca", "--out", at(name))
        command("cert", "node", "--ca", at("ca"), "--id", "n0", "--host", cls.node.split(":")[0], "--out", at("n0"))
        command("cert", "client", "--ca", at("ca"), "--name", "app", "--endpoints", cls.node, "--out", at("app"))
        digest = re.search("[0-9a-f]{64}", command("token", at("token")))[0]
        at("policy.yaml").write_text(f"identities:\n  - {{name: app, certificates: [app], tokens: ['{digest}'],"
                                     " rules: [{prefix: app/, rights: [acquire]}]}\n")
        start_nodes([cls.node], "--policy", at("policy.yaml"),
                    "--tls-ca", cls.ca, "--tls-cert", at("n0/cert.pem"), "--tls-key", at("n0/key.pem"))

    def test_configuration_from_lockd_cert(self):
        with lockd.Client(config=self.dir / "app", ttl=120, timeout=120) as client, client.lock("app/a"):
            self.assertRaisesRegex(lockd.Forbidden, "acquire", client.lock("other").acquire)
            self.assertRaisesRegex(lockd.Forbidden, "read", client.lock("other").is_locked)
            self.assertRaises(lockd.Deadlock, client.lock("app/a").acquire)
            with client.all([f"app/{i:0500}" for i in range(64)]) as grant:  # several TLS records
                self.assertEqual(len(grant.tokens), 64)

    def test_token_is_read_for_each_connection(self):
        file, token = self.dir / "rotated", (self.dir / "token").read_text()
        file.write_text("lockd_WRONG")
        lock = self.client([self.node], ca=self.ca, token_file=file).lock("app/b")
        self.assertRaises(lockd.Forbidden, lock.acquire)
        file.write_text(token + "\n" + token)
        with self.assertRaises(lockd.Invalid) as raised:
            lock.acquire()
        self.assertNotIn(token.strip(), str(raised.exception))
        file.write_text(token)
        self.assertTrue(lock.acquire())

    def test_rejection_needs_no_timeout(self):
        self.assertRaisesRegex(lockd.Forbidden, "token", self.client([self.node], ca=self.ca).lock("app/c").acquire)
        distrustful = self.client([self.node], ca=self.dir / "other/ca.pem", token_file=self.dir / "token")
        self.assertRaisesRegex(lockd.Forbidden, "not trusted", distrustful.lock("app/c").acquire)

    def test_token_needs_tls_off_loopback(self):
        with mock.patch.object(socket.socket, "getpeername", lambda _: ("192.0.2.1", 7600)):
            self.assertRegex(str(_connect.dial(self.address, {"token-file": self.dir / "token"}, 120)), "unencrypted")

    def test_unreachable_cluster(self):
        nodes = [free_address(), free_address()]
        lock = self.client(nodes, timeout=0.1).lock(self.name)
        self.assertRaisesRegex(lockd.Unavailable, f"{nodes[0]}: .*refused.*{nodes[1]}", lock.acquire)
