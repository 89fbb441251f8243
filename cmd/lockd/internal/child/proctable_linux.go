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

// These are fields of /proc/PID/stat, counted after the name.
const threadsField, startedField, ignoredField = 17, 19, 30

// processTable returns all live processes by pid. It is empty without this namespace's /proc.
func processTable() map[int]processInfo {
	all := processesAndZombies()
	maps.DeleteFunc(all, func(_ int, r processInfo) bool { return r.zombie })
	return all
}

func processesAndZombies() map[int]processInfo {
	all := map[int]processInfo{}
	if !hasOwnProc() { // its pids would name other processes here
		return all
	}
	dir, err := os.Open("/proc")
	if err != nil {
		return all
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return all
	}
	for _, pid := range youngestFirst(names, lastPID()) {
		stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
		if err != nil {
			continue // it has ended
		}
		// The name in parentheses may contain any byte.
		nameEnd := bytes.LastIndexByte(stat, ')')
		f := bytes.Fields(stat[nameEnd+1:])
		if len(f) <= ignoredField || f[0][0] == 'X' {
			continue
		}
		r := processInfo{pid: pid, state: f[0][0], ignored: parseMask(f[ignoredField])}
		r.name = string(stat[bytes.IndexByte(stat, '(')+1 : nameEnd])
		r.started, _ = strconv.ParseInt(string(f[startedField]), 10, 64)
		// A zombie with several threads has lost only its main thread, and is still running.
		r.zombie = f[0][0] == 'Z' && string(f[threadsField]) == "1"
		for i, field := range []*int{&r.parent, &r.group, &r.session} {
			*field, _ = strconv.Atoi(string(f[i+1]))
		}
		all[pid] = r
	}
	return all
}

func parseMask(field []byte) signalMask {
	mask, _ := strconv.ParseUint(string(field), 10, 64)
	return signalMask(mask)
}

// youngestFirst returns the pids among names, newest first, because short-lived processes can exit
// while the rest are read. Pids are allocated upward from last, and wrap around.
func youngestFirst(names []string, last int) (pids []int) {
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.SortFunc(pids, func(a, b int) int {
		if (a > last) != (b > last) {
			return cmp.Compare(a, b) // the higher pid predates the wraparound
		}
		return cmp.Compare(b, a)
	})
	return pids
}

// lastPID returns the most recently allocated pid, or math.MaxInt if that is unknown.
func lastPID() int {
	load, _ := os.ReadFile("/proc/loadavg")
	last := bytes.TrimSpace(load[bytes.LastIndexByte(load, ' ')+1:])
	if pid, err := strconv.Atoi(string(last)); err == nil {
		return pid
	}
	return math.MaxInt
}

// aloneInGroup reports whether this process is known to be the only one in its group.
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
