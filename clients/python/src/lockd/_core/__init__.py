"""Everything that the synchronous and the asynchronous classes have in common.

The methods that never wait are here, with their public names. Each operation that waits is a
private generator, which a subclass runs: see `_waiting`.
"""
