package script

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// niceness is added to the node's own, so that the node gets most of a busy host: with 16 clients,
// two infinite loops take 30% of the CPU time instead of 46%.
const niceness = 5

// timerSlack is how late a worker's timers may fire. After each wakeup, Go's monitor thread
// otherwise polls every 20 us, which takes a tenth of the worker's CPU time.
const timerSlack = 2 * time.Millisecond

// ownPath returns a path to the running executable that works even if an upgrade has replaced the
// file.
func ownPath() (string, error) { return "/proc/self/exe", nil }

// attributes shields a worker from the node's terminal signals and kills it when the node exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// launch starts a command and sends the result of Wait to exited. Pdeathsig fires when the starting
// thread exits, so that thread waits for the worker. It also sets the priority that the worker
// inherits.
func launch(command *exec.Cmd, exited chan<- error) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread()                           // never unlocked, so the thread exits with this goroutine
		own, _ := unix.Getpriority(unix.PRIO_PROCESS, 0) // 20 minus the niceness
		nice := min(20-own+niceness, 19)
		_ = unix.Setpriority(unix.PRIO_PROCESS, 0, nice)
		_ = unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_BATCH, Nice: int32(nice)}, 0)
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0)
		err := command.Start()
		started <- err
		if err == nil {
			exited <- command.Wait()
		}
	}()
	return <-started
}

// usageOf returns a process's usage, or zero if it has exited.
func usageOf(pid int) (u Usage) {
	var cpu unix.Timespec
	const clockOfProcess = 2 // CPUCLOCK_SCHED
	if unix.ClockGettime(int32(^pid<<3|clockOfProcess), &cpu) == nil {
		u.CPU = time.Duration(cpu.Nano())
	}
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if fields := bytes.Fields(text); len(fields) > 1 {
		pages, _ := strconv.ParseInt(string(fields[1]), 10, 64)
		u.Memory = pages * int64(os.Getpagesize())
	}
	return u
}
