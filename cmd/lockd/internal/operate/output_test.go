package operate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// wantPrinted checks that out has no terminal escape and, apart from spacing, has all parts.
func wantPrinted(t *testing.T, out *strings.Builder, err error, parts ...string) {
	t.Helper()
	require.NoError(t, err)
	got := strings.ReplaceAll(strings.Join(strings.Fields(out.String()), " "), "\ufffd", "?")
	for _, part := range parts {
		if !strings.Contains(got, part) || strings.Contains(got, "\x1b") {
			t.Errorf("%q, want %q and no escape", got, part)
		}
	}
	out.Reset()
}

func TestLockOutput(t *testing.T) {
	const s = api.Duration(time.Second)
	out := new(strings.Builder)
	lock := api.LockView{
		Name: "a\x1b/", Kind: api.KindLock, Holds: 2, Waits: 1, Stored: api.Stored{Value: "abc", Token: 6, Age: 4 * s},
		Holders: []api.HolderView{{
			Session: 3, Label: "h\x1b", Owner: "o\x1b", Mode: api.Exclusive, Token: 7,
			Held: s, Expires: 2 * s, Recalled: true,
		}},
		Waiters: []api.WaiterView{
			{Session: 4, Label: "w\x1b", Owner: "p\x1b", Mode: api.Shared, Position: 1, Waiting: 3 * s},
		},
	}
	wantPrinted(t, out, show(out, lock), "h? (wanted) o? 3 exclusive 7 1s 2s", "1. waits w? p? 4 shared 3s",
		"3 bytes, stored 4s ago with token 6")
	wantPrinted(t, out, show(out, api.LockView{Name: "a", Stored: lock.Stored}), "is free has a value")
	wantPrinted(t, out, showWhy(out, &lock), "a?/ is held by h?")
	wantPrinted(t, out, printHeld(out, &lock, "lockd free"), "a?/ is held by h?")
	printLock(out, lock, true)
	out.WriteString(describeAsked(new(jsondoc.NewAsked(lock)), time.Now()))
	wantPrinted(t, out, nil, "a?/ h? (wanted) and 1 more 7 1s 1", "already asked: h?", "1 more, which")
}

func TestClusterOutput(t *testing.T) {
	out := new(strings.Builder)
	s := admin.Status{ClusterID: "c", Leader: "a", Node: "b", Term: 3, AppliedIndex: 4, Level: 2}
	s.Nodes = []admin.NodeStatus{
		{ID: "a", Address: "a:1", Voter: true, Alive: true}, {ID: "b", Voter: true}, {ID: "c", Alive: true},
	}
	wantPrinted(t, out, printStatus(out, s), "cluster c leader a term 3 applied 4 (on b) feature level 2",
		"a a:1 leader yes b voter no c non-voter yes")
	wantPrinted(t, out, membersJSON(out, s), `"leader":true} {"id":"b"`, `"leader":false} {"id":"c"`)
	u := admin.Upgrade{Level: 1, Latest: 2, Nodes: []admin.NodeLevel{{ID: "a", Latest: 2}, {ID: "b"}}}
	wantPrinted(t, out, printUpgrade(out, u), "a 2 b no response", "level 1; level 2 is available once")
	u.Nodes[1].Latest = 2
	wantPrinted(t, out, printUpgrade(out, u), "run lockd upgrade finalize")
}

func TestListingsOfService(t *testing.T) {
	b, out := mem.New(), new(strings.Builder)
	term := serveBackend(t, b)
	grant := term.acquire(term.client.Mutex("x"))
	require.NoError(t, grant.Store(t.Context(), "v"))
	term.run("hold a/ --who anna --why freeze --json", 0, `"name": "a/"`)
	wantPrinted(t, out, list(t.Context(), b, backend.Query{Limit: 1}, false, out), "a/ anna", "x worker")
	term.run("ls --json", 0, `^{.*\n{.*\n$`)
	term.run("show a/", 0, "\na/ is held by anna.*freeze")
	term.run("show x --why", 0, "^x is held by worker")
	term.run("show x --json", 0, `"label": "worker"`)
	term.run("show", cli.ExitUsage, "NAME is missing")
	term.run("show x y", cli.ExitUsage, `unexpected argument "y"`)
	term.run("value x --json", 0, fmt.Sprintf(`"token": "%v"`, grant.Token))
	term.run("free a/ --who anna --json", 0, `"name": "a/"`)
}
