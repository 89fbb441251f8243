package session_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
)

// failedLeader returns a leader that checks at the given interval, and whose last check has failed
// in an outage that has just ended.
func (w *world) failedLeader(log alerts, interval time.Duration) *election.Leadership {
	c, _ := w.Client(lockapi.Options{Logger: log.logger()})
	term, err := election.New(c, "x", "me").Campaign(w.Ctx)
	require.NoError(w.T, err)
	for range 3 {
		time.Sleep(interval)
		require.True(w.T, term.Valid())
	}
	end := w.Outage()
	require.False(w.T, term.Valid())
	end()
	return term
}

//fault:stopped-leader-stays
//fault:slow-leader-is-resigned
//fault:leader-in-a-step-is-resigned
func TestStoppedLeaderMakesWay(t *testing.T) {
	waits := map[time.Duration]time.Duration{time.Second: 5 * time.Minute, 2 * time.Minute: 6 * time.Minute}
	for interval, wait := range waits {
		inWorld(t, func(t *testing.T, w *world) {
			log := make(alerts, 100)
			term := w.failedLeader(log, interval)
			w.wantHeldAfter(30*time.Second-ttl/4-1, "x", true)
			assert.NotContains(t, log.drain(), "has not checked")
			w.wantHeldAfter(ttl/4+1, "x", true)
			assert.Regexp(t, "ERROR.*blocks its standby.*name=x client_resigns_in="+(wait-30*time.Second).String(), log.drain())
			w.wantHeldAfter(wait-30*time.Second-ttl/4-1, "x", true)
			w.wantHeldAfter(ttl/4+1, "x", false)
			assert.Regexp(t, "ERROR.*resigned for a leader.*name=x period="+wait.String(), log.drain())
			require.ErrorIs(t, term.Err(), lockapi.ErrLost)
			require.ErrorIs(t, term.Resign(w.Ctx), lockapi.ErrLost)
		})
	}
}

//fault:asking-leader-is-resigned
func TestLeaderThatAsksAgainKeepsItsLock(t *testing.T) {
	for name, ask := range map[string]func(*world, *election.Leadership){
		"Valid":   func(_ *world, l *election.Leadership) { l.Valid() },
		"Done":    func(_ *world, l *election.Leadership) { l.Done() },
		"Context": func(w *world, l *election.Leadership) { _, _ = l.Context(w.Ctx) },
		"Store":   func(w *world, l *election.Leadership) { require.NoError(w.T, l.Store(w.Ctx, "me")) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				log := make(alerts, 100)
				term := w.failedLeader(log, time.Minute)
				time.Sleep(2 * time.Minute)
				ask(w, term)
				log.drain()
				w.wantHeldAfter(time.Hour, "x", true)
				require.Empty(t, log.drain(), "a healthy leader needs no reminder")
			})
		})
	}
}

func TestSecondOutageRestartsTheWait(t *testing.T) {
	inWorld(t, func(_ *testing.T, w *world) {
		w.failedLeader(make(alerts, 100), time.Minute)
		time.Sleep(2 * time.Minute)
		w.Outage()()
		w.wantHeldAfter(5*time.Minute-ttl, "x", true)
		w.wantHeldAfter(ttl, "x", false)
	})
}
