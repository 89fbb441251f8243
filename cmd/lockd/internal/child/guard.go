//go:build unix

package child

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const guardName = "lockd-guard"

// A guard is the process that kills the command when the runner cannot (see the package comment).
// It has its own session, so signals to the runner's group or from its terminal do not reach it.
type guard struct {
	process *os.Process
	pipe    *os.File
	last    guardUpdate
	warn    func(text string)
}

// A guardUpdate is what the runner sends to its guard.
type guardUpdate struct {
	Until int64 // the end of the lease, by guardClock
	Group int64 // the command's process group, once it has one
}

const (
	// guardUpdateMin is the smallest change of the deadline that is sent to the guard.
	guardUpdateMin = int64(10 * time.Millisecond)
	// guardDelay is how long after the runner the guard acts, because a renewal might not have
	// reached it yet. It is half of the smallest margin of a lease.
	guardDelay = int64(100 * time.Millisecond)
)

// startGuard starts a guard for the processes that have the mark in their environment,
// and for the command's group.
func startGuard(mark string, warn func(text string)) *guard {
	g := &guard{warn: warn}
	if err := g.start(mark); err != nil {
		g.fail(err)
	}
	return g
}

func (g *guard) start(mark string) error {
	path, err := ownPath()
	if err != nil {
		return err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	defer read.Close()
	session, _ := unix.Getsid(0) // never fails for this process
	g.process, err = os.StartProcess(path, []string{guardName, strconv.Itoa(session), mark}, &os.ProcAttr{
		// A Go program needs all three to start, and /dev/null might not exist.
		Dir: "/", Env: []string{}, Files: []*os.File{read, read, read}, Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		_ = write.Close()
		return err
	}
	g.pipe = write
	return nil
}

// fail warns that no guard is running.
func (g *guard) fail(err error) {
	if g.warn != nil {
		g.warn(fmt.Sprintf("no lockd-guard is running: if lockd run is killed by SIGKILL, the command's processes "+
			"might keep running: %v", err))
	}
}

// update sends the guard the deadline, and the command's group once it has started.
func (g *guard) update(until time.Time, group int) {
	if g == nil || g.pipe == nil {
		return
	}
	u := guardUpdate{Until: max(1, guardClock()+int64(time.Until(until))), Group: int64(group)}
	if moved := u.Until - g.last.Until; u.Group == g.last.Group && -guardUpdateMin < moved && moved < guardUpdateMin {
		return
	}
	g.last = u
	if err := g.write(u); err != nil {
		g.stop() // a guard that resumes later would act on a stale deadline
		g.fail(err)
	}
}

// write sends an update without blocking. Pipe writes this small are atomic.
func (g *guard) write(u guardUpdate) error {
	text, err := binary.Append(nil, binary.LittleEndian, u)
	if err != nil {
		return err
	}
	pipe, err := g.pipe.SyscallConn()
	if err != nil {
		return err
	}
	failed := pipe.Write(func(fd uintptr) bool {
		_, err = unix.Write(int(fd), text)
		return true
	})
	return errors.Join(failed, err)
}

// stop kills and reaps the guard. It has inherited the runner's descriptors, such as a flock(1)
// lock, and a later parent might never reap it.
func (g *guard) stop() {
	if g == nil || g.pipe == nil {
		return
	}
	_ = g.process.Kill()
	_, _ = g.process.Wait()
	_ = g.pipe.Close()
	g.pipe = nil
}

// IsGuard reports whether this process was started as a guard. If so, main must call Guard and
// return.
func IsGuard() bool { return len(os.Args) == 3 && os.Args[0] == guardName }

// Guard runs the guard. It returns once the runner has exited and the command's processes are dead.
func Guard() {
	signal.Ignore(unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM) // it exits when the runner does
	session, err := strconv.Atoi(os.Args[1])
	if err != nil {
		return
	}
	var last guardUpdate
	for {
		// Drain the updates before reading the clock, because this process might have been stopped.
		for awaitUpdate(last.Until) {
			if binary.Read(os.Stdin, binary.LittleEndian, &last) != nil {
				killCommand(int(last.Group), session, os.Args[2])
				return
			}
		}
		if last.Until > 0 && guardClock() >= last.Until+guardDelay {
			killCommand(int(last.Group), session, os.Args[2])
			last.Until = 0 // the runner starts no other command
		}
	}
}

// awaitUpdate returns true when an update arrives or the pipe closes. It returns false at the
// deadline, if there is one, or after checkIntervalMax, because poll's timeout stops during system
// sleep.
func awaitUpdate(until int64) bool {
	wait := -1
	if until > 0 {
		left := time.Duration(until + guardDelay - guardClock())
		wait = int(max(0, min(left+time.Millisecond, checkIntervalMax)) / time.Millisecond)
	}
	n, _ := unix.Poll([]unix.PollFd{{Fd: 0, Events: unix.POLLIN}}, wait)
	return n > 0
}

// killCommand kills the command's group and its other processes until none is left.
func killCommand(group, session int, mark string) {
	for pause, none := pollMin, 0; none < emptyScans; pause = min(2*pause, pollMax) {
		none++
		all := commandProcesses(group, session, mark) // scan first: killing the group loses the parent links
		if group > 1 && errors.Is(unix.Kill(-group, unix.SIGKILL), unix.ESRCH) {
			group = 0 // the ID can now be reused
		}
		for _, pid := range all {
			if unix.Kill(pid, unix.SIGKILL) == nil {
				none = 0
			}
		}
		time.Sleep(pause)
	}
}
