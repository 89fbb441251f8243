package child

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// A processInfo is what /proc shows of a process.
type processInfo struct {
	pid, parent, group, session int
	state                       byte
	zombie                      bool // it has ended, and its parent has not reaped it yet
}

// threadsField is the number of threads in /proc/PID/stat, counted after the name.
const threadsField = 17

// processTable has all live processes, by pid. It is empty if /proc does not show them.
func processTable() map[int]processInfo {
	all := processesAndZombies()
	maps.DeleteFunc(all, func(_ int, r processInfo) bool { return r.zombie })
	return all
}

func processesAndZombies() map[int]processInfo {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return nil
	}
	all := map[int]processInfo{}
	for _, pid := range youngestFirst(names, lastPID()) {
		stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
		if err != nil {
			continue // it has ended
		}
		// The name in parentheses may contain any byte.
		f := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(f) <= threadsField || f[0][0] == 'X' {
			continue
		}
		r := processInfo{pid: pid, state: f[0][0]}
		// A zombie with more threads has only lost its first one, and still runs.
		r.zombie = f[0][0] == 'Z' && string(f[threadsField]) == "1"
		for i, field := range []*int{&r.parent, &r.group, &r.session} {
			*field, _ = strconv.Atoi(string(f[i+1]))
		}
		all[pid] = r
	}
	return all
}

// youngestFirst orders the pids among names by the age of their processes, since the youngest may end while the others are
// read. Each new process gets the next free pid after last, and after the greatest one they begin again.
func youngestFirst(names []string, last int) (pids []int) {
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.SortFunc(pids, func(a, b int) int {
		if (a > last) != (b > last) {
			return cmp.Compare(a, b) // the greater one is from before the pids began again
		}
		return cmp.Compare(b, a)
	})
	return pids
}

// lastPID is the pid of the youngest process, or the greatest number if that is unknown.
func lastPID() int {
	load, _ := os.ReadFile("/proc/loadavg")
	if f := bytes.Fields(load); len(f) > 0 {
		if pid, err := strconv.Atoi(string(f[len(f)-1])); err == nil {
			return pid
		}
	}
	return math.MaxInt
}

// aloneInGroup tells whether this process is the only one in its group; false if that is
// unknown.
func aloneInGroup(group int) bool {
	all := processTable()
	for _, r := range all {
		if r.group == group && r.pid != os.Getpid() {
			return false
		}
	}
	return len(all) > 0
}

// signalOthers signals the other processes in this process's group.
func signalOthers(group int, sig unix.Signal) {
	for _, r := range processTable() {
		if r.group == group && r.pid != os.Getpid() {
			_ = unix.Kill(r.pid, sig)
		}
	}
}

// ownChildren are the children that this process has before it starts a command: a shell
// may have started them, and then become the runner by exec.
func ownChildren() map[int]bool {
	others := map[int]bool{}
	for _, r := range processesAndZombies() {
		if r.parent == os.Getpid() {
			others[r.pid] = true
		}
	}
	return others
}
