package redis

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/machine"
)

// newUnconnected returns a backend that listens to nobody, with one session. Its clock begins now.
func newUnconnected(t *testing.T, s *server, own *session) *Backend {
	start := time.Now()
	b := &Backend{ctx: t.Context(), masters: masters{s}, now: func() time.Duration { return time.Since(start) }, sessions: map[fsm.SessionID]*session{own.id: own}}
	b.machine = machine.New(&b.mu, b.now, func() {})
	t.Cleanup(b.machine.Wait)
	return b
}

// TestSlowRenewal: Redis renews the keys of a session at once, but answers late, when they no longer live for another TTL. So a command,
// whose answer lets the client believe in its locks for a TTL, renews them again before.
func TestSlowRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		renewals := 0
		slow := newScripted(t, func(*redis.Script, []any, []any) any {
			if renewals++; renewals == 1 {
				time.Sleep(2 * time.Second)
			}
			return []any{}
		})
		s := newSession(1, &fsm.Command{TTL: 4 * fsm.Second})
		s.add(&hold{want: fsm.LockSpec{Name: "x"}, renewed: -time.Minute})
		b := newUnconnected(t, slow, s)
		if err := b.lockFresh(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		b.mu.Unlock()
		if renewals != 2 {
			t.Errorf("the keys were renewed %d times", renewals)
		}
	})
}

// While the keys of a session are renewed, it gets another, which was set long before. The session is only as fresh as that one.
func TestKeySetDuringARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b *Backend
		renewals, old := 0, time.Duration(0)
		s := newSession(1, &fsm.Command{TTL: 4 * fsm.Second})
		s.add(&hold{want: fsm.LockSpec{Name: "x"}, renewed: old})
		b = newUnconnected(t, newScripted(t, func(*redis.Script, []any, []any) any {
			if renewals++; renewals == 1 {
				b.mu.Lock()
				s.add(&hold{want: fsm.LockSpec{Name: "y"}, renewed: old})
				b.mu.Unlock()
			}
			return []any{}
		}), s)
		time.Sleep(time.Minute)
		if err := b.lockFresh(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		b.mu.Unlock()
		if renewals != 2 {
			t.Errorf("the keys were renewed %d times", renewals)
		}
	})
}

// A session is as fresh as the oldest of its keys, in whatever order it has got them.
func TestFreshness(t *testing.T) {
	old, now := &hold{renewed: 0}, &hold{renewed: time.Hour}
	for _, all := range [][]*hold{{old, now}, {now, old}} {
		s := newSession(1, &fsm.Command{TTL: 60 * fsm.Second})
		for _, h := range all {
			s.add(h)
		}
		if s.Fresh(time.Hour) {
			t.Error("a command would be answered without a renewal")
		}
	}
}

// The keys of a session are fresh when a command begins, and the process stands still before the answer. The client must not believe for a TTL
// from then on.
func TestAnswerIsAsOldAsTheCheck(t *testing.T) {
	b := newBackend(masters{newScripted(t, func(*redis.Script, []any, []any) any { return []any{} })})
	defer b.Close()
	own, err := b.Do(t.Context(), fsm.Command{Op: fsm.OpOpen, Nonce: fsm.Nonce{Lo: 1}, Secret: fsm.Secret{1}, TTL: fsm.Hour})
	if err != nil {
		t.Fatal(err)
	}
	if err := b.lockFresh(t.Context(), own.Session); err != nil {
		t.Fatal(err)
	}
	defer b.mu.Unlock()
	checked := b.machine.Now()
	time.Sleep(10 * time.Millisecond)
	if r := b.apply(fsm.Command{Op: fsm.OpRenew, Session: own.Session, Incarnation: 1, Seq: 1}); r.At != checked {
		t.Errorf("%v, as of %v after the check", r.Status, r.At.Sub(checked))
	}
}

// Redis has lost all its keys. When a renewal says so, nothing is held any more: a lock could otherwise be extended or entered again, although another
// client has it.
func TestAllIsLostAtOnce(t *testing.T) {
	var server *server
	token := int64(0)
	server = newScripted(t, func(script *redis.Script, keys, _ []any) any {
		switch script {
		case server.acquiring:
			token++
			return []any{int64(0), token}
		case server.renewing:
			lost := make([]any, len(keys))
			for i := range lost {
				lost[i] = int64(i + 1)
			}
			return lost
		}
		return []any{}
	})
	b := newBackend(masters{server})
	defer b.Close()
	own, err := b.Do(t.Context(), fsm.Command{Op: fsm.OpOpen, Nonce: fsm.Nonce{Lo: 1}, Secret: fsm.Secret{1}, TTL: fsm.Hour})
	if err != nil {
		t.Fatal(err)
	}
	for seq := fsm.Seq(1); seq < 3*fsm.SweepMax; seq++ {
		wants := []fsm.LockSpec{backend.Exclusive(fmt.Sprint(seq))}
		if r, err := b.Do(t.Context(), fsm.Command{Op: fsm.OpAcquire, Session: own.Session, Incarnation: 1, Seq: seq, Mark: seq, Specs: wants}); err != nil || r.Status != fsm.StatusOK {
			t.Fatal(r, err)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.sessions[own.Session]
	b.lose(s, slices.Collect(maps.Keys(s.holds)))
	if holds, _ := b.machine.State.Busy(own.Session); holds || len(s.holds) > 0 {
		t.Errorf("%d locks are held whose keys are lost", len(s.holds))
	}
}
