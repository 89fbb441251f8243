//go:build root

package blackbox_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// Trials detect the classic bugs of a lock, and accept the example that they are planted in.
func TestPlantedAdapterBugs(t *testing.T) {
	t.Parallel()
	example, err := os.ReadFile("../../adapters/examples/sqlite.py")
	require.NoError(t, err)
	for _, c := range []struct {
		name, fault string
		edits       []string // pairs of old and new text
		reasons     string   // any of them; empty if the lock must not be broken
	}{
		{"no bug", "client-pause", nil, ""},
		{"release does not compare the owner", "client-pause",
			[]string{"expires = 0 WHERE owner = ?", "expires = 0 WHERE ? IS NOT NULL"},
			"two holders, lock lost without a cause"},
		{"renewal result is ignored", "client-pause",
			[]string{`            return {"ok": False}`, "            pass"}, "two holders"},
		{"token is drawn before the lock is held", "none", []string{
			", token = token + 1", "",
			"    end = ", `    token = sql("UPDATE lease SET token = token + 1 RETURNING token")[0]` + "\n    end = ",
			"str(row[0])", "str(token)"}, "token out of order"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			text, file := string(example), filepath.Join(t.TempDir(), "adapter.py")
			for i := 0; i < len(c.edits); i += 2 {
				require.Equal(t, 1, strings.Count(text, c.edits[i]), "the example must contain once: "+c.edits[i])
				text = strings.Replace(text, c.edits[i], c.edits[i+1], 1)
			}
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			// Whether a run exposes a bug depends on timing.
			var r blackbox.Result
			for seed := range uint64(5) {
				r = runTrial(t, file, c.fault, seed)
				if r.Verdict == blackbox.Broken || c.reasons == "" {
					break
				}
			}
			if (r.Verdict == blackbox.Broken) != (c.reasons != "") || c.reasons != "" && !strings.Contains(c.reasons, r.Reason) {
				t.Fatalf("got %s: %s\n%s", r.Verdict, r.Reason, strings.Join(r.Timeline, "\n"))
			}
			if c.reasons == "" && (r.Lost == 0 || !r.Fenced) {
				t.Errorf("pauses must lose updates, unless the counter checks tokens: %+v", r)
			}
			t.Logf("seed %d: %s: %s", r.Seed, r.Verdict, r.Reason)
		})
	}
}

func runTrial(t *testing.T, adapter, fault string, seed uint64) blackbox.Result {
	t.Helper()
	run := blackbox.Trial{
		Program: clientdriver.Options{Command: []string{"python3", adapter}}, TTL: 2 * time.Second, Seed: seed,
	}
	for _, f := range blackbox.Faults() {
		if f.Name == fault {
			run.Fault = f
		}
	}
	result, err := run.Run(context.Background())
	require.NoError(t, err)
	return result
}
