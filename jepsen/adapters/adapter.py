"""Implements the protocol of docs/reference/jepsen-adapters.md for the Python adapters, like adapter.go."""
import json
import sys


def script(count, path, *more):
    """Describes servers that a script controls. `more` lists its commands besides start and ready."""
    return {"servers": count, **{name: f"exec {path} {name}" for name in ("start", "ready", *more)}}


def serve(variants, errors):
    """Runs the variant that the program's argument names: a service, and a function for its lock.

    That function gets the client's name, the hosts and the TTL in seconds. Its result has the
    methods acquire(name, wait), check() and release(). acquire returns False, True or a token.
    `errors` are the exceptions that mean that the service is unavailable.
    """
    if sys.argv[-1] not in variants:
        sys.exit(f"usage: {sys.argv[0]} {'|'.join(variants)}")
    service, connect = variants[sys.argv[-1]]
    for line in sys.stdin:
        request = json.loads(line)
        op, response = request["op"], {"ok": True}
        try:
            if op == "describe":
                response["service"] = service
            elif op == "connect":
                lock = connect(request["name"], request["endpoints"], request["ttl_ms"] / 1000)
            elif op == "acquire":
                token = lock.acquire(request["locks"][0]["name"], request["wait_ms"] / 1000)
                response = {"ok": token} if isinstance(token, bool) else {"ok": True, "tokens": [str(token)]}
            elif op == "check":
                response["ok"] = lock.check()
            elif op == "release":
                lock.release()
        except errors as error:
            response = {"error": "unavailable", "message": repr(error)}
        print(json.dumps({"id": request["id"], **response}), flush=True)
