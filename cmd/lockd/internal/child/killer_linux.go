package child

import (
	"bytes"
	"os"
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

// commandProcesses finds a command's processes without its runner: in sessions, its group and
// processes with the mark in their environment; and the descendants of both, whose sessions it
// adds.
func commandProcesses(group int, sessions map[int]bool, mark string) (pids []int) {
	all := processTable()
	delete(all, os.Getpid())
	ours := map[int]bool{}
	for pid, r := range all {
		ours[pid] = sessions[r.session] && (group > 1 && r.group == group || hasMark(pid, mark))
	}
	for more := true; more; {
		more = false
		for pid, r := range all {
			if !ours[pid] && ours[r.parent] {
				ours[pid], more = true, true
				sessions[r.session] = true
			}
		}
	}
	for pid, is := range ours {
		if is {
			pids = append(pids, pid)
		}
	}
	return pids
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
