package inject

import "golang.org/x/sys/unix"

// These are the names of package unix that the files need.
//
//nolint:revive,staticcheck // they must be spelled as they are there
const (
	CLOCK_BOOTTIME      = unix.CLOCK_BOOTTIME
	CLOCK_MONOTONIC_RAW = unix.CLOCK_MONOTONIC_RAW
)

// Timespec is unix.Timespec.
type Timespec = unix.Timespec

//nolint:gochecknoglobals,unused // the linker and the assembly code can reach only package variables
var (
	clock   string  // a slew.Clock, which the linker sets
	divisor int64   // the clocks gain one part in this many, or lose it if it is negative
	start   int64   // CLOCK_MONOTONIC when the runtime's clock began to be slewed
	vdso    uintptr // the kernel's clock_gettime
)

//nolint:gochecknoinits // the program's own code is not changed, so it cannot call anything
func init() {
	divisor = 12
	if clock == "slow" {
		divisor = -12
	}
	var now Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // every kernel has it
	start = now.Nano()
	hookRuntime()
	if vdso == 0 {
		panic("inject: the kernel maps no clock_gettime into this process")
	}
}

// hookRuntime makes the runtime call slewedClock instead of the kernel's clock_gettime. An overlay
// of the runtime's source would be more portable, but then every package would be recompiled.
func hookRuntime()

// slewedClock follows the C calling convention. Only the runtime may call it.
//
//nolint:unused // hookRuntime takes its address
func slewedClock()

// ClockGettime is unix.ClockGettime for a clock that has been wrong since the host booted, so that
// all processes of a program agree on it.
func ClockGettime(id int32, t *Timespec) error {
	err := unix.ClockGettime(id, t)
	if id != CLOCK_MONOTONIC_RAW || clock == "fast-oscillator" {
		*t = unix.NsecToTimespec(t.Nano() + t.Nano()/divisor)
	}
	return err
}
