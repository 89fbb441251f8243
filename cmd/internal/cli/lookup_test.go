package cli

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A resolvingBackend has two endpoints, of which one is looked up at a given time.
type resolvingBackend struct {
	*remote.Backend
	resolved time.Time
}

func (b resolvingBackend) Diagnose() error {
	endpoints := []remote.EndpointError{{Err: dnscache.ErrPending}, {Err: dnscache.ErrPending}}
	if !time.Now().Before(b.resolved) {
		endpoints[1].Err = nil
	}
	return &remote.UnreachedError{Endpoints: endpoints}
}

func TestAwaitLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, takes := range []time.Duration{0, 2 * readTimeout, time.Hour} {
			waited := awaitLookup(t.Context(), resolvingBackend{resolved: time.Now().Add(takes)})
			assert.Equal(t, min(takes, dnscache.AwaitMax), waited)
		}
	})
}
