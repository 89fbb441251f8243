package child

import (
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A disposition is the kernel's sigaction of a signal, as opaque bytes. Its zero value is
// the default action on every architecture.
type disposition [8]uintptr

// signalSet is the size of the kernel's set of signals, in bytes.
const signalSet = 8

// setDisposition is sigaction(2). os/signal cannot restore the default action: once a
// signal was passed to signal.Notify, Go later ignores it, or exits with stack traces.
// If now is nil, nothing changes.
func setDisposition(sig unix.Signal, now *disposition) (before disposition) {
	_, _, _ = syscall.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig), uintptr(unsafe.Pointer(now)),
		uintptr(unsafe.Pointer(&before)), signalSet, 0, 0)
	return before
}

// raiseDefault raises a signal with its default action. It returns when the process is resumed, or
// if the signal had no effect: the kernel does not stop an orphaned process group.
func raiseDefault(sig unix.Signal) {
	runtime.LockOSThread() // the signal reaches this thread before Tgkill returns
	defer runtime.UnlockOSThread()
	before := setDisposition(sig, &disposition{})
	_ = unix.Tgkill(os.Getpid(), unix.Gettid(), sig)
	setDisposition(sig, &before)
}

// ignored reports whether this process ignores a signal that the Go runtime does not catch itself.
func ignored(sig unix.Signal) bool {
	const ignore = 1 // SIG_IGN, as the handler in the first word
	return setDisposition(sig, nil)[0] == ignore
}

// disableCoreDump prevents a useless core dump of the runner on SIGQUIT.
func disableCoreDump() {
	_ = unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{})
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // for core patterns that are pipes, which ignore the limit
}

// withoutTTOU calls do, which would raise SIGTTOU in a background process. The signal is blocked in
// this thread rather than ignored, because the runner needs it to learn that other processes in its
// group use the terminal.
func withoutTTOU(do func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var without, before unix.Sigset_t
	without.Val[0] = 1 << (unix.SIGTTOU - 1)
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &without, &before); err != nil {
		return
	}
	do()
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
}
