package machine

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/test/kit"
)

// A node with a mismatch polls at a steady rate until the other voters decide, even if one hangs.
func TestResolveMismatches(t *testing.T) {
	for _, c := range []struct {
		name     string
		hash     uint64 // added to the node's own
		witness  bool
		hangs    string
		polls    int // of voter b, in the first 1.05 s
		advice   int // lines that advise a rollback
		resolved bool
		failure  error
	}{
		{name: "confirmed", witness: true, hangs: "c", polls: 1, resolved: true},
		{name: "diverged", hash: 1, polls: 1, failure: failure.ErrDiverged},
		{name: "unwitnessed", polls: 11, advice: 1},
		{name: "undecided", hangs: "c", polls: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newTestMachine(t)
			var log kit.LogBuffer
			var polls atomic.Int32
			m.Logger = slog.New(slog.NewTextHandler(&log, nil))
			if !c.witness {
				m.SetLogged(2)
			}
			go m.ResolveMismatches(t.Context(), Voters{
				Self: "a", IDs: func() []string { return []string{"a", "b", "c"} },
				Ask: func(ctx context.Context, voter string, own fsm.Check) (Statement, error) {
					if voter == "b" {
						polls.Add(1)
					} else if voter == c.hangs {
						<-ctx.Done()
					}
					own.Hash += c.hash
					return Statement{own, c.witness}, ctx.Err()
				},
			})
			m.run(fsm.Check{}, openCommand(1))
			synctest.Wait()
			m.run(fsm.Check{Index: 1, Hash: 7})
			time.Sleep(1050 * time.Millisecond)
			synctest.Wait()
			if int(polls.Load()) != c.polls || (m.Mismatch() == nil) != c.resolved || !errors.Is(m.failure, c.failure) {
				t.Errorf("%s: %d polls, mismatch %v, failure %v", c.name, polls.Load(), m.Mismatch(), m.failure)
			}
			if got := log.Take(); strings.Count(got, "roll all nodes back") != c.advice {
				t.Errorf("%s: logged %s", c.name, got)
			}
		})
	}
}

// Agreement counts from the entry with the disputed hash on, be it a voter's or the log's.
func TestAgreementAtTheDisputedEntry(t *testing.T) {
	m := newTestMachine(t)
	m.SetLogged(10)
	var own []fsm.Check
	for _, check := range []fsm.Check{{}, {Index: 1, Hash: 7}} {
		m.run(check)
		own = append(own, m.Facts().Chain)
	}
	for i, check := range own {
		var c tally
		m.add(&c, "b", Statement{Check: check})
		m.run(check)
		if len(c.agree) != i || m.Compare("b", true, check).Witness != (i == 1) {
			t.Errorf("at entry %d: %d voters agree, mismatch %+v", check.Index, len(c.agree), m.Mismatch())
		}
	}
	if !m.resolve(2) || !m.resolve(0) || !m.Compare("b", true, own[0]).Witness {
		t.Errorf("after the resolution: %+v", m.Mismatch())
	}
}

// Other voters may be far more entries behind than package fsm remembers hashes.
func TestOldHashesAreCompared(t *testing.T) {
	m := newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	first := m.Facts().Chain
	for range checksKept - 1 {
		m.run(fsm.Check{})
	}
	if _, known := newTestMachine(t).agrees(fsm.Check{}); known {
		t.Error("there is a hash for index 0, which means no entry")
	}
	if got := m.Compare("b", true, first); got.Check != first {
		t.Errorf("got %+v, want %+v", got, first)
	}
	m.run(fsm.Check{})
	if got := m.Compare("b", true, first); got.Check != m.Facts().Chain || m.Mismatch() != nil {
		t.Errorf("for a forgotten entry: %+v, mismatch %v", got, m.Mismatch())
	}
}
