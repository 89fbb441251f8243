package script

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// When two scripts extend a deadline concurrently, the later one wins.
func TestExtendConcurrently(t *testing.T) {
	var p penalty
	now, done := time.Unix(0, 0), make(chan struct{})
	var enough atomic.Bool
	go func() {
		defer close(done)
		for !enough.Load() {
			p.extend(now, time.Duration(p.until.Load()+1))
		}
	}()
	for end := int64(1e6); end < 2e12 && !t.Failed(); end += 1e6 {
		p.extend(now, time.Duration(end))
		if p.until.Load() < end {
			t.Errorf("the end is %d, and not %d or later", p.until.Load(), end)
		}
	}
	enough.Store(true)
	<-done
}

// Each kind of script exhausts its own budgets, which refill within a minute.
func TestBudgetsOfAnAccount(t *testing.T) {
	type penalties struct{ isolated, unqueued, long bool }
	for _, c := range []struct {
		queued, alone bool
		want          penalties
	}{
		{want: penalties{isolated: true}},
		{queued: true, want: penalties{isolated: true, unqueued: true}},
		{alone: true, want: penalties{long: true}},
		{queued: true, alone: true, want: penalties{unqueued: true, long: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var a account
			a.charge(&Call{Queued: c.queued}, time.Hour, c.alone)
			for _, want := range []penalties{c.want, {}} {
				got := penalties{a.isolated.isActive(), a.unqueued.isActive(), a.demoted.isActive()}
				if got != want {
					t.Errorf("queued %t, alone %t: got %+v, want %+v", c.queued, c.alone, got, want)
				}
				time.Sleep(time.Minute + time.Second)
				a.charge(&Call{Queued: c.queued}, 0, c.alone)
			}
		})
	}
}
