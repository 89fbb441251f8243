package loadgen

import (
	"context"
	"errors"
	"log/slog"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Dial connects to a lock service. It must be safe for concurrent use.
type Dial func(ctx context.Context) (Conn, error)

// A Conn is a connection or session that several clients may share.
type Conn struct {
	Mutex func(name string) Mutex // returns one client's handle on a lock
	Close func(ctx context.Context) error
}

// A Mutex acquires one lock. Only one goroutine uses it, and only for one grant at a time.
type Mutex func(ctx context.Context) (Grant, error)

// A Grant is an acquired lock.
type Grant struct {
	Token uint64 // fencing token; 0 if the service has none
	Lease
}

// A Lease is a client's view of a lock that it holds.
type Lease interface {
	Valid() bool
	Release(ctx context.Context) error
}

// ReleaseFunc is the Lease of a library that never notices the loss of a lock.
type ReleaseFunc func(ctx context.Context) error

func (ReleaseFunc) Valid() bool                         { return true }
func (f ReleaseFunc) Release(ctx context.Context) error { return f(ctx) }

// URL is the adapter for lockapi with the backend at url. The caller must import that backend.
func URL(url string) Dial {
	return func(ctx context.Context) (Conn, error) {
		client, err := lockapi.Open(ctx, url, lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return Conn{}, err
		}
		return connOf(client, client.Close), nil
	}
}

// Backend is the adapter for lockapi with backends from open. Each Conn owns its backend.
func Backend(open func() (backend.Backend, error)) Dial { return BackendWith(lockapi.Options{}, open) }

// BackendWith is Backend for clients with these options, apart from the logger.
func BackendWith(o lockapi.Options, open func() (backend.Backend, error)) Dial {
	o.Logger = slog.New(slog.DiscardHandler)
	return func(context.Context) (Conn, error) {
		b, err := open()
		if err != nil {
			return Conn{}, err
		}
		client, err := lockapi.New(b, o)
		if err != nil {
			return Conn{}, errors.Join(err, b.Close())
		}
		closeBoth := func(ctx context.Context) error { return errors.Join(client.Close(ctx), b.Close()) }
		return connOf(client, closeBoth), nil
	}
}

func connOf(client *lockapi.Client, close func(context.Context) error) Conn {
	handle := func(name string) Mutex {
		mutex := client.Mutex(name)
		return func(ctx context.Context) (Grant, error) { return FromLockapi(mutex.Acquire(ctx)) }
	}
	return Conn{Mutex: handle, Close: close}
}

// FromLockapi converts the result of a lockapi acquire.
func FromLockapi(grant *lockapi.Grant, err error) (Grant, error) {
	if err != nil {
		return Grant{}, err
	}
	return Grant{uint64(grant.Token), grant}, nil
}

// Cycle acquires and releases the lock once.
func (m Mutex) Cycle(ctx context.Context) error {
	grant, err := m(ctx)
	if err != nil {
		return err
	}
	return grant.Release(ctx)
}
