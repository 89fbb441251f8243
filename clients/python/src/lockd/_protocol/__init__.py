"""The client's side of test/conformance/PROTOCOL.md.

One thread, the `Engine`, owns the session and the connection. Other threads pass it requests, and
read the promises that it settles.
"""
