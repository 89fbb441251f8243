// Command rates prints how many twelfths of a second each kind of clock counts in a second.
package main

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/internal/bootclock"
)

func main() {
	began := time.Now()
	clocks := []func() time.Duration{
		func() time.Duration { return time.Since(began) },
		bootclock.System(),
		bootclock.Unslewed(),
		func() time.Duration { return time.Duration(time.Now().UnixNano()) },
	}
	for _, clock := range clocks {
		from, hostFrom := read(clock)
		time.Sleep(200 * time.Millisecond)
		to, hostTo := read(clock)
		fmt.Printf("%.0f ", 12*float64(to-from)/float64(hostTo-hostFrom))
	}
}

// read reads a clock together with the host's. It retries if the process was descheduled meanwhile.
func read(clock func() time.Duration) (now time.Duration, host int64) {
	for {
		host = hostClock()
		now = clock()
		if hostClock()-host < int64(time.Millisecond) {
			return now, host
		}
	}
}

func hostClock() int64 {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now)
	return now.Nano()
}
