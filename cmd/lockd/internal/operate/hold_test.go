package operate

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

func TestHoldBelongsToItsKey(t *testing.T) {
	term := serveBackend(t, mem.New())
	term.run("hold x --who anna --mine", cli.ExitNotHeld, "not held")
	term.run("hold x --who anna --why freeze --for 2h", 0, `^x is held by anna since .* until .*: freeze\n$`)
	term.run("hold x --who anna", cli.ExitNotAcquired, "use --mine to change it")
	term.run("hold x --who ben --wait 1ms", cli.ExitNotAcquired, `held by anna.*--wait 1ms`)
	term.run("hold x --who ben --mine", cli.ExitNotAcquired, "do not have its key")
	term.run("hold x --who anna --mine --why thaw", 0, `until .*: thaw\n$`)
	term.run("hold x --who anna --mine --for 0", 0, `: thaw\nIt does not expire`)
	term.run("free x --who ben", cli.ExitNotAcquired, "use --force")
	term.run("free x --who anna --hold-key wrong", cli.ExitNotAcquired, "use --force")
	term.run("free x --who anna", 0, "^freed x, which was held by anna")
	term.run("free x --who anna", cli.ExitNotHeld, "not held")
	keys, err := os.ReadDir(filepath.Join(os.Getenv("XDG_STATE_HOME"), "lockd", "holds"))
	require.NoError(t, err)
	require.Empty(t, keys, "a key remains without its hold")

	term.run("hold x --who anna --hold-key k", 0, "")
	term.run("hold x --who anna --hold-key k2", cli.ExitNotAcquired, "")
	term.run("hold x --who ben --hold-key k --for 1h", 0, "until")
	term.acquire(term.client.Mutex("x").WithHoldKey("k"))
	term.run("free x --force", 0, "It is still held by worker")
	term.run("free x --force", cli.ExitNotAcquired, "use lockd revoke --force")
}

func TestFreeWithoutClusterSaysHowDetachedLockEnds(t *testing.T) {
	service := mem.New()
	term := serveBackend(t, service)
	_, err := term.acquire(term.client.Mutex("x")).Detach(t.Context(), time.Hour)
	require.NoError(t, err)
	var f holdFlags
	require.Regexp(t, `"x" was detached .* max hold \(.*\d\d:\d\d.*\), .* lockd run --resume`,
		f.cannotFree(t.Context(), service, "x").Error())
	require.ErrorContains(t, f.cannotFree(t.Context(), service, "y"), "manual holds need a cluster")
}

func TestHoldWaitsInTheQueue(t *testing.T) {
	term := serveBackend(t, mem.New())
	grant := term.acquire(term.client.Mutex("x"))
	var holding sync.WaitGroup
	t.Cleanup(holding.Wait)
	holding.Go(func() { term.run("hold x --who anna --wait 1h", 0, "held by anna") })
	kit.WaitFor(t, "the hold waits", func() bool {
		lock, _ := term.client.Inspect(t.Context(), "x")
		return lock.WaiterCount == 1 || t.Failed()
	})
	require.NoError(t, grant.Release(t.Context()))
	holding.Wait()
}

func TestFlagNearMisses(t *testing.T) {
	term := serveBackend(t, mem.New())
	for _, line := range []string{
		"hold x --for 999ms", "hold x --wait -1s", "hold x --for 0 --until 16:00",
		"revoke x", "revoke x --force --session 0", "revoke x --force --token 0",
		"value x --set v --from -", "value x --set v --json", "jobs x --prefix x", "jobs expect x 401d",
		"sessions end", "sessions end 7 --label x", "sessions end --label= --identity x --yes",
		"snapshot restore", "snapshot restore file --no-backup",
	} {
		term.run(line, cli.ExitUsage, "--|DURATION|FILE")
	}
	_, all := newRoot()
	for _, command := range all {
		if strings.Contains(command.Use, "NAME") && command.Flags().Lookup("backend") != nil {
			path := strings.TrimPrefix(command.CommandPath(), "lockd ")
			term.run(path+" "+strings.Repeat("x", api.NameSizeMax+1), cli.ExitUsage, "is not valid")
		}
	}
}

func TestValueNeedsTheEnclosingGrant(t *testing.T) {
	term := serveBackend(t, mem.New())
	grant := term.acquire(term.client.Mutex("x"))
	term.acquire(term.client.Mutex("y"))
	term.run("value x --set 1", cli.ExitNotHeld, "nothing was stored")
	t.Setenv(session.WithinVariable, grant.Chain())
	term.run("value x --set 2", 0, "^$")
	term.run("value y --set 3", cli.ExitNotHeld, "nothing was stored")
	file := filepath.Join(t.TempDir(), "value")
	require.NoError(t, os.WriteFile(file, make([]byte, api.StoredSizeMax+1), 0o600))
	term.run("value x --from "+file, cli.ExitUsage, "bytes")
	term.run("value x", 0, "^2$")
	term.run("value x --set=", 0, "^$")
	term.run("value x", 0, "^$")
}

func TestJobsCommand(t *testing.T) {
	term := serveBackend(t, mem.New())
	term.run("jobs", 0, "^No jobs yet")
	term.run("jobs --check", cli.ExitNotHeld, "no job to check")
	for name, end := range map[string]job.End{
		"a": {Result: job.OK}, "b;": {Result: job.Failed, Code: 3, Output: "\x1bfull"},
	} {
		grant, err := term.client.Job(name, job.Spec{}).Start(t.Context(), lockapi.StartOptions{})
		require.NoError(t, err)
		require.NoError(t, grant.Finish(t.Context(), end))
	}
	term.run("jobs", 0, `(?s)^1 of 2 jobs needs attention.*\n! b; .*\n  a .*lockd jobs 'b;'\n$`)
	term.run("jobs --check --json", cli.ExitProblemsFound, `^{"name":"b;"`)
	term.run("jobs --check --prefix a", 0, "^No job needs attention")
	term.run("jobs --check a", 0, "^a: ok")
	term.run("jobs --check b;", cli.ExitProblemsFound, `\(exit 3\):\n  [^\x1b]full\n`)
	term.run("jobs b", cli.ExitNotHeld, "no job")
	term.run("jobs forget b", cli.ExitNotHeld, "no job")
	term.run("jobs forget b;", 0, "is forgotten")
	term.run("jobs --check", 0, "")
	term.run("jobs expect c 26h", 0, "late after 26h")
	term.run("jobs c", 0, "never ran, expected within 26h\nLate without a success by")
	term.run("hold a --who anna --why freeze --for 1h", 0, "")
	term.run("jobs a", 0, "^a: paused by anna until .*: freeze\n")
	term.run("hold a --who anna --mine --for 0", 0, "")
	term.run("jobs a", 0, "^a: paused by anna: freeze\n")
}

func TestAsk(t *testing.T) {
	b := mem.New()
	term := serveBackend(t, b)
	term.run("ask x", cli.ExitNotHeld, "not held")
	term.acquire(term.client.Mutex("x"))
	term.run("ask x", cli.ExitFailure, "^does not listen: worker")
	grant, err := term.client.Mutex("y").Acquire(t.Context())
	require.NoError(t, err)
	wanted := grant.Wanted()
	kit.WaitFor(t, "the holder listens", func() bool {
		v, err := b.Inspect(t.Context(), backend.Query{Name: "y"})
		return err == nil && v.Locks[0].Holders[0].Listens
	})
	term.run("ask y", 0, "^asked: worker")
	<-wanted
}

// That every listed holder listens says nothing about the others.
func TestAskACrowd(t *testing.T) {
	asked := jsondoc.Asked{Name: "x", HolderCount: api.ListedMax + 1, Asked: make([]jsondoc.Holder, api.ListedMax)}
	require.ErrorContains(t, reportAsked(io.Discard, &asked, true), "might not listen")
}

// A failingReads backend fails reads as scripted, and records the identities of manual holds.
type failingReads struct {
	backend.Backend
	failures chan error
	requests chan api.Nonce
}

func (b *failingReads) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := <-b.failures; err != nil {
		return backend.View{}, err
	}
	return b.Backend.Inspect(ctx, q)
}

func (b *failingReads) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Void {
		return api.Result{Status: api.StatusNotHeld}, nil
	}
	if c.Manual != nil {
		b.requests <- c.Nonce
	}
	return b.Backend.Do(ctx, c)
}

// A hold succeeds, but the node can neither confirm nor withdraw it. The retry is the same request.
// If it fails too, the user learns that the outcome is unknown, and still has the key.
func TestHoldAfterUnknownOutcome(t *testing.T) {
	for _, retryFailure := range []error{nil, backend.ErrUnsupported} {
		b := &failingReads{mem.New(), make(chan error, 4), make(chan api.Nonce, 10)}
		b.failures <- nil // the command looks for a leader
		b.failures <- nil // a node reads before and after each attempt
		b.failures <- backend.ErrUnsupported
		b.failures <- retryFailure
		close(b.failures)
		term := serveBackend(t, b)
		if retryFailure == nil {
			term.run("hold x", 0, "^x is held")
			require.Len(t, b.requests, 2, "the hold was not retried once")
			first := <-b.requests
			require.Equal(t, <-b.requests, first, "the retry is another request")
			require.NotEqual(t, api.Nonce{}, first, "the retry is another request")
		} else {
			term.run("hold x", cli.ExitFailure, "You might hold the lock")
		}
		term.run("free x", 0, "^freed x")
	}
}
