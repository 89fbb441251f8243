//go:build linux || darwin

package local_test

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/test/kit"
)

// cycle has b acquire and release a lock through a session, n times.
func cycle(tb testing.TB, b *local.Backend, n int, nonce uint64) (last api.Token) {
	tb.Helper()
	do := func(c api.Command) api.Result {
		r, err := b.Do(tb.Context(), c)
		if err != nil || r.Status != api.StatusOK {
			tb.Fatalf("got %+v, %v; want StatusOK", r, err)
		}
		return r
	}
	id := do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: nonce}, TTL: api.Hour}).Session
	wants := []api.LockSpec{backend.Exclusive("cycle")}
	for seq := api.Seq(1); n > 0; n-- {
		r := do(api.Command{Op: api.OpAcquire, Session: id, Seq: seq, Mark: seq, Specs: wants})
		do(api.Command{Op: api.OpRelease, Session: id, Seq: seq + 1, Mark: seq + 1, Grant: r.Grant})
		seq, last = seq+2, r.Token
	}
	return last
}

// TestLogsAreReplaced: a process that slept through several logs knows what is held, and so does
// one that opens the directory only then. Only the current log remains.
func TestLogsAreReplaced(t *testing.T) {
	kit.Large(t)
	dir := t.TempDir()
	one, two := open(t, dir), open(t, dir)
	held, err := lockapi.New(two, lockapi.Options{})
	require.NoError(t, err)
	defer held.Close(t.Context())
	_, err = held.Mutex("held").Acquire(t.Context())
	require.NoError(t, err)
	last := cycle(t, one, 80_000, 1)
	three := open(t, dir)
	for _, b := range []*local.Backend{two, three} {
		v, err := b.Inspect(t.Context(), backend.Query{Name: "held"})
		if err != nil || len(v.Locks[0].Holders) != 1 {
			t.Errorf("got %+v, %v; want one holder", v, err)
		}
	}
	if next := cycle(t, two, 1, 2); next <= last {
		t.Errorf("token %d after %d", next, last)
	}
	for _, b := range []*local.Backend{one, two, three} { // one may still be writing the next log
		assert.NoError(t, b.Close())
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 2 || files[1].Name() == "log.0" {
		t.Errorf("got %v, %v; want two files, without the first log", files, err)
	}
}

func BenchmarkCycle(b *testing.B) {
	l, err := local.Open(b.Context(), b.TempDir())
	require.NoError(b, err)
	defer l.Close()
	b.ResetTimer()
	cycle(b, l, b.N, 1)
}

// BenchmarkClient is the same through a client, as applications do it.
func BenchmarkClient(b *testing.B) {
	c, err := lockapi.Open(b.Context(), "local://"+b.TempDir(), lockapi.Options{})
	require.NoError(b, err)
	defer c.Close(context.Background())
	m, ctx := c.Mutex("cycle"), context.Background()
	b.ReportAllocs()
	for b.Loop() {
		g, err := m.Acquire(ctx)
		if err == nil {
			err = g.Release(ctx)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
