package child

import (
	"errors"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// dieWithParent has the kernel kill the command when the thread that started it ends.
func dieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// Codes in a child's siginfo: the kernel's CLD_ numbers.
const (
	cldExited  = 1
	cldStopped = 5
)

// awaitChange waits until the command is stopped or has ended. It does not reap it.
func (p *process) awaitChange() (by unix.Signal, stopped bool) {
	for {
		var info unix.Siginfo
		err := unix.Waitid(unix.P_PID, p.pid, &info, unix.WEXITED|unix.WSTOPPED|unix.WNOWAIT, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || info.Code != cldStopped {
			p.status = statusOf(&info)
			return 0, false
		}
		// Consume the stop, and nothing else.
		if sig, ok := p.stopSignal(); ok {
			return sig, true
		}
	}
}

// statusOf converts a child's siginfo to a wait(2) status.
func statusOf(info *unix.Siginfo) unix.WaitStatus {
	status := unix.WaitStatus((*childInfo)(unsafe.Pointer(info)).status)
	if info.Code == cldExited {
		status <<= 8
	}
	return status
}

// stopSignal returns the signal that stopped the command, or false if it has since been resumed or
// killed.
func (p *process) stopSignal() (unix.Signal, bool) {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, p.pid, &info, unix.WSTOPPED|unix.WNOHANG, nil)
	if err != nil || info.Signo == 0 {
		return 0, false
	}
	return unix.Signal((*childInfo)(unsafe.Pointer(&info)).status), true
}

// childInfo is the kernel's siginfo for a child; x/sys defines only its beginning. The
// union is aligned as a pointer.
type childInfo struct {
	_, _, _ int32 // signo, errno, code
	_       [0]uintptr
	pid, _  int32 // pid, uid
	status  int32
}

// becomeSubreaper makes this process, not init, the parent of the command's orphans.
func becomeSubreaper() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// reapOrphans reaps orphans that have ended, but not the command.
func (p *process) reapOrphans() {
	for {
		var info unix.Siginfo
		err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
		pid := int((*childInfo)(unsafe.Pointer(&info)).pid)
		if err != nil || info.Signo == 0 || pid == p.pid {
			return
		}
		if got, err := unix.Wait4(pid, nil, unix.WNOHANG, nil); got != pid || err != nil {
			return
		}
	}
}

// reap frees the pid of the command, which has ended.
func (p *process) reap() {
	for {
		if _, err := unix.Wait4(p.pid, nil, 0, nil); !errors.Is(err, unix.EINTR) {
			return
		}
	}
}
