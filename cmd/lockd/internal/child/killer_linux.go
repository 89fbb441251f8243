package child

import (
	"bytes"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// ownPath works even if the program's file was replaced or removed.
func ownPath() (string, error) { return "/proc/self/exe", nil }

// killerClock is shared by all processes, and keeps running during system sleep.
func killerClock() int64 {
	var t unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) != nil {
		return 0 // never, since Linux 2.6.39
	}
	return t.Nano()
}

// commandProcesses finds a command's processes without its runner: its group, processes of its
// session with the mark in their environment, others, and their descendants except daemons. One in
// another session stands for that whole session, and is added to others. The spared processes and
// their descendants are left out.
func commandProcesses(group, session int, mark string, others, spared map[processID]bool) (pids []int) {
	all := processTable()
	delete(all, os.Getpid())
	ours, sessions := map[int]bool{}, map[int]bool{}
	add := func(r processInfo) {
		pids, ours[r.pid] = append(pids, r.pid), true
		if r.session != session {
			sessions[r.session], others[r.id()] = true, true
		}
	}
	for pid, r := range all {
		if others[r.id()] || r.session == session && (group > 1 && r.group == group || hasMark(pid, mark)) {
			add(r)
		}
	}
	for found := 0; found < len(pids); {
		found = len(pids)
		for pid, r := range all {
			if !ours[pid] && (sessions[r.session] || ours[r.parent] && !isDaemon(r, all[r.parent])) {
				add(r)
			}
		}
	}
	return slices.DeleteFunc(pids, func(pid int) bool { return descendsFrom(spared, all[pid], all) })
}

// hasMark reports whether a process has the mark in its environment. Nothing else identifies an
// orphan.
func hasMark(pid int, mark string) bool {
	if mark == "" { // it would match every process
		return false
	}
	environment, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	return err == nil && bytes.Contains(environment, []byte(mark))
}
