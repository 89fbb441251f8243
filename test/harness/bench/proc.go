package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Processes are process IDs. Each method returns a total, read from Linux's /proc.
type Processes []int

// CPUTime returns the CPU time of the live threads, in seconds.
func (p Processes) CPUTime() float64 { return p.sum("task/*/schedstat", "") / 1e9 }

// Wakeups returns how often the live threads have blocked, and so how often they were woken.
func (p Processes) Wakeups() float64 { return p.sum("task/*/status", "voluntary_ctxt_switches:") }

// ResidentMemory returns the resident set size in bytes.
func (p Processes) ResidentMemory() float64 { return 1024 * p.sum("status", "VmRSS:") }

// PeakMemory returns the highest resident set size so far, in bytes.
func (p Processes) PeakMemory() float64 { return 1024 * p.sum("status", "VmHWM:") }

// PrivateMemory returns the bytes that are not shared with other processes.
func (p Processes) PrivateMemory() float64 {
	return 1024 * (p.sum("smaps_rollup", "Private_Clean:") + p.sum("smaps_rollup", "Private_Dirty:"))
}

// Children returns the processes that these have started.
func (p Processes) Children() (children Processes) {
	entries, _ := os.ReadDir("/proc") // not every kernel has task/*/children
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err == nil && slices.Contains(p, int(Processes{pid}.sum("status", "PPid:"))) {
			children = append(children, pid)
		}
	}
	return children
}

// sum adds up the numbers that follow prefix in the files that match pattern.
func (p Processes) sum(pattern, prefix string) (total float64) {
	for _, pid := range p {
		paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/%s", pid, pattern))
		for _, path := range paths {
			text, _ := os.ReadFile(path) // the thread may have exited
			for line := range strings.Lines(string(text)) {
				if rest, found := strings.CutPrefix(line, prefix); found {
					n, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64)
					total += n
				}
			}
		}
	}
	return total
}
