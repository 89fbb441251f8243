//go:build unix

package child

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const guardName = "lockd-guard"

// A guard is the process that kills the command when the runner cannot (see the package comment).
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

// guardUpdateMin is the smallest change of the deadline that is sent to the guard.
const guardUpdateMin = 10 * time.Millisecond

// differs reports whether u is worth sending after last.
func (u guardUpdate) differs(last guardUpdate) bool {
	return u.Group != last.Group || time.Duration(u.Until-last.Until).Abs() >= guardUpdateMin
}

// due reports whether the guard must kill the command at now, by guardClock. It cannot wait for a
// late update: a slow clock can have used up nearly all of the lease's margin.
func (u guardUpdate) due(now int64) bool { return u.Until > 0 && now >= u.Until }

// pollTimeout returns the milliseconds until u is due, or -1 if it has no deadline. It returns at
// most checkIntervalMax, because poll's timeout stops during system sleep.
func (u guardUpdate) pollTimeout(now int64) int {
	if u.Until == 0 {
		return -1
	}
	left := time.Duration(u.Until - now)
	return int(max(0, min(left+time.Millisecond, checkIntervalMax)) / time.Millisecond)
}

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
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	defer read.Close()
	session, _ := unix.Getsid(0) // never fails for this process
	g.process, err = startHelper([]string{guardName, strconv.Itoa(session), mark}, read, read)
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
	if !u.differs(g.last) {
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

// runGuard returns once the runner has exited and the command's processes are dead.
func runGuard() {
	signal.Ignore(unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM) // it exits when the runner does
	session, err := strconv.Atoi(os.Args[1])
	if err != nil {
		return
	}
	find := func(group int) []int { return commandProcesses(group, session, os.Args[2]) }
	var last guardUpdate
	for {
		// Drain the updates before reading the clock, because this process might have been stopped.
		for awaitUpdate(last.pollTimeout(guardClock())) {
			if binary.Read(os.Stdin, binary.LittleEndian, &last) != nil {
				killCommand(int(last.Group), find, unix.Kill)
				return
			}
		}
		if last.due(guardClock()) {
			killCommand(int(last.Group), find, unix.Kill)
			last.Until = 0 // the runner starts no other command
		}
	}
}

// awaitUpdate reports whether an update arrived or the pipe closed before the timeout.
func awaitUpdate(timeoutMillis int) bool {
	n, _ := unix.Poll([]unix.PollFd{{Fd: 0, Events: unix.POLLIN}}, timeoutMillis)
	return n > 0
}

// killCommand kills the command's group and the processes that find returns, until none is left.
func killCommand(group int, find func(group int) []int, send func(pid int, sig unix.Signal) error) {
	for pause, none := pollMin, 0; none < emptyScans; pause = min(2*pause, pollMax) {
		none++
		all := find(group) // scan first: killing the group loses the parent links
		if group > 1 && errors.Is(send(-group, unix.SIGKILL), unix.ESRCH) {
			group = 0 // the ID can now be reused
		}
		for _, pid := range all {
			if send(pid, unix.SIGKILL) == nil {
				none = 0
			}
		}
		time.Sleep(pause)
	}
}
