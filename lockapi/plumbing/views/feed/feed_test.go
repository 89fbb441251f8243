package feed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// grow adds the next n entries, of two changes each.
func grow(f *Feed, n int) {
	for range n {
		at := f.applied + 1
		name := fmt.Sprint("n", at)
		f.Add(at, []api.Change{{Index: at, Kind: api.ChangeGranted, Name: name},
			{Index: at, Kind: api.ChangeEnded, Name: name}})
	}
}

func follow(t *testing.T, f *Feed, after api.Index) *Follower {
	t.Helper()
	r, err := f.Follow(after)
	require.NoError(t, err)
	return r
}

// read expects the next changes to be those of entries first to last.
func read(t *testing.T, r *Follower, first, last api.Index) {
	t.Helper()
	for at := first; at <= last; at++ {
		got, err := r.Next(t.Context(), nil) // never a partial entry
		if err != nil || len(got) != 2 || got[0].Kind != api.ChangeGranted || got[1].Kind != api.ChangeEnded {
			t.Fatalf("entry %d: %+v, %v", at, got, err)
		}
		for _, c := range got {
			if c.Index != at || c.Name != fmt.Sprint("n", at) {
				t.Fatalf("entry %d: %+v", at, c)
			}
		}
	}
}

// Changes are retained from the first entry on, even without followers.
func TestFollow(t *testing.T) {
	var f Feed
	grow(&f, 4)
	r := follow(t, &f, 0)
	grow(&f, 4)
	read(t, r, 5, 6)
	r.Close()
	_, err := r.Next(t.Context(), nil)
	assert.ErrorIs(t, err, lockapi.ErrClosed, "after Close")
	read(t, follow(t, &f, 6), 7, 8)
	read(t, follow(t, &f, 1), 2, 8)
	if all, err := follow(t, &f, 5).Next(t.Context(), make([]api.Change, 0, 5)); err != nil || len(all) != 4 ||
		all[3].Index != 7 {
		t.Errorf("got %+v, %v; want four changes, up to entry 7", all, err)
	}
	ahead := follow(t, &f, 9) // where another node was
	grow(&f, 2)
	read(t, ahead, 10, 10)
	waits := make(chan error, 1)
	last := follow(t, &f, 10)
	go func() {
		_, err := last.Next(context.Background(), nil)
		waits <- err
	}()
	f.Close()
	assert.ErrorIs(t, <-waits, lockapi.ErrClosed, "after the end")
	if _, err := f.Follow(0); !errors.Is(err, lockapi.ErrClosed) {
		t.Errorf("after the end: %v", err)
	}
}

// A follower that falls behind, or starts too late, gets an error and delays nothing.
func TestTooLate(t *testing.T) {
	var f Feed
	now, cancel := context.WithCancel(t.Context())
	cancel() // a follower that should fail must not wait
	grow(&f, 1)
	slow := follow(t, &f, 0)
	grow(&f, Size/2-1)
	read(t, follow(t, &f, 1), 2, 2) // nothing is lost yet
	grow(&f, chunkSize/2+1)
	_, err := slow.Next(now, nil)
	assert.ErrorIs(t, err, lockapi.ErrCompacted)
	const lost = chunkSize / 2
	_, err = f.Follow(lost - 1)
	assert.ErrorIs(t, err, lockapi.ErrCompacted)
	read(t, follow(t, &f, lost), lost+1, lost+2)
	r := follow(t, &f, 0)
	f.Reset(100_000)
	_, err = r.Next(now, nil)
	assert.ErrorIs(t, err, lockapi.ErrCompacted, "after the state was replaced")
	_, err = f.Follow(99_999)
	assert.ErrorIs(t, err, lockapi.ErrCompacted)
	r = follow(t, &f, 100_000)
	grow(&f, 2)
	read(t, r, 100_001, 100_002)
}

// Changes with long strings are discarded earlier, to bound memory.
func TestLongTexts(t *testing.T) {
	var f Feed
	value := strings.Repeat("x", api.ValueSizeMax)
	for i := range api.Index(Size) {
		f.Add(i+1, []api.Change{{Index: i + 1, Kind: api.ChangeGranted, Name: "x", Owner: value}})
		if kept := int(f.next() - f.first); kept*len(value) > textMax+chunkSize*len(value) {
			t.Fatalf("%d values of %d bytes are kept", kept, len(value))
		}
	}
	grow(&f, 2*chunkSize)
	if f.text > textMax || len(f.chunks) < 4 {
		t.Errorf("%d bytes in %d chunks", f.text, len(f.chunks))
	}
}

// A watch starts immediately, yields its names' events, advances its index past other names'
// events, and sends heartbeats.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Feed
		grow(&f, 3)
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		stop, step, began := errors.New("stop"), 0, time.Now()
		for events, err := range f.Watch(ctx, backend.WatchQuery{Prefix: "a/"}) {
			step++
			switch step {
			case 1:
				if err != nil || events.Index != 3 || len(events.All) != 0 {
					t.Errorf("at first: %+v, %v", events, err)
				}
				f.Add(4, []api.Change{{Index: 4, Name: "a/x"}, {Index: 4, Name: "b"},
					{Index: 4, Kind: api.ChangeMessage, Name: "a/channel"}})
				f.Add(5, []api.Change{{Index: 5, Name: "b"}})
			case 2:
				if err != nil || events.Index != 5 || len(events.All) != 1 || events.All[0].Name != "a/x" {
					t.Errorf("got %+v, %v; want the event of a/x, at index 5", events, err)
				}
			case 3:
				if err != nil || events.Index != 5 || len(events.All) != 0 || time.Since(began) != heartbeat {
					t.Errorf("after %v: %+v, %v", time.Since(began), events, err)
				}
				cancel(stop)
			case 4:
				if !errors.Is(err, stop) {
					t.Errorf("got %+v, %v; want %v", events, err, stop)
				}
			}
		}
		if step != 4 {
			t.Errorf("%d steps", step)
		}
	})
}

// An index from another log, such as one from before a restore, does not make a watch wait forever.
func TestWatchOfAnotherLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Feed
		grow(&f, 3)
		var last error
		for _, err := range f.Watch(t.Context(), backend.WatchQuery{After: 1000}) {
			last = err
		}
		if !errors.Is(last, lockapi.ErrCompacted) {
			t.Errorf("got %v; want ErrCompacted", last)
		}
	})
}
