package manager

import (
	"context"
	"time"
)

// Observe is observe, for tests.
func (h *Histogram) Observe(d time.Duration) { h.observe(d) }

// DoUnder is the part of Manager.Do that follows the acquire.
func (h *Hold) DoUnder(ctx context.Context, f func(context.Context) error) error {
	return doUnder(ctx, h.grants, f)
}
