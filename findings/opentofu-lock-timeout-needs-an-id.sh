#!/usr/bin/env bash
# OpenTofu 1.11.5: -lock-timeout does not wait if the holder's lock info has an empty ID.
#
# The http backend expects the holder's lock info in the body of a 423. It retries until the timeout
# only if that has an ID, and otherwise takes the conflict for a permanent error.
#
# Why it matters: a lock service has holders that are not OpenTofu runs, such as an operator's hold
# during an incident. Unless it invents an ID for them, queued pipelines fail instead of waiting.
#
# Observed: against a server that refuses the first LOCK and grants the second, a plan with
# -lock-timeout=30s sends two LOCKs and succeeds if the holder has an ID. With "ID":"", it sends one,
# and fails with "HTTP remote state already locked: ID=".
#
# Needs micromamba and Python. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/env" -c conda-forge opentofu=1.11.5
echo 'terraform {
  backend "http" {}
}' >main.tf
cat >plan.py <<'END'
import json, os, subprocess, sys, threading
from http.server import BaseHTTPRequestHandler, HTTPServer

holder, locks = sys.argv[1], []


class Backend(BaseHTTPRequestHandler):
    def respond(self, status, body=b""):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.respond(404)

    def do_UNLOCK(self):
        self.respond(200)

    def do_LOCK(self):
        locks.append(self.path)
        if len(locks) == 1:
            self.respond(423, json.dumps({"ID": holder, "Who": "an operator"}).encode())
        else:
            self.respond(200)

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Backend)
threading.Thread(target=server.serve_forever, daemon=True).start()
for name in "ADDRESS", "LOCK_ADDRESS", "UNLOCK_ADDRESS":
    os.environ["TF_HTTP_" + name] = f"http://127.0.0.1:{server.server_port}/state"
subprocess.run(["env/bin/tofu", "init", "-reconfigure"], check=True, stdout=subprocess.DEVNULL)
plan = subprocess.run(["env/bin/tofu", "plan", "-no-color", "-lock-timeout=30s"], stdout=subprocess.DEVNULL)
print(f"{len(locks)} LOCKs, exit code {plan.returncode}")
END
with=$(python3 plan.py other)
without=$(python3 plan.py "")
echo "with an ID: $with; without: $without"
[[ $with = "2 LOCKs, exit code 0" && $without = "1 LOCKs, exit code 1" ]]
