package session_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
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

// A pairWorld has two clients, and a handle on "x" from each.
type pairWorld struct {
	*sessiontest.World
	client, other *lockapi.Client
	line          *sessiontest.Line // the client's
	mine, theirs  *lockapi.Mutex
}

func inPairWorld(t *testing.T, f func(t *testing.T, w pairWorld)) {
	t.Helper()
	sessiontest.InWorld(t, func(t *testing.T, world *sessiontest.World) {
		w := pairWorld{World: world}
		w.client, w.line = w.Client(lockapi.Options{TTL: time.Minute})
		w.other, _ = w.Client(lockapi.Options{TTL: time.Minute})
		w.mine, w.theirs = w.client.Mutex("x"), w.other.Mutex("x")
		f(t, w)
	})
}

func (w pairWorld) wantSent(op api.Op, want int) {
	w.T.Helper()
	synctest.Wait()
	if got := len(w.line.Sent(op)); got != want {
		w.T.Fatalf("sent %s %d times, want %d", op, got, want)
	}
}

func isClosed(c <-chan struct{}) bool {
	synctest.Wait()
	select {
	case <-c:
		return true
	default:
		return false
	}
}
