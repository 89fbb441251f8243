package run

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
)

// Contradictory flags are errors: --permits and --limit always mean a semaphore.
func TestLockRequestCheck(t *testing.T) {
	var many []string
	for i := range api.SpecsMax + 1 {
		many = append(many, strconv.Itoa(i))
	}
	for _, test := range []struct {
		request        lockRequest
		permits, limit bool // whether the flags are set
		says           string
	}{
		{lockRequest{names: []string{"a"}, shared: true}, true, true, "one or the other"},
		{lockRequest{names: []string{"a"}}, true, false, "needs --limit"},
		{lockRequest{names: []string{"a"}, limit: 2}, false, true, "needs --permits"},
		{lockRequest{names: []string{"a"}, limit: 2}, true, true, "at least 1"},
		{lockRequest{names: []string{"a"}, permits: 3, limit: 2}, true, true, "could never be held"},
		{lockRequest{names: []string{"a"}, need: 2}, false, false, "only 1 names"},
		{lockRequest{names: many}, false, false, api.LimitSpecs.String()},
		{lockRequest{names: []string{"a", "b", "a"}}, false, false, "twice"},
		{lockRequest{names: []string{"a", ""}}, false, false, api.LimitName.String()},
	} {
		err := test.request.check(test.permits, test.limit)
		if err == nil || cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%+v: %v, not %q", test.request, err, test.says)
		}
	}
	atLimits := lockRequest{names: many[1:], need: api.SpecsMax, permits: 2, limit: 2}
	assert.NoError(t, atLimits.check(true, true))
}

// Some supervisors start programs with an empty environment.
func TestCommandWithoutPATH(t *testing.T) {
	t.Setenv("PATH", "") // restores PATH after the test
	require.NoError(t, os.Unsetenv("PATH"))
	if path, err := lookPath("sleep"); err != nil || !filepath.IsAbs(path) {
		t.Errorf("got %v, %v; want an absolute path", path, err)
	}
	if path, err := lookPath("no such command"); err == nil {
		t.Errorf("got %v; want an error", path)
	}
}

// If the system cannot execute a command that a shell could, the error says what to do.
func TestExecErrorHints(t *testing.T) {
	there := filepath.Join(t.TempDir(), "script")
	require.NoError(t, os.WriteFile(there, nil, 0o700))
	for _, c := range []struct {
		word, path string
		err        error
		code       int
		says       string
	}{
		{"echo hi", "", exec.ErrNotFound, cli.ExitNoCommand, "sh -c"},
		{"cd /srv && ./import", "", unix.ENOENT, cli.ExitNoCommand, "sh -c"},
		{"./export|./import", "", unix.ENOENT, cli.ExitNoCommand, "sh -c"},
		{"my script", there, unix.ENOENT, cli.ExitNoCommand, "first line"},
		{"script", there, unix.ENOEXEC, cli.ExitNoExecute, "#!/bin/sh"},
		{"script", there, unix.ENOENT, cli.ExitNoCommand, "first line"},
	} {
		f := runFlags{args: []string{c.word}, path: c.path}
		if err := f.notExecuted(c.err); cli.ExitCode(err) != c.code || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got %d %v; want code %d with %q", c.word, cli.ExitCode(err), err, c.code, c.says)
		}
	}
}

// A nested run removes the outer run's variables, because some programs use the first of two
// duplicates.
func TestNestedRunEnvironment(t *testing.T) {
	t.Setenv("LOCKD_NAME", "outer")
	t.Setenv("LOCKD_TOKEN", "1")
	t.Setenv("LOCKD_GRANTS", "[]")
	t.Setenv("LOCKD_WITHIN", "6:1:0")
	var own []string
	for _, v := range environment([]heldName{{Name: "inner", Token: 2, Mode: "exclusive"}}, "7:1:0", time.Time{}) {
		if key, _, _ := strings.Cut(v, "="); key == "LOCKD_NAME" || key == "LOCKD_TOKEN" || key == "LOCKD_GRANTS" ||
			key == "LOCKD_WITHIN" {
			own = append(own, v)
		}
	}
	if got := strings.Join(own, " "); got !=
		`LOCKD_NAME=inner LOCKD_TOKEN=2 LOCKD_GRANTS=[{"name":"inner","token":"2","mode":"exclusive"}] LOCKD_WITHIN=7:1:0` {
		t.Errorf("the command sees %s", got)
	}
}
