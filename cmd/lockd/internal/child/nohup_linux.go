package child

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// isUnderNohup reports whether an orphan is meant to outlive the command, although it is no daemon.
func isUnderNohup(r processInfo, all map[int]processInfo) bool {
	// If the runner ignores SIGHUP, all processes have inherited that, and none has chosen it.
	if r.ignored.has(unix.SIGHUP) && !all[os.Getpid()].ignored.has(unix.SIGHUP) {
		return true
	}
	if r.isFork { // for "cd app && nohup server &", bash leaves a subshell that only waits
		var children []processInfo
		for _, child := range all {
			if child.parent == r.pid {
				children = append(children, child)
			}
		}
		if len(children) == 1 && hasNohupTrace(children[0].pid) {
			return true
		}
	}
	return hasNohupTrace(r.pid) // Node.js, and a server that reloads on SIGHUP, stop ignoring it
}

func hasNohupTrace(pid int) bool {
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	return slices.ContainsFunc(strings.Split(string(environment), "\x00"), isNohupTrace)
}
