package local

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	futexOpWait = 0
	futexOpWake = 1
)

// futexWait sleeps for at most d or until it is woken, provided that the word still has the value.
// It may return spuriously. The word may be shared with other processes.
func futexWait(w *atomic.Uint32, value uint32, d time.Duration) {
	limit := unix.NsecToTimespec(int64(d))
	_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(w)), futexOpWait, uintptr(value),
		uintptr(unsafe.Pointer(&limit)), 0, 0)
}

func futexWake(w *atomic.Uint32, sleepers int) {
	_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(w)), futexOpWake, uintptr(sleepers), 0, 0, 0)
}
