//go:build !linux && !darwin

package local

import (
	"context"
	"fmt"
	"net/url"

	"github.com/lockd-io/lockd/lockapi/backend"
)

func init() {
	backend.Register("local", func(context.Context, *url.URL) (backend.Backend, error) {
		return nil, fmt.Errorf("local: %w: requires Linux or macOS; use a cluster (lockd://) instead", backend.ErrUnsupported)
	})
}

// Used reports whether a directory may contain locks. It is always true here, so that opening the
// directory reports why it is unsupported.
func Used(string) bool { return true }
