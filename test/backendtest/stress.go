package backendtest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func stressClauses() []clause {
	return []clause{
		{"hundreds of goroutines count without a mistake", 0, goroutinesCount},
		{"tokens rise from holder to holder", fencing, goroutinesRise},
		{"readers, writers, permits and several names exclude each other as they should", shared | semaphores | atomically,
			goroutinesMix},
		{"transfers between accounts lose nothing", atomically, goroutinesTransfer},
		{"readers see what writers have finished", shared, goroutinesRead},
		{"acquires that give up leave nothing behind", 0, goroutinesGiveUp},
		{"hundreds of goroutines use their own names", 0, goroutinesAlone},
	}
}

// each runs do in n goroutines, which share two clients, and waits for them.
func each(t *testing.T, b backend.Backend, n int, do func(u *user, i int)) {
	users := [...]*user{newUser(t, b), newUser(t, b)}
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { do(users[i%len(users)], i) })
	}
	wg.Wait()
}

// under calls do while l is held.
func (u *user) under(l lock, do func(g *lockapi.Grant)) {
	g, err := l.Acquire(u.ctx)
	if err != nil {
		u.t.Errorf("acquire: %v", err)
		return
	}
	do(g)
	if err := g.Release(u.ctx); err != nil {
		u.t.Errorf("release: %v", err)
	}
}

// goroutinesCount uses counters that only the locks guard, so that the race detector also sees a
// violation.
func goroutinesCount(t *testing.T, b backend.Backend) {
	const goroutines = 300
	names, counters := [...]string{name("one"), name("two")}, [2]int{}
	each(t, b, goroutines, func(u *user, i int) {
		at := i / 2 % 2 // both clients use both names
		u.under(u.Mutex(names[at]), func(*lockapi.Grant) { counters[at]++ })
	})
	if counters[0]+counters[1] != goroutines {
		t.Errorf("counted %v, want %d", counters, goroutines)
	}
}

func goroutinesRise(t *testing.T, b backend.Backend) {
	n, last := name("rise"), api.Token(0)
	each(t, b, 100, func(u *user, _ int) {
		u.under(u.Mutex(n), func(g *lockapi.Grant) {
			if api.Token(g.Token) <= last {
				t.Errorf("token %d after %d", g.Token, last)
			}
			last = api.Token(g.Token)
		})
	})
}

func goroutinesMix(t *testing.T, b backend.Backend) {
	const limit = 3
	lock := name("rw")
	other := name("other")
	pool := name("pool")
	var readers, writers, permits atomic.Int32
	enter := func(inside *atomic.Int32, n, most int32) func(*lockapi.Grant) {
		return func(*lockapi.Grant) {
			if inside.Add(n) > most || inside == &writers && readers.Load() > 0 || inside == &readers && writers.Load() > 0 {
				t.Errorf("%d readers, %d writers, %d permits", readers.Load(), writers.Load(), permits.Load())
			}
			inside.Add(-n)
		}
	}
	each(t, b, 140, func(u *user, i int) {
		switch i % 7 {
		case 0, 1:
			u.under(reading{u.RWMutex(lock)}, enter(&readers, 1, 140))
		case 2:
			u.under(u.RWMutex(lock), enter(&writers, 1, 1))
		case 3:
			u.under(u.All(lockapi.Exclusive(lock), lockapi.Exclusive(other)), enter(&writers, 1, 1))
		case 4:
			u.under(u.All(lockapi.Exclusive(other), lockapi.Exclusive(lock)), enter(&writers, 1, 1))
		default:
			n := i%7 - 4 // 1 or 2
			u.under(some{n, u.Semaphore(pool, limit)}, enter(&permits, int32(n), limit))
		}
	})
	u := newUser(t, b)
	u.take(some{limit, u.Semaphore(pool, limit)})
}

func goroutinesTransfer(t *testing.T, b backend.Backend) {
	const accounts = 4
	var names [accounts]string
	var balances [accounts]int
	for i := range names {
		names[i] = name("account")
	}
	each(t, b, 100, func(u *user, i int) {
		from, to := i%accounts, (i+1+i/accounts%(accounts-1))%accounts
		u.under(u.All(lockapi.Exclusive(names[from]), lockapi.Exclusive(names[to])), func(*lockapi.Grant) {
			balances[from]--
			balances[to]++
		})
	})
	sum := 0
	for _, balance := range balances {
		sum += balance
	}
	if sum != 0 {
		t.Errorf("%v have a sum of %d", balances, sum)
	}
}

func goroutinesRead(t *testing.T, b backend.Backend) {
	n := name("pair")
	var pair [2]int
	each(t, b, 100, func(u *user, i int) {
		rw := u.RWMutex(n)
		if i%5 == 0 {
			u.under(rw, func(*lockapi.Grant) {
				pair[0]++
				pair[1]++
			})
			return
		}
		u.under(reading{rw}, func(*lockapi.Grant) {
			if pair[0] != pair[1] {
				t.Errorf("a reader saw %v", pair)
			}
		})
	})
}

func goroutinesGiveUp(t *testing.T, b backend.Backend) {
	n := name("give-up")
	each(t, b, 100, func(u *user, i int) {
		p := u.Mutex(n).AcquireAsync(u.ctx)
		if i%3 > 0 {
			p.Cancel() // before, while or after it waits
		}
		if g, err := p.Result(); err == nil {
			u.release(g)
		} else if !errors.Is(err, context.Canceled) {
			t.Errorf("acquire: %v", err)
		}
	})
	if v := openSession(t, b, api.Hour).inspect(n); v.Kind != 0 {
		t.Errorf("still in use: %+v", v)
	}
}

func goroutinesAlone(t *testing.T, b backend.Backend) {
	each(t, b, 300, func(u *user, _ int) {
		n := name("alone")
		u.under(u.Mutex(n), func(*lockapi.Grant) {
			if _, err := u.Mutex(n).TryAcquire(u.ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
				t.Errorf("a second acquire: %v", err)
			}
		})
	})
}
