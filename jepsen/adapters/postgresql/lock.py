"""The adapter for PostgreSQL's advisory locks: directly, behind PgBouncer, and under Patroni."""
import functools

import psycopg2

import adapter


class Lock:
    def __init__(self, _, hosts, ttl, port=5432, careful=False, transaction=False):
        self.careful, self.transaction, self.connection = careful, transaction, None
        self.parameters = dict(host=",".join(hosts), port=port, user="postgres", target_session_attrs="read-write")
        self.setup = "SELECT 1"
        if careful:  # the client gives up on a silent server before the server gives up on the client
            self.parameters.update(connect_timeout=2, tcp_user_timeout=int(ttl * 500), keepalives_idle=1)
            timeout = "idle_in_transaction_session_timeout" if transaction else "idle_session_timeout"
            self.setup = f"SET {timeout} = {int(ttl * 1000)}"

    def query(self, statement, *values):
        """Returns the first value of the result. Any error ends the session, and with it the lock."""
        try:
            if not self.connection:
                self.connection = psycopg2.connect(**self.parameters)
                self.connection.autocommit = True
            with self.connection.cursor() as cursor:
                cursor.execute(statement, values)
                return cursor.description and cursor.fetchone()[0]
        except psycopg2.Error:
            self.connection = self.connection and self.connection.close()
            raise

    def acquire(self, name, _):
        self.name = name
        if not self.transaction:
            return self.query(f"{self.setup}; SELECT pg_try_advisory_lock(hashtext(%s))", name)
        acquired = self.query(f"BEGIN; {self.setup}; SELECT pg_try_advisory_xact_lock(hashtext(%s))", name)
        if not acquired:
            self.release()
        return acquired

    def check(self):
        return not self.careful or self.query("SELECT true")  # the session, and so its lock, is alive

    def release(self):
        if self.transaction:
            self.query("ROLLBACK")
        else:
            self.query("SELECT pg_advisory_unlock(hashtext(%s))", self.name)


def variant(name, advice, servers, settings, **options):
    version = "psycopg2 " + psycopg2.__version__.split()[0]
    return ({"name": name, "advice": advice, "settings": settings, "version": version, **servers},
            functools.partial(Lock, **options))


LOCKS = "https://www.postgresql.org/docs/15/explicit-locking.html#ADVISORY-LOCKS", adapter.script(1, "postgresql/server.sh")
POOL = "https://www.pgbouncer.org/features.html", adapter.script(1, "postgresql/pgbouncer.sh")
FAILOVER = "https://patroni.readthedocs.io/en/latest/watchdog.html", adapter.script(3, "postgresql/patroni.sh", "leader")
adapter.serve({
    "default": variant("PostgreSQL", *LOCKS, "One server. A session's advisory lock, which has no TTL. The holder does "
                       "not use the connection while it works."),
    "recommended": variant("PostgreSQL, recommended", *LOCKS, "The holder runs a query before each update. "
                           "`idle_session_timeout` is the TTL, and the client's `tcp_user_timeout` half of it.",
                           careful=True),
    "pgbouncer": variant("PgBouncer", *POOL, "The default PostgreSQL client behind `pool_mode = transaction`, where "
                         "the vendor says that session locks do not work.", port=6432),
    "pgbouncer-recommended": variant("PgBouncer, recommended", *POOL, "The recommended client, with a transaction's "
                                     "lock and `idle_in_transaction_session_timeout`.",
                                     port=6432, careful=True, transaction=True),
    "patroni": variant("Patroni on lockd", *FAILOVER, "The recommended client, on a primary with one standby. Patroni "
                       "keeps its leader key in three lockd nodes. It has no watchdog, and `ttl: 5` so that it fails over "
                       "during a fault; its default is 30.", careful=True),
}, psycopg2.Error)
