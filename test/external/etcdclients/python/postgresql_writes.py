"""Writes to PostgreSQL servers on loopback, as often as possible.

The arguments are ports. For each write that is committed, it prints the port and the time in seconds.
"""

import sys
import threading
import time

import psycopg2


def write(port):
    connection = None
    while True:
        try:
            if connection is None:
                connection = psycopg2.connect(host="127.0.0.1", port=port, user="postgres", dbname="postgres", connect_timeout=2)
                connection.autocommit = True
            with connection.cursor() as cursor:
                cursor.execute("CREATE TABLE IF NOT EXISTS writes (at timestamptz)")
                cursor.execute("INSERT INTO writes VALUES (now())")
            sys.stdout.write(f"{port} {time.monotonic():.3f}\n")  # a single write, because threads share stdout
            sys.stdout.flush()
        except psycopg2.Error:  # it is down, or a replica
            if connection is not None and connection.closed:
                connection = None
        time.sleep(0.05)


for argument in sys.argv[1:]:
    threading.Thread(target=write, args=[int(argument)]).start()
