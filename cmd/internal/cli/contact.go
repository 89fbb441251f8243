package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	// connectTimeoutDefault is how long a command looks for a node with a leader. That is not
	// waiting for the lock, and does not count against --wait: a tick during an election would
	// otherwise be lost on every host.
	connectTimeoutDefault = 30 * time.Second
	// contactPause is the delay after a probe that has reached no node.
	contactPause = 100 * time.Millisecond
)

// AddConnectTimeout adds --connect-timeout, for a command that calls Contact.
func (s *Service) AddConnectTimeout(command *cobra.Command) {
	command.Flags().DurationVar(&s.connectTimeout, "connect-timeout", connectTimeoutDefault,
		"how long to look for a node with a leader, before any wait for the lock")
}

// ConnectTimeout returns how long to look for a node with a leader.
func (s *Service) ConnectTimeout() time.Duration {
	return cmp.Or(s.connectTimeout, connectTimeoutDefault)
}

// CheckConnectTimeout returns a usage error unless --connect-timeout is positive.
func (s *Service) CheckConnectTimeout() error {
	if s.connectTimeout <= 0 {
		return Usagef("--connect-timeout %v: must be positive", s.connectTimeout)
	}
	return nil
}

// Contact waits for a node with a leader, for at most ConnectTimeout. probe is a read that needs a
// leader. It is retried while it reaches no node: on a host that is booting, names do not resolve
// yet, and connections are refused. Contact returns the probe's error, unless that is a denial by
// the policy.
func (s *Service) Contact(ctx context.Context, probe func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.ConnectTimeout())
	defer cancel()
	var unreached error
	for {
		switch err := probe(ctx); {
		case errors.As(err, new(*remote.UnreachedError)):
			if unreached == nil || ctx.Err() == nil { // the deadline would hide the earlier reason
				unreached = err
			}
		case errors.Is(err, context.DeadlineExceeded) && s.Endpoints() != nil:
			return Error(ExitUnavailable,
				fmt.Errorf("%w within %v at %s; run lockd status", lockapi.ErrUnavailable, s.ConnectTimeout(), s))
		case errors.Is(err, lockapi.ErrForbidden):
			return nil // the command's own request says which right is missing
		default:
			return err
		}
		if !wait.For(ctx, nil, contactPause) {
			return unreached
		}
	}
}
