package cli

import (
	"context"
	"os"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

type unreachable struct {
	backend.Backend
	why error
}

func (u unreachable) Reach(ctx context.Context) error {
	<-ctx.Done()
	return &remote.UnreachedError{Endpoints: []remote.EndpointError{{Endpoint: "a:1", Err: u.why}}}
}

// An operator's command gives up on a silent network, but not on a node that is full.
func TestAwaitNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for why, fails := range map[error]bool{os.ErrDeadlineExceeded: true, backend.ErrOverloaded: false} {
			if err := AwaitNode(t.Context(), unreachable{why: why}); (err != nil) != fails {
				t.Errorf("%v: %v", why, err)
			}
		}
	})
}
