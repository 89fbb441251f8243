package lockapi_test

import (
	"testing"

	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

const ttl = sessiontest.TTL

// A world adds this package's helpers to the shared ones.
type world struct{ *sessiontest.World }

func inWorld(t *testing.T, f func(t *testing.T, w *world)) {
	t.Helper()
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) { f(t, &world{w}) })
}
