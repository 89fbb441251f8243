//go:build linux

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const fakeGroups = `#!/bin/sh
case $1 in
'') printf '%s 1 busy a test\n' passes fails skips hangs edits reverts ;;
fails) exit 1 ;;
skips) exit 77 ;;
hangs) exec sleep 600 ;;
edits) echo edited >main.go ;;
reverts) git checkout -q main.go ;;
esac
`

// A repository has fakeGroups, and a product of one file.
type repository struct {
	tier
	t *testing.T
}

func newRepository(t *testing.T) repository {
	r := repository{tier{root: t.TempDir(), limit: time.Hour}, t}
	r.git("init")
	r.write(groupsScript, fakeGroups)
	r.write("main.go", "first")
	r.commit()
	return r
}

func (r repository) git(args ...string) {
	r.t.Helper()
	settings := []string{"-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"}
	_, err := r.output("git", append(settings, args...)...)
	require.NoError(r.t, err)
}

// write uses another process. A file that this one had open while it forked could not be executed.
func (r repository) write(file, text string) {
	r.t.Helper()
	_, err := r.output("sh", "-c", `mkdir -p "$(dirname "$1")" && printf %s "$2" >"$1" && chmod +x "$1"`, "sh", file, text)
	require.NoError(r.t, err)
}

func (r repository) commit() {
	r.git("add", "--all")
	r.git("commit", "--message=change")
}

// nightly runs the program, checks its exit code, and returns its output.
func (r repository) nightly(want int, args ...string) string {
	r.t.Helper()
	var out strings.Builder
	r.out = &out
	code, err := r.execute(r.t.Context(), args)
	require.NoError(r.t, err)
	if code != want {
		r.t.Fatalf("%v: got the exit code %d, want %d:\n%s", args, code, want, &out)
	}
	return out.String()
}

func (r repository) wantRow(code int, name, pattern string) {
	r.t.Helper()
	if out := r.nightly(code, "--status", name); !regexp.MustCompile(`(?m)^` + name + ` +` + pattern).MatchString(out) {
		r.t.Errorf("want a row of %s that matches %q, got:\n%s", name, pattern, out)
	}
}

func TestOnlyAPassIsAccepted(t *testing.T) {
	r := newRepository(t)
	r.wantRow(exitFailed, "passes", "not run")
	r.nightly(exitFailed, "fails", "passes")
	r.nightly(exitSkipped, "skips")
	r.wantRow(0, "passes", "pass .* nothing$")
	r.wantRow(exitFailed, "fails", "fail ")
	r.wantRow(exitFailed, "skips", "skip ")
}

func TestTimeLimit(t *testing.T) {
	r := newRepository(t)
	r.limit = time.Millisecond
	r.nightly(exitFailed, "hangs")
	r.wantRow(exitFailed, "hangs", "fail ")
	r.nightly(0, "--long", "passes")
	r.wantRow(0, "passes", `pass .*\(long\)`)
}

func TestOnlyTheProductCounts(t *testing.T) {
	r := newRepository(t)
	r.nightly(0, "passes")
	for _, file := range []string{"README.md", "fsm/lock_test.go", "fsm/testdata/a.txt", "clients/python/tests/a.py"} {
		r.write(file, "new")
	}
	r.commit()
	r.wantRow(0, "passes", "pass .* nothing$")

	r.write("fsm/lock.go", "untracked")
	r.wantRow(exitFailed, "passes", "pass .* fsm/lock.go$")
	r.git("mv", "main.go", "main_test.go")
	r.commit()
	var all []status
	require.NoError(t, json.Unmarshal([]byte(r.nightly(exitFailed, "--status", "--json", "passes")), &all))
	if want := []string{"fsm/lock.go", "main.go"}; all[0].Accepted || !slices.Equal(all[0].Changed, want) {
		t.Errorf("got %+v, want it not accepted because of %v", all[0], want)
	}
}

func TestDirtyTreeIsNotRecorded(t *testing.T) {
	r := newRepository(t)
	for _, name := range []string{"edits", "reverts"} { // dirty at the end, and then at the start
		if out := r.nightly(0, name); !strings.Contains(out, "NOT RECORDED") {
			t.Errorf("%s: want a warning, got %q", name, out)
		}
		r.wantRow(exitFailed, name, "not run")
	}
}

func TestCloneWithoutTheCommit(t *testing.T) {
	r := newRepository(t)
	r.nightly(0, "passes")
	r.commit()
	clone := repository{tier{root: t.TempDir()}, t}
	r.git("clone", "--depth=1", "file://"+r.root, clone.root)
	clone.wantRow(0, "passes", "pass .* nothing$")
	clone.write("main.go", "second")
	clone.commit()
	clone.wantRow(exitFailed, "passes", "pass .* fetch that commit")
}

// A function that the table omits would never run.
func TestTableListsEveryGroup(t *testing.T) {
	real := tier{root: "../.."}
	all, err := real.groups()
	require.NoError(t, err)
	script, err := os.ReadFile(filepath.Join(real.root, groupsScript))
	require.NoError(t, err)
	var listed, defined []string
	for _, g := range all {
		listed = append(listed, g.Name)
	}
	for _, match := range regexp.MustCompile(`(?m)^group_(\w+)\(\)`).FindAllSubmatch(script, -1) {
		defined = append(defined, string(match[1]))
	}
	if !slices.Equal(listed, defined) {
		t.Errorf("the table lists %v, want the functions in their order: %v", listed, defined)
	}
}
