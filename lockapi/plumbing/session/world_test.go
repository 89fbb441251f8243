package session_test

import (
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

const ttl = sessiontest.TTL

// A world adds this package's helpers to the shared ones.
type world struct{ *sessiontest.World }

func inWorld(t *testing.T, f func(t *testing.T, w *world)) {
	t.Helper()
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) { f(t, &world{w}) })
}

// clientOf returns a client of b that is closed with the world.
func (w *world) clientOf(b backend.Backend, o lockapi.Options) *lockapi.Client {
	w.T.Helper()
	c, err := lockapi.New(w.Clocked(b), o)
	if err != nil {
		w.T.Fatal(err)
	}
	w.Clients = append(w.Clients, c)
	return c
}

func TestMain(m *testing.M) { leaktest.Main(m) }
