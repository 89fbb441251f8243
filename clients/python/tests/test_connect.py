"""Configuration, TLS and auth tokens."""

import json
import os
import pathlib
import re
import shutil
import ssl
import sys
import time
import unittest
from contextlib import closing
from http.client import HTTPSConnection
from unittest import mock

from world import (
    IS_CPYTHON,
    PATIENCE,
    ROOT,
    Case,
    command,
    directory,
    free_address,
    lockd,
    start_nodes,
    until,
)

from lockd import _config_file
from lockd._protocol import expiry

DAY = 86400


class ConfigFileTest(unittest.TestCase):
    def check(self, case):
        content = case["file"].encode()
        if "settings" in case:
            settings = _config_file.parse("FILE", content)
            got = {"endpoints": settings.endpoints, "backend": settings.backend, **settings.files}
            got = {key: value for key, value in got.items() if value}
            if settings.endpoints_only is not None:
                got["endpoints-only"] = settings.endpoints_only
            self.assertEqual(got, case["settings"])
        elif "node" in case:
            self.assertRaises(_config_file.NodeFile, _config_file.parse, "FILE", content)
        else:
            with self.assertRaisesRegex(lockd.Invalid, "^FILE: " + re.escape(case["error"])) as got:
                _config_file.parse("FILE", content)
            self.assertNotIn("SECRET", str(got.exception))

    def test_shared_cases(self):
        cases = json.loads(pathlib.Path(ROOT, "../testdata/config.json").read_bytes())
        self.assertGreater(len(cases), 0)
        for case in cases:
            with self.subTest(case["file"]):
                self.check(case)

    def test_invalid_utf8_is_rejected(self):
        self.assertRaisesRegex(lockd.Invalid, "UTF-8", _config_file.parse, "F", b'{"ca": "\xff"}')


class PrecedenceTest(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(directory())
        self.ca = str(self.dir / "ca.pem")
        self.cert = str(self.dir / "cert.pem")
        self.token = str(self.dir / "my token")
        for name in self.ca, self.cert, self.token:
            pathlib.Path(name).touch()

    def configure(self, text, variables=(), **arguments):
        (self.dir / "client.json").write_text(text)
        with mock.patch.dict(os.environ, {"LOCKD_CONFIG": str(self.dir), **dict(variables)}):
            dialer = lockd.Client(**arguments)._engine.options.dialer
        if hasattr(dialer, "_url"):
            return {"backend": dialer._url}
        return {"endpoints": dialer.endpoints, **dialer.files}

    def test_endpoints_only(self):
        def is_set(variable="", **arguments):
            variables = {"LOCKD_CONFIG": str(self.dir), "LOCKD_ENDPOINTS_ONLY": variable}
            with mock.patch.dict(os.environ, variables):
                return lockd.Client(**arguments)._engine.options.dialer.endpoints_only

        (self.dir / "client.json").write_text('{"endpoints": ["a:1"], "endpoints-only": true}')
        self.assertEqual([is_set(), is_set("0"), is_set("0", endpoints_only=True)], [1, 0, 1])
        self.assertEqual([is_set(endpoints="b:1"), is_set("True", endpoints="b:1")], [0, 1])
        self.assertRaisesRegex(lockd.Invalid, "LOCKD_ENDPOINTS_ONLY", is_set, "yes")
        self.assertRaisesRegex(lockd.Invalid, "endpoints_only", is_set, endpoints_only="0")

    def test_arguments_override_variables_override_the_file(self):
        text = '{"endpoints": ["a:1"], "ca": "ca.pem", "auth-token-file": "my token"}'
        expected = {"endpoints": ["a:1"], "ca": self.ca, "auth-token-file": self.token}
        self.assertEqual(self.configure(text), expected)

        # The identity is replaced as a whole.
        variables = {"LOCKD_ENDPOINTS": "b:1, c:1", "LOCKD_CERT": self.cert}
        expected = {"endpoints": ["b:1", "c:1"], "ca": self.ca, "cert": self.cert}
        self.assertEqual(self.configure(text, variables), expected)
        self.assertEqual(self.configure(text, variables, endpoints="d:1")["endpoints"], ["d:1"])

    def test_file_that_could_add_nothing_is_not_read(self):
        self.configure("nonsense", endpoints="a:1", ca=self.ca, auth_token_file=self.token)
        self.assertRaises(lockd.Invalid, self.configure, "nonsense", endpoints="a:1", ca=self.ca)

    def test_another_backend_is_not_ignored(self):
        variables = {"LOCKD_BACKEND": "redis://a"}
        self.assertEqual(self.configure('{"backend": "etcd://a,b"}'), {"backend": "etcd://a,b"})
        self.assertEqual(
            self.configure('{"endpoints": ["a:1"]}', variables), {"backend": "redis://a"}
        )
        self.assertEqual(self.configure('{"backend": "lockd://a:1"}'), {"endpoints": ["a:1"]})
        self.assertRaises(
            lockd.Invalid, self.configure, "", {**variables, "LOCKD_ENDPOINTS": "a:1"}
        )
        self.assertRaises(lockd.Invalid, self.configure, "", variables, ca=self.ca)
        settings = self.configure('{"backend": "redis://a"}', variables, endpoints=["a:1"])
        self.assertEqual(settings, {"endpoints": ["a:1"]})

    def test_file_of_a_node_is_skipped(self):
        with mock.patch("os.path.exists", lambda _: False):
            settings = self.configure("node-id: n1\njoin: [a:1]")
        self.assertEqual(settings, {"endpoints": ["127.0.0.1:7600"]})

    def test_missing_file_is_not_quoted(self):
        with self.assertRaises(lockd.Invalid) as raised:
            self.configure('{"auth-token-file": "SECRET"}')
        self.assertNotIn("SECRET", str(raised.exception))


class SecurityTest(Case):
    @classmethod
    def setUpClass(cls):
        cls.dir = pathlib.Path(directory())
        cls.node = free_address()
        cls.ca = cls.dir / "ca/ca.pem"

        def create(kind, out, *flags):
            command("cert", kind, "--out", cls.dir / out, *flags)

        create("ca", "ca")
        create("ca", "other")
        create("node", "n0", "--ca", cls.ca.parent, "--id=n0", "--host", cls.node.split(":")[0])
        create("client", "app", "--ca", cls.ca.parent, "--name=app", "--endpoints", cls.node)
        identity = {
            "name": "app",
            "certificates": ["app"],
            "auth-tokens": re.findall("[0-9a-f]{64}", command("auth-token", cls.dir / "token"))[:1],
            "rules": [{"prefix": "app/", "rights": ["acquire"]}],
        }
        (cls.dir / "policy.yaml").write_text(json.dumps({"identities": [identity]}) + "\n")
        start_nodes(
            [cls.node],
            f"--policy={cls.dir}/policy.yaml",
            f"--tls-ca={cls.ca}",
            f"--tls-cert={cls.dir}/n0/cert.pem",
            f"--tls-key={cls.dir}/n0/key.pem",
        )

    def test_configuration_from_lockd_cert(self):
        with (
            lockd.Client(config=self.dir / "app", ttl=120, timeout=120) as client,
            client.lock("app/a"),
        ):
            self.assertRaisesRegex(lockd.Forbidden, "acquire", client.lock("other").acquire)
            self.assertRaisesRegex(lockd.Forbidden, "read", client.lock("other").is_locked)
            self.assertRaises(lockd.Deadlock, client.lock("app/a").acquire)
            with client.all([f"app/{i:0500}" for i in range(64)]) as grant:  # several TLS records
                self.assertEqual(len(grant.tokens), 64)

    def test_expiry_rule(self):
        start = time.time()

        def warning(days, own):
            return expiry._warning(expiry._read(own), expiry._read(self.ca), start + days * DAY)

        ages = (334, 336, 359, 364.5, 366)
        steps = [warning(days, self.dir / "app/cert.pem")[1] for days in ages]
        self.assertEqual(steps, [0, 1, 2, 3, 4])
        self.assertRegex(warning(3640, None)[0], "^the CA certificate of this client expires at 20")
        for days in 3, 30000:  # dates from 2050 have another encoding
            out = self.dir / f"ca{days}"
            command("cert", "ca", "--out", out, f"--days={days}")
            own = expiry._read(out / "ca.pem")
            self.assertEqual(expiry._warning(own, [], start + days / 2 * DAY)[1], 0)
            self.assertEqual(expiry._warning(own, [], start + (days - 0.5) * DAY)[1], 3)

    def test_running_client_warns_and_presents_its_renewal(self):
        ending, renewed = self.dir / "ending", self.dir / "renewed"
        issue = ("cert", "client", "--ca", self.ca.parent, "--name=ending", "--out")
        command(*issue, ending, "--days=60")
        command(*issue, renewed)
        files = {"ca": self.ca, "cert": ending / "cert.pem", "key": ending / "key.pem"}
        start = time.time()
        with (
            mock.patch.object(expiry, "time", return_value=start + 41 * DAY) as clock,
            self.assertLogs("lockd") as logs,
        ):
            client = self.client([self.node], auth_token_file=self.dir / "token", **files)
            with client.lock("app/c"), mock.patch.object(expiry, "CHECK_INTERVAL", 0.1):
                self.assertIn("the certificate of this client expires", "".join(logs.output))
                clock.return_value = start + 61 * DAY
                until(lambda: "has expired" in "".join(logs.output))
                shutil.copytree(renewed, ending, dirs_exist_ok=True)
                until(lambda: self.earliest_expiry() > start + 300 * DAY)
        self.assertEqual(sum("of this client" in line for line in logs.output), 2)

    def test_certificates_are_parsed_once_for_each_content(self):
        file = self.dir / "bundle.pem"
        shutil.copy(self.ca, file)
        watch = expiry.CertificateWatch(mock.Mock(files={"ca": str(file)}), print)
        first = watch.read_credentials().tls
        with mock.patch.object(expiry, "_validity", self.fail):
            self.assertIs(watch.read_credentials().tls, first)
        file.write_text(file.read_text() * 2)
        self.assertIsNot(watch.read_credentials().tls, first)

    def earliest_expiry(self):
        time.sleep(0.3)  # scrapes are expensive, and the node caches this for seconds
        context = ssl.create_default_context(cafile=self.ca)
        context.load_cert_chain(self.dir / "app/cert.pem", self.dir / "app/key.pem")
        with closing(HTTPSConnection(self.node, context=context)) as connection:
            connection.request("GET", "/metrics")
            metrics = connection.getresponse().read().decode()
        return float(re.findall(r"\nlockd_client_certificate_expiry\S+ (.+)", metrics)[0])

    def test_auth_token_is_read_for_each_connection(self):
        file = self.dir / "rotated"
        token = (self.dir / "token").read_text()
        file.write_text(token + "\n" + token)
        lock = self.client([self.node], ca=self.ca, auth_token_file=file).lock("app/b")
        with self.assertRaises(lockd.Invalid) as raised:
            lock.acquire()
        self.assertNotIn(token.strip(), str(raised.exception))
        with mock.patch("lockd._protocol.credentials._STALL", PATIENCE):
            file.write_text("lockd_WRONG")
            self.assertRaises(lockd.Forbidden, lock.acquire)
            file.write_text(token)
            self.assertTrue(lock.acquire())

    def test_rejection_needs_no_timeout(self):
        self.assertRaisesRegex(
            lockd.Forbidden, "token", self.client([self.node], ca=self.ca).lock("app/c").acquire
        )
        distrustful = self.client(
            [self.node], ca=self.dir / "other/ca.pem", auth_token_file=self.dir / "token"
        )
        self.assertRaisesRegex(lockd.Forbidden, "not trusted", distrustful.lock("app/c").acquire)

    def test_fleet_key_alone_names_the_command(self):
        file = self.dir / "keyed.json"
        file.write_text('{"fleet-key-file": "key"}')
        self.assertRaisesRegex(lockd.Invalid, "lockd cert client", lockd.Client, config=file)
        for variable in "LOCKD_FLEET_KEY", "LOCKD_FLEET_KEY_FILE":
            with mock.patch.dict("os.environ", {variable: "SECRET"}):
                with self.assertRaisesRegex(lockd.Invalid, "lockd cert client") as raised:
                    lockd.Client(free_address())
                self.assertNotIn("SECRET", str(raised.exception))
                self.client([self.node], ca=self.ca)  # with files, the key does not matter

    def test_replica_without_a_key_says_what_to_set(self):
        key, address = self.dir / "unshared.key", free_address()
        key.write_text("lockd: Alone without a Key" + "x" * 32)  # as such a replica draws it
        start_nodes([address], "--fleet-key-file", key)
        files = {"cert": self.dir / "app/cert.pem", "key": self.dir / "app/key.pem"}
        for credentials in {}, {"ca": self.ca, **files}:
            with self.assertRaisesRegex(lockd.Forbidden, "Alone and has no Key.*set Key") as raised:
                self.client([address], **credentials).lock("a").acquire()
            if IS_CPYTHON and sys.version_info >= (3, 10):  # others cannot read the certificate
                self.assertNotRegex(str(raised.exception), "another CA|LOCKD_CA")
        if IS_CPYTHON and sys.version_info >= (3, 10):
            other = self.client([self.node], ca=self.dir / "other/ca.pem").lock("a")
            self.assertRaisesRegex(lockd.Forbidden, "^(?!.*Alone).*another CA", other.acquire)

    def test_auth_token_needs_tls_off_loopback(self):
        lock = self.client(["192.0.2.1:7600"], auth_token_file=self.dir / "token").lock(self.name)
        with mock.patch("lockd._protocol.dialer.Socket", side_effect=AssertionError):
            self.assertRaisesRegex(lockd.Invalid, "unencrypted", lock.acquire)

    def test_unsupported_url_is_not_shown(self):
        for url in "mem://secret", "postgres://:secret@host", "lockd://a:1?key=secret":
            with self.assertRaisesRegex(lockd.Unsupported, "local://") as caught:
                lockd.Client(url)
            self.assertNotIn("secret", str(caught.exception))

    def test_unreachable_cluster(self):
        nodes = sorted([free_address(), free_address()])
        lock = self.client(nodes, timeout=0.1).lock(self.name)

        def names_both():  # on a busy host, a try can end before the second node was dialed
            with self.assertRaises(lockd.Unavailable) as caught:
                lock.acquire(0)
            return re.search(f"{nodes[0]}: .*refused.*{nodes[1]}", str(caught.exception))

        until(names_both)

    def test_only_a_client_without_endpoints_suggests_a_trial_cluster(self):
        dead = free_address()
        config = self.dir / "empty.json"
        config.write_text("{}")
        default = mock.patch("lockd._config._DEFAULT_ENDPOINT", dead)
        with default, mock.patch.dict(os.environ, clear=True):
            unconfigured = lockd.Client(config=config, timeout=0.1)
        self.addCleanup(unconfigured.close)

        def error_of(client):
            with self.assertRaises(lockd.Unavailable) as caught:
                client.lock(self.name).acquire(0)
            return str(caught.exception)

        until(lambda: "lockd dev" in error_of(unconfigured))
        configured = self.client([dead], timeout=0.1)
        until(lambda: "refused" in error_of(configured))
        self.assertNotIn("lockd dev", error_of(configured))
