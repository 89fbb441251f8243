//go:build linux

package fleetbed

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// This process forwards every packet, and is the name server. With the same share of the CPU as
// each of 50 busy replicas, it would be a network that delays packets by seconds.

// networkLead is how much lower this process's nice value is than the replicas'.
const networkLead = 15

// renice sets this process's nice value, if it is allowed to. New threads inherit it.
func renice(value int) {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		if id, err := strconv.Atoi(thread.Name()); err == nil {
			_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, value) // fails if it has just exited
		}
	}
}

// command returns a command that runs a replica at the normal priority, and that Ctrl-C does not
// reach.
func command(args ...string) *exec.Cmd {
	cmd := exec.Command("nice", append([]string{"-n", strconv.Itoa(networkLead)}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}
