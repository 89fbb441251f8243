package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A timeline applies one command per entry, each time to a state restored from a snapshot.
type timeline struct {
	t *testing.T
	s *State
}

func (l *timeline) at(now api.Duration, c api.Command, want api.Status) {
	l.t.Helper()
	l.s = restored(l.t, l.s)
	for _, o := range l.s.Apply(l.s.Applied()+1, 1, &Entry{Term: 1, Now: api.Instant(now), Commands: []api.Command{c}}) {
		if o.Kind == api.OutcomeResponse && o.Result.Status != want {
			l.t.Fatalf("%v: got %v, want %v", c.Op, o.Result.Status, want)
		}
	}
	if err := l.s.Check(); err != nil {
		l.t.Fatal(err)
	}
}

func clientOpen(n byte, ttl api.Duration) api.Command {
	return api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(n)}, Secret: api.Secret{n}, TTL: ttl, Identity: "client",
	}
}

func saltedAcquire(id api.SessionID, seq api.Seq, name string, wait api.Duration, salt uint32) api.Command {
	c := api.Command{
		Op: api.OpAcquire, Session: id, Seq: seq, Mark: 1, Wait: wait,
		Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
	}
	c.Salt = salt + 1
	return c
}

//fault:copied-session-frees-its-locks
func TestCopiedSessionKeepsItsLocksUntilItExpires(t *testing.T) {
	l := timeline{t, New()}
	l.at(0, clientOpen(1, 10*api.Second), api.StatusOK)
	l.at(0, clientOpen(2, api.Hour), api.StatusOK)
	l.at(0, saltedAcquire(2, 1, "awaited", 0, 0), api.StatusOK)
	l.at(0, saltedAcquire(1, 1, "awaited", api.Forever, 0), api.StatusQueued)
	l.at(0, saltedAcquire(1, 2, "held", 0, 7), api.StatusOK)
	l.at(0, saltedAcquire(1, 2, "held", 0, 7), api.StatusOK)
	l.at(0, saltedAcquire(1, 2, "held", 0, 8), api.StatusSeqReused)

	l.at(9*api.Second, api.Command{Op: api.OpRenew, Session: 1, Seq: 1}, api.StatusSessionGone)
	l.at(9*api.Second, api.Command{Op: api.OpClose, Session: 1, Seq: 3}, api.StatusSessionGone)
	l.at(9*api.Second, clientOpen(1, 10*api.Second), api.StatusSessionGone)
	l.at(9*api.Second, api.Command{Op: api.OpRelease, Session: 2, Seq: 2, Grant: 1}, api.StatusOK)
	l.at(9*api.Second, saltedAcquire(2, 3, "awaited", 0, 0), api.StatusOK)
	l.at(9*api.Second, saltedAcquire(2, 4, "held", 0, 0), api.StatusBusy)
	l.at(10*api.Second, saltedAcquire(2, 5, "held", 0, 0), api.StatusOK)
}

func TestCopyDoesNotGetTheGrantOfAnEvent(t *testing.T) {
	l := timeline{t, New()}
	l.at(0, clientOpen(1, api.Hour), api.StatusOK)
	l.at(0, clientOpen(2, api.Hour), api.StatusOK)
	l.at(0, saltedAcquire(2, 1, "x", 0, 0), api.StatusOK)
	l.at(0, saltedAcquire(1, 1, "x", api.Forever, 7), api.StatusQueued)
	l.at(0, api.Command{Op: api.OpRenew, Session: 1, Seq: 1, Mark: 2}, api.StatusOK)
	l.at(0, api.Command{Op: api.OpClose, Session: 2, Seq: 2}, api.StatusOK)
	l.at(0, saltedAcquire(1, 1, "x", api.Forever, 8), api.StatusOldSeq)
}

//fault:ended-session-opens-again
func TestEndedSessionDoesNotOpenAgain(t *testing.T) {
	l := timeline{t, New()}
	closed := clientOpen(1, api.Hour)
	expired := clientOpen(2, api.Second)
	forced := clientOpen(3, api.Hour)
	for _, open := range []api.Command{closed, expired, forced} {
		l.at(0, open, api.StatusOK)
	}
	l.at(api.Second, api.Command{Op: api.OpForce, Session: 1, Seq: 1, For: 3}, api.StatusOK)
	l.at(api.Second, api.Command{Op: api.OpClose, Session: 1, Seq: 2}, api.StatusOK)
	for _, open := range []api.Command{closed, expired, forced} {
		l.at(TombstoneTTL, open, api.StatusSessionGone)
	}
	closed.Secret[0]++ // another client's request
	l.at(TombstoneTTL, closed, api.StatusOK)
	l.at(TombstoneTTL+api.Second, expired, api.StatusOK)
}
