package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/gofrs/flock"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/local"
)

// A lock is one process's use of a lock that others use, too.
type lock struct {
	acquire, release func() error
	close            func() error // nil if there is nothing to close
}

// openers has the locks that are used from Go; the others are in native/locks.c.
func openers() map[string]func(ctx context.Context, dir string) (lock, error) {
	return map[string]func(context.Context, string) (lock, error){
		"lockd": openMutex, "backend": openBackend, "gofrs": openFlock,
		"sqlite": openRollback, "sqlite-wal": openWAL,
	}
}

// work uses a lock until the contest is over.
func work(ctx context.Context, kind, dir string, slot uint64) error {
	p, err := openPage(dir)
	if err != nil {
		return err
	}
	l, err := openers()[kind](ctx, dir)
	if err != nil {
		return err
	}
	for run := ready(); run && p.stop.Load() == 0; {
		if err := l.acquire(); err != nil {
			return err
		}
		p.enter(slot)
		if err := l.release(); err != nil {
			return err
		}
		p.left(slot)
	}
	if l.close != nil {
		return l.close()
	}
	return nil
}

// openMutex uses lockd as applications do.
func openMutex(ctx context.Context, dir string) (lock, error) { return openNamed(ctx, dir, "x") }

func openClient(ctx context.Context, dir string) (*lockapi.Client, error) {
	return lockapi.Open(ctx, "local://"+filepath.Join(dir, "locks"), lockapi.Options{})
}

func openNamed(ctx context.Context, dir, name string) (lock, error) {
	client, err := openClient(ctx, dir)
	if err != nil {
		return lock{}, err
	}
	mutex := client.Mutex(name)
	var held *lockapi.Grant
	l := lock{
		acquire: func() (err error) { held, err = mutex.Acquire(ctx); return err },
		release: func() error { return held.Release(ctx) },
		close:   func() error { return client.Close(ctx) },
	}
	return l, errors.Join(l.acquire(), l.release()) // the first opens the session
}

// openBackend sends the same commands without a client. It does not wait for a lock that others hold.
func openBackend(ctx context.Context, dir string) (lock, error) {
	b, err := local.Open(ctx, filepath.Join(dir, "locks"))
	if err != nil {
		return lock{}, err
	}
	do := func(c fsm.Command) (fsm.Result, error) {
		r, err := b.Do(ctx, c)
		if err == nil {
			err = backend.ErrorOf(r)
		}
		return r, err
	}
	session, err := do(fsm.Command{Op: fsm.OpOpen, Nonce: backend.NewNonce(), TTL: fsm.Hour})
	if err != nil {
		return lock{}, err
	}
	wants := []fsm.LockSpec{backend.Exclusive("x")}
	seq, held := fsm.Seq(0), fsm.GrantID(0)
	next := func(c fsm.Command) (fsm.Result, error) {
		seq++
		c.Session, c.Incarnation, c.Seq, c.Mark = session.Session, 1, seq, seq
		return do(c)
	}
	return lock{
		acquire: func() error {
			r, err := next(fsm.Command{Op: fsm.OpAcquire, Specs: wants, Owner: "o"})
			held = r.Grant
			return err
		},
		release: func() error { _, err := next(fsm.Command{Op: fsm.OpRelease, Grant: held}); return err },
		close:   b.Close,
	}, nil
}

// flockPause is how often gofrs/flock tries.
const flockPause = time.Millisecond

func openFlock(ctx context.Context, dir string) (lock, error) {
	f := flock.New(filepath.Join(dir, "file"))
	return lock{
		acquire: func() error {
			locked, err := f.TryLockContext(ctx, flockPause)
			if err == nil && !locked {
				err = fmt.Errorf("%s is not locked", f)
			}
			return err
		},
		release: f.Unlock,
	}, nil
}
