package remote

import (
	"context"

	"github.com/lockd-io/lockd/internal/dial"
)

// resolve returns an endpoint's addresses. The name is resolved every time, because nodes move.
func (b *Backend) resolve(ctx context.Context, endpoint string) []string {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	all := dial.Resolve(ctx, b.options.lookup, endpoint)
	b.book.setAddresses(endpoint, all)
	return all
}
