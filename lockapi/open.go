package lockapi

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// Open returns a client of the backend that rawURL names. The scheme selects the backend,
// whose package must be imported; the rest depends on the backend. The client's Close
// closes the backend. ctx is only used while opening.
//
// Open does not check that the service can be reached: later calls wait for it. The
// error is ErrInvalid for a wrong URL or wrong options, and ErrUnsupported for an unknown
// scheme, or a backend that lacks any of Options.Require.
func Open(ctx context.Context, rawURL string, o Options) (*Client, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("lockapi: open: %w", err)
	}
	b, err := backend.Open(ctx, rawURL)
	if err != nil {
		return nil, err
	}
	c, err := New(b, o)
	if err != nil {
		_ = b.Close()
		return nil, err
	}
	c.owned = true
	return c, nil
}
