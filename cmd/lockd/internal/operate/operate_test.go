package operate

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// ls and show count unlisted holders and waiters, and show prints the modes.
func TestShowCountsUnlisted(t *testing.T) {
	lock := api.LockView{
		Name: "a", Kind: api.KindSemaphore, Limit: 3000, PermitsHeld: 1500, Holds: 1500, Waits: 2500,
		Holders: []api.HolderView{{Label: "h", Mode: api.Counted, Permits: 1, Token: 7}},
		Waiters: []api.WaiterView{{Label: "w", Mode: api.Counted, Permits: 2, Position: 1}},
	}
	var shown, listed bytes.Buffer
	require.NoError(t, show(&shown, lock))
	printLock(&listed, lock, true)
	for _, want := range []string{
		" 1 of 3000 ", " 2 of 3000 ", "held by   1499 more (1 of 1500 shown)", "wait      2499 more",
		"1500 of 3000 permits in use, 1500 free",
	} {
		if !strings.Contains(shown.String(), want) {
			t.Errorf("show has no %q:\n%s", want, &shown)
		}
	}
	for _, want := range []string{"h and 1499 more", "\t2500\n"} {
		if !strings.Contains(listed.String(), want) {
			t.Errorf("ls has no %q: %s", want, &listed)
		}
	}
	for mode, want := range map[api.Mode]string{api.Exclusive: " exclusive ", api.Shared: " shared "} {
		shown.Reset()
		require.NoError(t, show(&shown, api.LockView{Name: "a", Holds: 1, Holders: []api.HolderView{{Mode: mode}}}))
		if !strings.Contains(shown.String(), want) {
			t.Errorf("show has no %q:\n%s", want, &shown)
		}
	}
}

// show hides client-generated owners. status on a node that is not yet a member says what it is
// waiting for.
func TestShowOwnersAndWaiting(t *testing.T) {
	var out bytes.Buffer
	lock := api.LockView{
		Name: "a", Holds: 2, Holders: []api.HolderView{{Owner: "~1.7", Mode: api.Shared}, {Owner: "cron", Mode: api.Shared}},
	}
	if err := show(&out, lock); err != nil || strings.Contains(out.String(), "~") ||
		!strings.Contains(out.String(), " cron ") {
		t.Errorf("got %v\n%s\nwant the chosen owner, and no generated one", err, &out)
	}
	out.Reset()
	lock.Holders = []api.HolderView{{Mode: api.Exclusive, Expires: api.KeyTTLMax}} // a Redis client
	if err := show(&out, lock); err != nil || !strings.Contains(out.String(), " -\n") {
		t.Errorf("got %v\n%s\nwant a dash for no value", err, &out)
	}
	out.Reset()
	bad := "\x1b]0;x\a" // a node's output is untrusted
	if err := printStatus(&out, admin.Status{
		ClusterID: bad, Leader: bad, Node: bad, Waiting: bad, Nodes: []admin.NodeStatus{{ID: bad, Address: bad}},
	}); err != nil || strings.ContainsAny(out.String(), bad[:1]+"\a") {
		t.Errorf("got %v\n%q\nwant no control characters", err, &out)
	}
	if err := printStatus(&out, admin.Status{Node: "n1", Waiting: "found 1 of 3"}); err != nil ||
		!strings.Contains(out.String(), "n1: found 1 of 3\n") {
		t.Errorf("got %v\n%s\nwant what n1 waits for", err, &out)
	}
}

// restore warns when the floor is so high that tokens collide in programs that read them as
// floating-point numbers.
func TestRestoreWarnsOfHighTokens(t *testing.T) {
	for floor, warns := range map[api.Token]bool{1<<53 - 1: false, 1 << 53: true} {
		var out strings.Builder
		require.NoError(t, (&restoreReport{Floor: floor}).print(&out))
		first := uint64(floor)
		if exact := uint64(float64(first+1)) == first+1; exact == warns || strings.Contains(out.String(), "2^53") != warns {
			t.Errorf("floor %d: %s", floor, out.String())
		}
	}
}

// Invalid UTF-8 is a usage error, not a cluster failure that a script would retry.
func TestHoldNeedsUTF8(t *testing.T) {
	for _, flag := range []string{"--why", "--who"} {
		command := newHold()
		command.SetArgs([]string{"x", "--endpoints", "127.0.0.1:1", flag, "f\xfcr"})
		if err := command.Execute(); cli.ExitCode(err) != cli.ExitUsage {
			t.Errorf("%s: got %v; want a usage error", flag, err)
		}
	}
}

func TestShowMarksSkippedWaiters(t *testing.T) {
	var shown bytes.Buffer
	require.NoError(t, show(&shown, api.LockView{Name: "a", Waits: 3, Waiters: []api.WaiterView{
		{Position: 1, Disconnected: true, Skipped: true}, {Position: 2, Skipped: true}, {Position: 3},
	}}))
	for _, want := range []string{"1. disconnected", "2. yields (lower limit)", "3. waits"} {
		if !strings.Contains(shown.String(), want) {
			t.Errorf("show has no %q:\n%s", want, &shown)
		}
	}
}
