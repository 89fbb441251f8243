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
		return nil, fmt.Errorf("local: %w: it needs Linux or macOS; use a cluster (lockd://) here", backend.ErrUnsupported)
	})
}

// Used tells whether a directory may have locks. To open one says why there are none.
func Used(string) bool { return true }
