"""The adapter for MariaDB's GET_LOCK, on one server and on a Galera cluster."""
import functools

import pymysql

import adapter


class Lock:
    def __init__(self, client, hosts, ttl, careful=False, spread=False):
        first = int(client.removeprefix("client")) % len(hosts) if spread else 0
        self.hosts, self.careful, self.connection = hosts[first:] + hosts[:first], careful, None
        self.options = {}
        if careful:  # the client gives up on a silent server before the server gives up on the client
            self.options = dict(connect_timeout=ttl / 2, read_timeout=ttl / 2, write_timeout=ttl / 2,
                                init_command=f"SET wait_timeout = {round(ttl)}")

    def connect(self):
        """Connects to the first server that responds."""
        for host in self.hosts:
            try:
                return pymysql.connect(host=host, user="test", autocommit=True, **self.options)
            except pymysql.Error:
                if host == self.hosts[-1]:
                    raise

    def query(self, statement, *values):
        """Reports whether the result is 1. Any error ends the session, and with it the lock."""
        try:
            self.connection = self.connection or self.connect()
            with self.connection.cursor() as cursor:
                cursor.execute(statement, values)
                return cursor.fetchone() == (1,)
        except pymysql.Error:
            if self.connection and self.connection.open:
                self.connection.close()
            self.connection = None
            raise

    def acquire(self, name, wait):
        self.name = name
        return self.query("SELECT GET_LOCK(%s, %s)", name, wait)

    def check(self):
        return not self.careful or self.query("SELECT IS_USED_LOCK(%s) = CONNECTION_ID()", self.name)

    def release(self):
        self.query("SELECT RELEASE_LOCK(%s)", self.name)


def variant(name, advice, servers, settings, **options):
    return ({"name": name, "advice": advice, "settings": settings, "version": "PyMySQL %d.%d.%d" % pymysql.VERSION[:3],
             **servers}, functools.partial(Lock, **options))


SINGLE = "https://mariadb.com/kb/en/get_lock/", adapter.script(1, "mariadb/server.sh")
GALERA = ("https://mariadb.com/kb/en/mariadb-galera-cluster-known-limitations/",
          adapter.script(3, "mariadb/server.sh", "leader"))
adapter.serve({
    "default": variant("MariaDB", *SINGLE, "One server. `GET_LOCK`, which has no TTL. The holder does not use the "
                       "connection while it works."),
    "recommended": variant("MariaDB, recommended", *SINGLE, "The holder tests `IS_USED_LOCK` before each update. "
                           "`wait_timeout` is the TTL, and the client's timeouts are half of it.", careful=True),
    "galera": variant("Galera", *GALERA, "The recommended MariaDB client, with one client on each of three nodes. The "
                      "vendor says that Galera does not support `GET_LOCK`.", careful=True, spread=True),
    "galera-one-node": variant("Galera, one node preferred", *GALERA, "All clients use the first node that responds. "
                               "The leader is the node that they use.", careful=True),
}, pymysql.Error)
