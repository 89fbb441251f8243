package remote

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
)

// openConfigured opens the service that the lockd command would use without flags. That can be
// another backend: if the two resolved the configuration differently, both could hold one lock.
func openConfigured(ctx context.Context) (backend.Backend, error) {
	given, err := clientconfig.FromEnvironment()
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w: %w", backend.ErrInvalid, err)
	}
	c, err := clientconfig.Resolve(given, "")
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w: %w", backend.ErrInvalid, err)
	}
	if c.Backend != "" {
		return backend.Open(ctx, c.URL())
	}
	fleet, err := c.Fleet.Client()
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w: %w", backend.ErrInvalid, err)
	}
	b, err := Open(c.Endpoints, Options{
		TLS: certs.Files{CA: c.CA, Cert: c.Cert, Key: c.Key}, Credentials: fleet, AuthTokenFile: c.AuthTokenFile,
		EndpointsOnly: c.IsEndpointsOnly(), source: c.Source(),
	})
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w", c.Blame(err))
	}
	return b, nil
}
