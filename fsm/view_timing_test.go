package fsm_test

import (
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

func TestTimings(t *testing.T) {
	s := fsm.NewAt(api.LevelLatest)
	apply := func(now api.Instant, want fsm.Timings, commands ...api.Command) {
		t.Helper()
		s.Apply(s.Applied()+1, 1, &fsm.Entry{Term: 1, Now: now, Commands: commands})
		if got := s.Timings(); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("at %d: got %+v, want %+v", now, got, want)
		}
	}
	open := func(n uint64) api.Command {
		return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: n}, TTL: 10 * api.Second}
	}
	acquire := func(by api.SessionID, seq api.Seq) api.Command {
		return api.Command{
			Op: api.OpAcquire, Session: by, Seq: seq, Owner: "o", Wait: api.Forever,
			Specs: []api.LockSpec{{Name: "a", Kind: api.KindLock, Mode: api.Exclusive}},
		}
	}
	release := func(seq api.Seq, grant api.GrantID) api.Command {
		return api.Command{Op: api.OpRelease, Session: 1, Seq: seq, Grant: grant}
	}
	apply(1, fsm.Timings{}, open(1), open(2))
	apply(10, fsm.Timings{Granted: 1}, acquire(1, 1))
	apply(15, fsm.Timings{}, acquire(1, 1))           // a duplicate
	apply(20, fsm.Timings{Granted: 1}, acquire(1, 2)) // a re-entry
	apply(30, fsm.Timings{}, acquire(2, 1))
	apply(40, fsm.Timings{}, release(3, 1))
	apply(100, fsm.Timings{Granted: 1, Waits: []api.Duration{70}, Holds: []api.Duration{90}}, release(4, 2))
	apply(100+api.Instant(20*api.Second), fsm.Timings{Holds: []api.Duration{20 * api.Second}}) // it expires
}
