//go:build root

package system

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

const shells = 8

func runsPerShell() int { return kit.Size(15, 5) }
func runsTotal() int    { return shells * runsPerShell() }

// workloads run shells that use `lockd run`, and check what they leave behind.
var workloads = []struct {
	name string
	run  func(t *testing.T, try trial)
}{
	{"exclusive", exclusive},
	{"readers among writers", readersAmongWriters},
	{"semaphore", semaphoreOfThree},
	{"several names", severalNames},
}

// A job is one run of a shell: the flags and names for `lockd run`, and its command. The shared
// directory is in $D.
type job struct{ locks, command string }

// runShells runs every shell's jobs under injected faults. Each run appends a line to $D/runs, to
// show progress. No run may fail.
func runShells(t *testing.T, try trial, dir string, jobs func(shell, round int) job) {
	t.Helper()
	writeFile(t, filepath.Join(dir, "runs"), "")
	started := time.Now()
	var all []*process
	for s := range shells {
		var script strings.Builder
		for r := range runsPerShell() {
			j := jobs(s, r)
			j.command += kit.Size("", "; sleep 0.1") // so that a few runs still span the faults
			fmt.Fprintf(&script, "\"$0\" run $REACH %s -- sh -c '%s; echo %d >> $D/runs' || exit\n", j.locks, j.command, s)
		}
		cmd := exec.Command("sh", "-c", script.String(), binary)
		cmd.Env = append(os.Environ(), "D="+dir, "REACH="+strings.Join(try.clientFlags, " "))
		all = append(all, start(t, cmd))
	}
	try.faults(func() int { return strings.Count(readFile(t, filepath.Join(dir, "runs")), "\n") })
	for _, p := range all {
		p.assertExit(t, 0)
	}
	if n := strings.Count(readFile(t, filepath.Join(dir, "runs")), "\n"); n != runsTotal() {
		t.Errorf("%d runs, not %d", n, runsTotal())
	}
	t.Logf("%d runs in %v", runsTotal(), time.Since(started).Round(time.Millisecond))
}

// increment returns a command that increments the number in each of the files. It also appends the
// number that it read to FILE.log, which needs no lock.
func increment(files ...string) string {
	return fmt.Sprintf("for f in %s; do n=$(cat $D/$f); echo $((n+1)) > $D/$f; echo $n >> $D/$f.log; done",
		strings.Join(files, " "))
}

// wantIncrements checks a counter. It tells a lost update from a run that never happened.
func wantIncrements(t *testing.T, file string, want int) {
	t.Helper()
	read := strings.Fields(readFile(t, file+".log"))
	for i, n := range read {
		if n != fmt.Sprint(i) {
			t.Fatalf("LOST UPDATE: the increments of %s read %v", filepath.Base(file), read)
		}
	}
	wantNumber(t, file, len(read))
	if len(read) != want {
		t.Errorf("%d increments of %s ran, not %d; none of those was lost", len(read), filepath.Base(file), want)
	}
}

// meet returns a command that records the number of concurrent holders. The first n wait for each
// other, which guarantees an overlap.
func meet(n int) string {
	return fmt.Sprintf("touch $D/inside/$$; echo >> $D/came; until [ $(wc -l < $D/came) -ge %d ]; do sleep 0.02; done; "+
		"ls $D/inside | wc -l >> $D/together; sleep 0.05; rm $D/inside/$$", n)
}

func wantNumber(t *testing.T, file string, want int) {
	t.Helper()
	if n := number(t, readFile(t, file)); n != uint64(want) {
		t.Errorf("%s says %d, not %d", filepath.Base(file), n, want)
	}
}

// Eight shells each increment a number repeatedly. No increment is lost.
func exclusive(t *testing.T, try trial) {
	dir := t.TempDir()
	file := filepath.Join(dir, "n")
	writeFile(t, file, "0\n")
	runShells(t, try, dir, func(int, int) job { return job{"counter", increment("n")} })
	wantIncrements(t, file, runsTotal())
}

// About half of the runs increment two counters in sequence, and the rest compare them under a
// shared lock. The counters are always equal, no increment is lost, and readers overlap. Each shell
// starts with a read, because the first reader waits for a second one and no writer must queue
// between them.
func readersAmongWriters(t *testing.T, try trial) {
	dir := t.TempDir()
	for _, f := range []string{"n", "m"} {
		writeFile(t, filepath.Join(dir, f), "0\n")
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "inside"), 0o700))
	writes := 0
	runShells(t, try, dir, func(_, round int) job {
		if round > 0 && rand.IntN(2) == 0 {
			writes++
			return job{"counter", increment("n", "m")}
		}
		return job{"--shared counter", meet(2) + "; test $(cat $D/n) = $(cat $D/m) || exit 1"}
	})
	wantIncrements(t, filepath.Join(dir, "n"), writes)
	wantIncrements(t, filepath.Join(dir, "m"), writes)
	most, often := 0, 0
	for line := range strings.Lines(readFile(t, filepath.Join(dir, "together"))) {
		if n := int(number(t, line)); n > 1 {
			most, often = max(most, n), often+1
		}
	}
	t.Logf("readers met other readers %d times of %d, at most %d together", often, runsTotal()-writes, most)
	if often == 0 {
		t.Error("no reader ever met another: the lock was not shared")
	}
}

// The number of concurrent holders reaches three and never exceeds it.
func semaphoreOfThree(t *testing.T, try trial) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "inside"), 0o700))
	runShells(t, try, dir, func(int, int) job {
		return job{"--permits 1 --limit 3 rooms", meet(3)}
	})
	var met [shells + 1]int
	for line := range strings.Lines(readFile(t, filepath.Join(dir, "together"))) {
		met[number(t, line)]++
	}
	t.Logf("inside together, how often: 1: %d, 2: %d, 3: %d", met[1], met[2], met[3])
	for n := 4; n <= shells; n++ {
		if met[n] > 0 {
			t.Errorf("%d were inside together %d times", n, met[n])
		}
	}
	if met[3] == 0 {
		t.Error("three were never inside: the semaphore has fewer permits")
	}
}

// The shells lock overlapping pairs and triples of five names. Each name's counter is exact.
func severalNames(t *testing.T, try trial) {
	sets := [][]string{
		{"a", "b"}, {"c", "b"}, {"c", "d"}, {"e", "d"}, {"e", "a"}, {"a", "c"}, {"d", "b"},
		{"a", "b", "c"}, {"e", "d", "c"}, {"d", "e", "b"},
	}
	dir := t.TempDir()
	want := map[string]int{}
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		writeFile(t, filepath.Join(dir, name), "0\n")
	}
	of := func(shell, round int) []string { return sets[(7*shell+round)%len(sets)] }
	for s := range shells {
		for r := range runsPerShell() {
			for _, name := range of(s, r) {
				want[name]++
			}
		}
	}
	runShells(t, try, dir, func(shell, round int) job {
		set := of(shell, round)
		return job{strings.Join(set, " "), increment(set...)}
	})
	for name, n := range want {
		wantIncrements(t, filepath.Join(dir, name), n)
	}
}
