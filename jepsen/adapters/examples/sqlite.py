#!/usr/bin/env python3
"""A lease in a table of SQLite, with fencing tokens. It needs no server.

    lockd-jepsen adapter 'python3 sqlite.py'
"""
import json, os, sqlite3, sys, time

SERVICE = {"name": "SQLite, a lease table", "version": sqlite3.sqlite_version,
           "settings": "One row with an owner and a wall-clock expiry, renewed by the holder."}


def sql(statement, *values):
    """Runs a transaction, and returns its first row or None."""
    return next(iter(db.execute(statement, values).fetchall()), None)


def connect(ttl_ms, name, **_):
    global db, ttl, me
    db = sqlite3.connect(os.environ["DATA"] + "/locks.db", isolation_level=None)
    ttl, me = ttl_ms / 1000, name
    sql("CREATE TABLE IF NOT EXISTS lease (id INTEGER PRIMARY KEY, owner, expires, token)")
    sql("INSERT OR IGNORE INTO lease VALUES (1, NULL, 0, 0)")
    return {"ok": True}


def acquire(wait_ms=0, **_):
    global renewed
    end = time.monotonic() + wait_ms / 1000
    while (renewed := time.monotonic()) < end:  # the lease counts from before the request
        row = sql("UPDATE lease SET owner = ?, expires = ?, token = token + 1"
                  " WHERE expires < ? RETURNING token", me, time.time() + ttl, time.time())
        if row:
            return {"ok": True, "tokens": [str(row[0])]}
        time.sleep(0.05)
    return {"ok": False}


def check(**_):
    global renewed
    if (now := time.monotonic()) > renewed + ttl / 3:
        if not sql("UPDATE lease SET expires = ? WHERE owner = ? RETURNING 1", time.time() + ttl, me):
            return {"ok": False}
        renewed = now
    return {"ok": time.monotonic() < renewed + ttl * 0.9}


def release(**_):
    return {"ok": bool(sql("UPDATE lease SET owner = NULL, expires = 0 WHERE owner = ? RETURNING 1", me))}


OPERATIONS = {"describe": lambda **_: {"service": SERVICE},
              "connect": connect, "acquire": acquire, "check": check, "release": release}
for line in sys.stdin:
    request = json.loads(line)
    try:
        response = OPERATIONS[request["op"]](**request)
    except sqlite3.Error as error:
        response = {"error": "unavailable", "message": str(error)}
    print(json.dumps({"id": request["id"], **response}), flush=True)
