package forward

import (
	"fmt"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// OutcomeUnknown is the error for a command that was sent, but whose answer will not come or is
// not waited for. It wraps ErrUnknown and why.
func OutcomeUnknown(why error) error {
	return fmt.Errorf("cluster: %w: %w", backend.ErrUnknown, why)
}

// NeverSent is the error for a command that was not sent. It wraps ErrUnavailable and why.
func NeverSent(why error) error {
	return fmt.Errorf("cluster: %w: %w", backend.ErrUnavailable, why)
}
