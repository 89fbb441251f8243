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

const killerName = "lockd-killer"

// A killer is the process that kills the command when the runner cannot (see the package comment).
type killer struct {
	process *os.Process
	pipe    *os.File
	last    killerUpdate
	known   map[processID]bool // those that add has sent
	spared  map[processID]bool // those that spare has sent
	warn    func(text string)
}

// A killerUpdate is what the runner sends to its killer.
type killerUpdate struct {
	Until  int64     // the end of the lease, by killerClock
	Group  int64     // the command's process group, once it has one
	Other  processID // unless zero, a process of the command in another session
	Spared processID // unless zero, a process that may outlive the lock
}

// A processID is a pid and the time at which its process started.
type processID struct{ PID, Started int64 }

// killerUpdateMin is the smallest change of the deadline that is sent to the killer.
const killerUpdateMin = 10 * time.Millisecond

// differs reports whether u is worth sending after last.
func (u killerUpdate) differs(last killerUpdate) bool {
	return u.Group != last.Group || time.Duration(u.Until-last.Until).Abs() >= killerUpdateMin
}

// due reports whether the killer must kill the command at now, by killerClock. It cannot wait for a
// late update: a slow clock can have used up nearly all of the lease's margin.
func (u killerUpdate) due(now int64) bool { return u.Until > 0 && now >= u.Until }

// pollTimeout returns the milliseconds until u is due, or -1 if it has no deadline. It returns at
// most checkIntervalMax, because poll's timeout stops during system sleep.
func (u killerUpdate) pollTimeout(now int64) int {
	if u.Until == 0 {
		return -1
	}
	left := time.Duration(u.Until - now)
	return int(max(0, min(left+time.Millisecond, checkIntervalMax)) / time.Millisecond)
}

// startKiller starts a killer for the processes that have the mark in their environment,
// and for the command's group.
func startKiller(mark string, warn func(text string)) *killer {
	k := &killer{warn: warn, known: map[processID]bool{}, spared: map[processID]bool{}}
	if err := k.start(mark); err != nil {
		k.fail(err)
	}
	return k
}

func (k *killer) start(mark string) error {
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	defer read.Close()
	session, _ := unix.Getsid(0) // never fails for this process
	k.process, err = startHelper([]string{killerName, strconv.Itoa(session), mark}, read, read)
	if err != nil {
		_ = write.Close()
		return err
	}
	k.pipe = write
	return nil
}

// fail warns that no killer is running.
func (k *killer) fail(err error) {
	if k.warn != nil {
		k.warn(fmt.Sprintf("no lockd-killer is running: if lockd run is killed by SIGKILL, the command's processes "+
			"might keep running: %v", err))
	}
}

// update sends the killer the deadline, and the command's group once it has started.
func (k *killer) update(until time.Time, group int) {
	if k == nil || k.pipe == nil {
		return
	}
	u := killerUpdate{Until: max(1, killerClock()+int64(time.Until(until))), Group: int64(group)}
	if u.differs(k.last) {
		k.send(u)
	}
}

// add tells the killer of a process that it could take for a daemon.
func (k *killer) add(id processID) {
	if k == nil || k.pipe == nil || k.known[id] {
		return
	}
	k.known[id] = true
	//fault:killer-forgets-deadline k.last.Until -> 0
	k.send(killerUpdate{Until: k.last.Until, Group: k.last.Group, Other: id})
}

// spare tells the killer of a process that may outlive the lock, with its descendants.
func (k *killer) spare(id processID) {
	if k == nil || k.pipe == nil || k.spared[id] {
		return
	}
	k.spared[id] = true
	k.send(killerUpdate{Until: k.last.Until, Group: k.last.Group, Spared: id})
}

// is reports whether the killer has this pid.
func (k *killer) is(pid int) bool { return k != nil && k.pipe != nil && k.process.Pid == pid }

func (k *killer) send(u killerUpdate) {
	k.last = u
	if err := k.write(u); err != nil {
		k.stop() // a killer that resumes later would act on a stale deadline
		k.fail(err)
	}
}

// write sends an update without blocking. Pipe writes this small are atomic.
func (k *killer) write(u killerUpdate) error {
	text, err := binary.Append(nil, binary.LittleEndian, u)
	if err != nil {
		return err
	}
	pipe, err := k.pipe.SyscallConn()
	if err != nil {
		return err
	}
	failed := pipe.Write(func(fd uintptr) bool {
		_, err = unix.Write(int(fd), text)
		return true
	})
	return errors.Join(failed, err)
}

// stop kills and reaps the killer. It has inherited the runner's descriptors, such as a flock(1)
// lock, and a later parent might never reap it.
func (k *killer) stop() {
	if k == nil || k.pipe == nil {
		return
	}
	_ = k.process.Kill()
	_, _ = k.process.Wait()
	_ = k.pipe.Close()
	k.pipe = nil
}

// runKiller returns once the runner has exited and the command's processes are dead.
func runKiller() {
	//fault:killer-dies-of-signal skip
	signal.Ignore(unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM) // it exits when the runner does
	session, err := strconv.Atoi(os.Args[1])
	if err != nil {
		return
	}
	others, spared := map[processID]bool{}, map[processID]bool{}
	find := func(group int) []int { return commandProcesses(group, session, os.Args[2], others, spared) }
	send := func(to int, sig unix.Signal) error {
		if to < 0 && len(spared) > 0 {
			sig = 0 // the group might have a spared process, and find returns its other members
		}
		return unix.Kill(to, sig)
	}
	var last killerUpdate
	for {
		// Drain the updates before reading the clock, because this process might have been stopped.
		for awaitUpdate(last.pollTimeout(killerClock())) {
			if binary.Read(os.Stdin, binary.LittleEndian, &last) != nil {
				//fault:killer-ignores-runner-exit skip
				killCommand(int(last.Group), find, send)
				return
			}
			others[last.Other] = true
			if last.Spared != (processID{}) {
				spared[last.Spared] = true
			}
		}
		//fault:killer-ignores-deadline false
		if last.due(killerClock()) {
			killCommand(int(last.Group), find, send)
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
