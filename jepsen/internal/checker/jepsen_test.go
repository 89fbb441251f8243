package checker

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit"
)

// Valid and invalid histories get the same verdict as from the models in Jepsen's suites.
func TestJepsenLocks(t *testing.T) {
	for _, rules := range jepsenModels {
		t.Run(rules.name, func(t *testing.T) {
			var right, wrong int
			seeds := kit.Size(400, 60)
			for seed := range uint64(seeds) {
				ops, text := jepsenRun(rand.New(rand.NewPCG(seed, 2)), rules)
				h, err := history.FromJepsen(strings.NewReader(strings.ReplaceAll(text, ":fence 0", "")), rules.lock)
				if err != nil {
					t.Fatalf("seed %d: %v in\n%s", seed, err, text)
				}
				if len(h) != len(ops) {
					t.Fatalf("seed %d: %d operations, want %d of\n%s", seed, len(h), len(ops), text)
				}
				want := verdict.Violated
				if rules.allows(ops) {
					want = verdict.Pass
					right++
				} else {
					wrong++
				}
				if got := Linearizable(h, searchLimit); got.Verdict != want {
					t.Fatalf("seed %d: %v, want %v: %v of\n%s", seed, got.Verdict, want, got.Findings, text)
				}
			}
			if right < seeds/10 || wrong < seeds/10 {
				t.Fatalf("%d right and %d wrong histories say little", right, wrong)
			}
			t.Logf("%d right, %d wrong", right, wrong)
		})
	}
}

// rightRegisters are the etcd logs that porcupine's authors list as linearizable.
var rightRegisters = []int{2, 5, 7, 18, 25, 31, 38, 45, 48, 49, 51, 53, 56, 67, 75, 76, 80, 87, 92, 98, 100, 101, 102}

// The Jepsen etcd logs in porcupine's test data have known verdicts. They describe a register
// instead of a lock, but pending, unknown and failed operations are handled the same way. The logs
// come from the module cache.
func TestJepsenRegisters(t *testing.T) {
	kit.Large(t)
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/anishathalye/porcupine").Output()
	require.NoError(t, err)
	logs, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "test_data", "jepsen", "*.log"))
	if err != nil || len(logs) < 102 {
		t.Fatalf("%d logs in %s: %v", len(logs), dir, err)
	}
	right := make(map[string]bool)
	for _, n := range rightRegisters {
		right[fmt.Sprintf("etcd_%03d.log", n)] = true
	}
	judged := 0
	for _, path := range logs {
		name := filepath.Base(path)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		h, asked, err := registerHistory(string(text))
		if err != nil {
			t.Fatalf("got %v, %v; want no error", name, err)
		}
		if len(h) == 0 {
			continue // the cluster did not start
		}
		judged++
		want := porcupine.Illegal
		if right[name] {
			want = porcupine.Ok
		}
		if got := porcupine.CheckOperationsTimeout(registerModel(asked), operations(h), searchLimit); got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	if judged < 102 {
		t.Errorf("%d logs judged, want 102", judged)
	}
}

// A search that times out does not pass.
func TestUndecided(t *testing.T) {
	var text strings.Builder
	// One release cannot free two permits, but only the search knows that.
	text.WriteString("{:client 0 :process 40 :type :invoke :f :release}\n")
	for i := range 40 { // each might have been granted, in any order
		fmt.Fprintf(&text, "{:client %d :process %d :type :invoke :f :acquire}\n", max(i-1, 0), i)
	}
	for i := range 40 {
		fmt.Fprintf(&text, "{:process %d :type :ok :f :acquire}\n", i)
	}
	h, err := history.FromJepsen(strings.NewReader(text.String()), history.Lock{Limit: 38})
	require.NoError(t, err)
	got := Linearizable(h, 100*time.Millisecond)
	if got.Verdict != verdict.Undecided || len(got.Findings) != 1 ||
		!strings.Contains(got.Findings[0].What, "found in 100ms") {
		t.Fatalf("got %v, %v; want Undecided, because of the time limit", got.Verdict, got.Findings)
	}
}
