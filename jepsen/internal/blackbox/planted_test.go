//go:build root

package blackbox_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// Edits of the example in Python: pairs of old and new text. Restarts are named from "client4" on.
var (
	releaseAnyOwner = []string{"expires = 0 WHERE owner = ?", "expires = 0 WHERE ? IS NOT NULL"}
	ignoreRenewal   = []string{`            return {"ok": False}`, "            pass"}
	drawTokenEarly  = []string{
		", token = token + 1", "",
		"    end = ", `    token = sql("UPDATE lease SET token = token + 1 RETURNING token")[0]` + "\n    end = ",
		"str(row[0])", "str(token)",
	}
	neverExpire = []string{"WHERE expires < ?", "WHERE owner IS NULL AND ?"}
	exitOnLoss  = []string{`            return {"ok": False}`, `            sys.exit("lost")`}
	// The child renews the lease for as long as it lives, so it must die with its parent.
	renewInChild = []string{"    ttl, me = ", `    subprocess.Popen([sys.executable, "-c", """if True:
        import os, sqlite3, sys, time
        db = sqlite3.connect(os.environ["DATA"] + "/locks.db", isolation_level=None, timeout=60)
        db.execute("CREATE TABLE IF NOT EXISTS lease (id INTEGER PRIMARY KEY, owner, expires, token)")
        while not time.sleep(0.5):
            db.execute("UPDATE lease SET expires = ? WHERE owner = ?", (time.time() + 2, sys.argv[1]))
    """, name])
    ttl, me = `, "import json, os, sqlite3, sys, time\n\n", "import json, os, sqlite3, subprocess, sys, time\n"}
	exitWithoutCause = []string{"def check(**_):\n    global renewed\n", `def check(**_):
    global renewed
    if int(me[6:]) <= 3 and time.monotonic() > renewed + ttl / 8:
        sys.exit()
`}
	exitInLongJob = []string{
		"def acquire(wait_ms=0, **_):\n    global renewed\n", "def acquire(wait_ms=0, **_):\n    global renewed, began\n",
		"    end = time.monotonic()", "    end = (began := time.monotonic())",
		"        renewed = now\n", "        renewed = now\n    now < began + 2 * ttl or sys.exit()\n",
	}
	exitIfRestarted = []string{"    ttl, me = ", `    int(name[6:]) <= 3 or sys.exit()` + "\n    ttl, me = "}
)

// Trials detect the classic bugs of a lock, and accept the example that they are planted in.
func TestPlantedAdapterBugs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, fault string
		edits       []string
		want        verdict.Verdict
		reason      string // a regular expression
	}{
		{"no bug", "client-pause", nil, verdict.Pass, blackbox.LateWrite},
		{"release does not compare the owner", "client-pause", releaseAnyOwner,
			verdict.Violated, "two holders|lock lost without a cause"},
		{"renewal result is ignored", "client-pause", ignoreRenewal, verdict.Violated, "two holders"},
		{"token is drawn before the lock is held", "none", drawTokenEarly, verdict.Violated, "token out of order"},
		{"no bug, and a child", "client-kill", renewInChild, verdict.Pass, ""},
		{"no bug, and a child that outlives an exit", "none", slices.Concat(renewInChild, exitInLongJob), verdict.Pass, ""},
		{"lock never expires", "client-kill", neverExpire, verdict.Stalled, "no holder"},
		{"no bug, and an exit on loss", "client-pause", exitOnLoss, verdict.Pass, blackbox.LateWrite},
		{"holder exits without a cause", "none", exitWithoutCause, verdict.Undecided, "exited without a cause"},
		{"client cannot restart", "client-kill", exitIfRestarted, verdict.Undecided, "did not get back to work"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			trial := plant(t, c.fault, c.edits)
			var r blackbox.Result
			for trial.Seed = range uint64(5) {
				var err error
				r, err = trial.Run(t.Context())
				require.NoError(t, err)
				// Whether a run exposes a violation depends on timing.
				if r.Verdict == c.want || c.want != verdict.Violated {
					break
				}
			}
			require.Equal(t, c.want, r.Verdict, "%s\n%s", r.Reason, strings.Join(r.Timeline, "\n"))
			require.Regexp(t, c.reason, r.Reason)
			if r.Reason == blackbox.LateWrite {
				require.True(t, r.Fenced, "a counter that checks tokens must lose nothing")
			}
		})
	}
}

// A client that never gets to work ends the trial with an error, even if the others do.
func TestAdapterThatDoesNotWork(t *testing.T) {
	t.Parallel()
	for statement, want := range map[string]string{
		`sys.exit("no module")`:                         `exited 5 times before it got to work(?s:.*)no module`,
		`int(name[6:]) % 3 == 2 and sys.exit()`:         `client 2 exited 5 times`,
		`name == "client1" and print("hi", flush=True)`: `"hi", which is not a response`,
	} {
		t.Run(statement, func(t *testing.T) {
			t.Parallel()
			_, err := plant(t, "none", []string{"    ttl, me = ", "    " + statement + "\n    ttl, me = "}).Run(t.Context())
			require.Error(t, err)
			require.Regexp(t, want, err.Error())
		})
	}
}

// The example keeps its lock in a file, so it works whether or not the service's server does.
func TestFaultOfDeadServersIsNoPass(t *testing.T) {
	t.Parallel()
	for start, want := range map[string]verdict.Verdict{"exec sleep 3600": verdict.Pass, "exit 1": verdict.Undecided} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			trial := plant(t, "all-kill", nil)
			trial.Program.Env = []string{"DATA=" + t.TempDir()}
			trial.Service = clientdriver.Service{Servers: 1, Start: start}
			trial.Brief = true
			r, err := trial.Run(t.Context())
			require.NoError(t, err)
			require.Equal(t, want, r.Verdict, r.Reason)
		})
	}
}

// plant returns a trial of the example in Python, after some edits.
func plant(t *testing.T, fault string, edits []string) blackbox.Trial {
	t.Helper()
	example, err := os.ReadFile("../../adapters/examples/sqlite.py")
	require.NoError(t, err)
	text, file := string(example), filepath.Join(t.TempDir(), "adapter.py")
	for edit := range slices.Chunk(edits, 2) {
		require.Equal(t, 1, strings.Count(text, edit[0]), "the example must contain once: "+edit[0])
		text = strings.Replace(text, edit[0], edit[1], 1)
	}
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	faults := blackbox.Faults()
	return blackbox.Trial{
		Program: clientdriver.Options{Command: []string{"python3", file}}, TTL: 2 * time.Second,
		Fault: faults[slices.IndexFunc(faults, func(f blackbox.Fault) bool { return f.Name == fault })],
	}
}
