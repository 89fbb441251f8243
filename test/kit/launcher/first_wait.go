package launcher

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// firstWaitHelp matches the help of a build whose fixed members wait before they form a cluster.
// Version 0.2.0 does not, and refuses the flag without --voters.
var firstWaitHelp = regexp.MustCompile(`--bootstrap-wait duration +a new cluster`)

// hasFirstWait has a bool for each program.
var hasFirstWait sync.Map //nolint:gochecknoglobals // a program's help never changes

// withoutFirstWait returns the flags with which new fixed members form their cluster immediately,
// unless their arguments choose a wait.
func withoutFirstWait(program string, args []string) []string {
	has := func(flag string) bool {
		return slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, flag) })
	}
	if !has("--bootstrap-expect") || has("--voters") || has("--bootstrap-wait") {
		return nil
	}
	waits, isKnown := hasFirstWait.Load(program)
	if !isKnown {
		help, _ := exec.Command(program, "serve", "--help").Output() // Start reports a program that does not run
		waits = firstWaitHelp.Match(help)
		hasFirstWait.Store(program, waits)
	}
	if !waits.(bool) {
		return nil
	}
	return []string{"--bootstrap-wait", "1ms"}
}
