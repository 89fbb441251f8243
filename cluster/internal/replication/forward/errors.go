package forward

import (
	"fmt"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// OutcomeUnknown returns the error for a command that was sent but will not get a response. It
// wraps ErrUnknown and why.
func OutcomeUnknown(why error) error {
	return fmt.Errorf("cluster: %w: %w", backend.ErrUnknown, why)
}

// NeverSent returns the error for a command that was not sent. It wraps ErrUnavailable and why.
func NeverSent(why error) error {
	return fmt.Errorf("cluster: %w: %w", backend.ErrUnavailable, why)
}
