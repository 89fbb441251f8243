package fsm

import "testing"

// A timeline applies one command per entry, each time to a state restored from a snapshot.
type timeline struct {
	t *testing.T
	s *State
}

func (l *timeline) at(now Duration, c Command, want Status) {
	l.t.Helper()
	l.s = restored(l.t, l.s)
	for _, o := range l.s.Apply(l.s.Applied()+1, 1, &Entry{Term: 1, Now: Instant(now), Commands: []Command{c}}) {
		if o.Kind == OutcomeResponse && o.Result.Status != want {
			l.t.Fatalf("%v: got %v, want %v", c.Op, o.Result.Status, want)
		}
	}
	if err := l.s.Check(); err != nil {
		l.t.Fatal(err)
	}
}

func clientOpen(n byte, ttl Duration) Command {
	return Command{Op: OpOpen, Nonce: Nonce{Lo: uint64(n)}, Secret: Secret{n}, TTL: ttl, Identity: "client"}
}

func saltedAcquire(id SessionID, seq Seq, name string, wait Duration, salt uint32) Command {
	c := Command{
		Op: OpAcquire, Session: id, Incarnation: 1, Seq: seq, Mark: 1, Wait: wait,
		Specs: []LockSpec{{Name: name, Kind: KindLock, Mode: Exclusive}},
	}
	c.Salt(salt)
	return c
}

//fault:copied-session-frees-its-locks
func TestCopiedSessionKeepsItsLocksUntilItExpires(t *testing.T) {
	l := timeline{t, New()}
	l.at(0, clientOpen(1, 10*Second), StatusOK)
	l.at(0, clientOpen(2, Hour), StatusOK)
	l.at(0, saltedAcquire(2, 1, "awaited", 0, 0), StatusOK)
	l.at(0, saltedAcquire(1, 1, "awaited", Forever, 0), StatusQueued)
	l.at(0, saltedAcquire(1, 2, "held", 0, 7), StatusOK)
	l.at(0, saltedAcquire(1, 2, "held", 0, 7), StatusOK)
	l.at(0, saltedAcquire(1, 2, "held", 0, 8), StatusSeqReused)

	l.at(9*Second, Command{Op: OpRenew, Session: 1, Incarnation: 1, Seq: 1}, StatusSessionGone)
	l.at(9*Second, Command{Op: OpClose, Session: 1, Incarnation: 1, Seq: 3}, StatusSessionGone)
	l.at(9*Second, clientOpen(1, 10*Second), StatusSessionGone)
	l.at(9*Second, Command{Op: OpRelease, Session: 2, Incarnation: 1, Seq: 2, Grant: 1}, StatusOK)
	l.at(9*Second, saltedAcquire(2, 3, "awaited", 0, 0), StatusOK)
	l.at(9*Second, saltedAcquire(2, 4, "held", 0, 0), StatusBusy)
	l.at(10*Second, saltedAcquire(2, 5, "held", 0, 0), StatusOK)
}

func TestCopyDoesNotGetTheGrantOfAnEvent(t *testing.T) {
	l := timeline{t, New()}
	l.at(0, clientOpen(1, Hour), StatusOK)
	l.at(0, clientOpen(2, Hour), StatusOK)
	l.at(0, saltedAcquire(2, 1, "x", 0, 0), StatusOK)
	l.at(0, saltedAcquire(1, 1, "x", Forever, 7), StatusQueued)
	l.at(0, Command{Op: OpRenew, Session: 1, Incarnation: 1, Seq: 1, Mark: 2}, StatusOK)
	l.at(0, Command{Op: OpClose, Session: 2, Incarnation: 1, Seq: 2}, StatusOK)
	l.at(0, saltedAcquire(1, 1, "x", Forever, 8), StatusOldSeq)
}

func TestSaltRevealsACopyAtTheFirstLevel(t *testing.T) {
	l := timeline{t, NewAt(LevelFirst)}
	l.at(0, clientOpen(1, Hour), StatusOK)
	l.at(0, saltedAcquire(1, 1, "x", 0, 7), StatusOK)
	l.at(0, saltedAcquire(1, 1, "x", 0, 8), StatusSeqReused)
}

//fault:ended-session-opens-again
func TestEndedSessionDoesNotOpenAgain(t *testing.T) {
	l := timeline{t, New()}
	closed, expired, forced := clientOpen(1, Hour), clientOpen(2, Second), clientOpen(3, Hour)
	for _, open := range []Command{closed, expired, forced} {
		l.at(0, open, StatusOK)
	}
	l.at(Second, Command{Op: OpForce, Session: 1, Incarnation: 1, Seq: 1, For: 3}, StatusOK)
	l.at(Second, Command{Op: OpClose, Session: 1, Incarnation: 1, Seq: 2}, StatusOK)
	for _, open := range []Command{closed, expired, forced} {
		l.at(TombstoneTTL, open, StatusSessionGone)
	}
	closed.Secret[0]++ // another client's request
	l.at(TombstoneTTL, closed, StatusOK)
	l.at(TombstoneTTL+Second, expired, StatusOK)
}
