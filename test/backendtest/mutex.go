package backendtest

import (
	"context"
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

func mutexClauses() []clause {
	return []clause{
		{"a released lock is free", 0, releasedIsFree},
		{"clients exclude each other", 0, otherClientExcluded},
		{"acquires of one client exclude each other", 0, sameClientExcluded},
		{"an owner gets a lock that it holds", 0, ownerReenters},
		{"an owner holds a lock until its last release", 0, ownerHoldsUntilLastRelease},
		{"an owner need not wait behind others for what it holds", fair, ownerPassesQueue},
		{"two owners of one client exclude each other", 0, ownersExclude},
		{"equal owners of two clients exclude each other", 0, equalOwnersExclude},
		{"a second release does not release the lock of the next holder", 0, releaseTwice},
		{"the context of a grant ends with its release", 0, contextEndsWithRelease},
		{"similar names are different locks", 0, similarNames},
		{"a sync.Locker excludes others", 0, lockerExcludes},
		{"a lock is shown as locked while it is held", 0, isLocked},
	}
}

func releasedIsFree(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("free")
	for range 5 {
		u.release(u.take(u.Mutex(n)))
		other.release(other.take(other.Mutex(n)))
	}
}

func otherClientExcluded(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("exclude")
	g := u.take(u.Mutex(n))
	other.busy(other.Mutex(n))
	other.busy(other.RWMutex(n))
	if !g.Valid() {
		t.Error("a refused acquire has ended the grant")
	}
}

func sameClientExcluded(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("same"))
	g := u.take(m)
	u.busy(m)
	u.release(g)
	u.take(m)
}

func ownerReenters(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("reentry")).WithReentrantOwner("o")
	for i := range 3 {
		if g := u.take(m); g.Count() != i+1 || g.Owner() != "o" {
			t.Errorf("grant %d of %q", g.Count(), g.Owner())
		}
	}
}

func ownerHoldsUntilLastRelease(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("last"))
	first := u.take(m.WithReentrantOwner("o"))
	second := u.take(m.WithReentrantOwner("o"))
	third := u.take(m.WithReentrantOwner("o"))
	for _, g := range []*lockapi.Grant{first, third, second} {
		u.busy(m)
		u.release(g)
	}
	u.take(m)
}

func ownerPassesQueue(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("passes")
	m := u.Mutex(n).WithReentrantOwner("o")
	first := u.take(m)
	waiting := other.queue(other.Mutex(n), 1)
	second := u.take(m)
	u.release(first)
	other.waits(waiting, 1)
	u.release(second)
	other.granted(waiting)
}

func ownersExclude(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("owners"))
	u.take(m.WithReentrantOwner("o"))
	u.busy(m.WithReentrantOwner("p"))
	u.busy(m.WithReentrantOwner("O"))
	u.busy(m)
}

func equalOwnersExclude(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("owners")
	u.take(u.Mutex(n).WithReentrantOwner("o"))
	other.busy(other.Mutex(n).WithReentrantOwner("o"))
}

func releaseTwice(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("twice")
	g := u.take(u.Mutex(n))
	u.release(g)
	next := other.take(other.Mutex(n))
	u.release(g)
	u.busy(u.Mutex(n))
	if !next.Valid() {
		t.Error("the next grant has ended")
	}
}

func contextEndsWithRelease(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	g := u.take(u.Mutex(name("context")))
	if kit.GrantContext(g).Err() != nil {
		t.Error("the context ended before the release")
	}
	u.release(g)
	if cause := context.Cause(kit.GrantContext(g)); !errors.Is(cause, context.Canceled) || g.Valid() {
		t.Errorf("after the release: valid %v, cause %v", g.Valid(), cause)
	}
}

func similarNames(t *testing.T, b backend.Backend) {
	u, prefix := newUser(t, b), name("similar")
	for _, n := range []string{
		"", "/", "//", "/a", "/A", "/a ", "/ a", "/a/", "/a/b", "/a%2Fb",
		"/a\\b", "/a*", "/a?", "/a:b", "/a{b}", "/a\n", "/ä", "/a\u0308",
		"/'a'", "/\"a\"", "/%s", "/../a", "/a\U0001F512",
	} {
		u.take(u.Mutex(prefix + n))
		u.busy(u.Mutex(prefix + n))
	}
}

func lockerExcludes(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("locker")
	l := u.Mutex(n).Locker(func(err error) { t.Errorf("lost: %v", err) })
	l.Lock()
	other.busy(other.Mutex(n))
	l.Unlock()
	other.take(other.Mutex(n))
}

func isLocked(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("locked")
	want := func(locked bool) {
		t.Helper()
		if is, err := other.Mutex(n).IsLocked(other.ctx); err != nil || is != locked {
			t.Errorf("locked: %v, %v; want %v", is, err, locked)
		}
	}
	want(false)
	g := u.take(u.Mutex(n).WithReentrantOwner("o"))
	want(true)
	if h, err := other.Mutex(n).Holders(other.ctx); err != nil || len(h) != 1 || h[0].Session != u.Session() ||
		h[0].Owner != "o" {
		t.Errorf("holders %+v, %v", h, err)
	}
	u.release(g)
	want(false)
}
