package bench

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/prometheus/procfs"
)

// Processes are process IDs. Their totals are read from Linux's /proc, and ignore
// errors, because a process or a thread can exit at any time, and then counts as zero.
type Processes []int

// CPUTime returns the CPU time of the live threads, in seconds.
func (p Processes) CPUTime() (seconds float64) {
	for _, thread := range p.threads() {
		stat, _ := thread.Schedstat()
		seconds += float64(stat.RunningNanoseconds) / 1e9
	}
	return seconds
}

// Wakeups returns how often the live threads have blocked, and so how often they were woken.
func (p Processes) Wakeups() (n float64) {
	for _, thread := range p.threads() {
		status, _ := thread.NewStatus()
		n += float64(status.VoluntaryCtxtSwitches)
	}
	return n
}

// ResidentMemory returns the resident set size in bytes.
func (p Processes) ResidentMemory() (bytes float64) {
	for _, process := range p.live() {
		status, _ := process.NewStatus()
		bytes += float64(status.VmRSS)
	}
	return bytes
}

// PeakMemory returns the highest resident set size so far, in bytes.
func (p Processes) PeakMemory() (bytes float64) {
	for _, process := range p.live() {
		status, _ := process.NewStatus()
		bytes += float64(status.VmHWM)
	}
	return bytes
}

// ResetPeakMemory makes PeakMemory start again from the current resident set size.
func (p Processes) ResetPeakMemory() (err error) {
	const resetPeak = "5" // see proc_pid_clear_refs(5)
	for _, pid := range p {
		err = errors.Join(err, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte(resetPeak), 0))
	}
	return err
}

// Children returns the processes that these have started.
func (p Processes) Children() (children Processes) {
	all, _ := procfs.AllProcs()
	for _, process := range all {
		if stat, err := process.Stat(); err == nil && slices.Contains(p, stat.PPID) {
			children = append(children, process.PID)
		}
	}
	return children
}

func (p Processes) live() (all procfs.Procs) {
	for _, pid := range p {
		if process, err := procfs.NewProc(pid); err == nil {
			all = append(all, process)
		}
	}
	return all
}

func (p Processes) threads() (all procfs.Procs) {
	for _, pid := range p {
		threads, _ := procfs.AllThreads(pid)
		all = append(all, threads...)
	}
	return all
}
