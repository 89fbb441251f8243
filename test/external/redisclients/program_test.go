//go:build external

package redisclients

import (
	"bytes"
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// programTimeout is far above any program's expected duration.
const programTimeout = 3 * time.Minute

// run runs the client's program to completion and returns its output. It can be called from any
// goroutine.
func (c client) run(t *testing.T, at address, arguments ...string) (lines []string, ok bool) {
	ctx, cancel := context.WithTimeout(t.Context(), programTimeout)
	defer cancel()
	all := append(append(append([]string{}, c.command[1:]...), at.host, at.port), arguments...)
	program := exec.CommandContext(ctx, c.command[0], all...)
	program.WaitDelay = time.Second
	var printed, errors bytes.Buffer
	program.Stdout, program.Stderr = &printed, &errors
	err := program.Run()
	if errors.Len() > 0 {
		t.Logf("%v said:\n%s", arguments, errors.String())
	}
	if err != nil {
		t.Errorf("%v: %v after\n%s", program.Args, err, printed.String())
		return nil, false
	}
	return strings.Split(strings.TrimRight(printed.String(), "\n"), "\n"), true
}

// last is like run, but returns only the last line.
func (c client) last(t *testing.T, at address, arguments ...string) (line string, ok bool) {
	lines, ok := c.run(t, at, arguments...)
	if !ok {
		return "", false
	}
	line = lines[len(lines)-1]
	t.Logf("%s: %s", arguments[0], line)
	return line, true
}
