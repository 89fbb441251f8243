"""Makes the monotonic clocks of a Python process lose a twelfth, if it is in PYTHONPATH."""

import time

RATE = 11 / 12
_clock_gettime, _monotonic = time.clock_gettime, time.monotonic

time.clock_gettime = lambda c: _clock_gettime(c) * (1 if c == time.CLOCK_REALTIME else RATE)
time.monotonic = lambda: _monotonic() * RATE
