"""Records a failed run in a job's current slot. The arguments are its name and schedule."""

import contextlib
import sys

import lockd


# With a parameter in its name, the job is not declared, so it begins with this slot.
@lockd.Client().job("{name}", schedule=sys.argv[2], tz="UTC")
def fail(name):
    raise KeyError(name)


with contextlib.suppress(KeyError):
    fail(sys.argv[1])
