package fleetbed

import (
	"os"
	"os/exec"
	"strconv"

	"github.com/stretchr/testify/require"
)

// This process forwards every packet, and is the name server. With the same share of the CPU as
// each of 50 busy replicas, it would be a network that delays packets by seconds.

// networkLead is how much lower this process's nice value is than the replicas'.
const networkLead = 15

// favorNetwork raises this process's priority until the test ends. New threads inherit it.
func (f *Fleet) favorNetwork() {
	f.renice(-networkLead)
	f.t.Cleanup(func() { f.renice(0) })
}

func (f *Fleet) renice(value int) {
	threads, err := os.ReadDir("/proc/self/task")
	require.NoError(f.t, err)
	args := []string{strconv.Itoa(value), "-p"}
	for _, thread := range threads {
		args = append(args, thread.Name())
	}
	_ = exec.Command("renice", args...).Run() // fails for a thread that has just exited
}

// command returns a command that runs a replica at the normal priority.
func command(args ...string) *exec.Cmd {
	return exec.Command("nice", append([]string{"-n", strconv.Itoa(networkLead)}, args...)...)
}
