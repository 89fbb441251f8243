package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"google.golang.org/grpc/codes"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/trouble"
)

var _ backend.Diagnoser = (*Backend)(nil)

// The kinds of work that no particular waiter depends on.
var (
	workOpen    = trouble.Work{Kind: "open"}
	workRenew   = trouble.Work{Kind: "renew", Vital: true}
	workVerify  = trouble.Work{Kind: "verify"}
	workWatch   = trouble.Work{Kind: "watch"}
	workEnqueue = trouble.Work{Kind: "enqueue"}
	workDelete  = trouble.Work{Kind: "delete"}
	workRevoke  = trouble.Work{Kind: "revoke"}
)

// workHandOver is the work of passing a lock to its waiter.
func workHandOver(name string) trouble.Work { return trouble.Work{Kind: "hand over", Awaited: name} }

// workAwait is the work of waiting for a lock's release. It only reads, so its success must not
// clear the failure of a handoff: a full etcd still serves reads.
func workAwait(name string) trouble.Work { return trouble.Work{Kind: "await", Awaited: name} }

// workForeign is the wait for another program's key.
func workForeign(name string) trouble.Work { return trouble.Work{Kind: "wait", Blocked: name} }

// note records the outcome of an attempt.
func (b *Backend) note(w trouble.Work, err error) {
	switch {
	case err == nil:
		b.trouble.Note(w, nil)
	case codeOf(err) == codes.Canceled:
	case codeOf(err) == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded):
		b.trouble.Note(w, fmt.Errorf("etcd does not respond: %w", context.DeadlineExceeded))
	default:
		b.trouble.Note(w, b.advise(err))
	}
}

// Diagnose implements backend.Diagnoser. It returns etcd's last response to work that keeps
// failing.
func (b *Backend) Diagnose() error {
	if b.ctx.Err() != nil {
		return nil
	}
	return b.trouble.Diagnose()
}

// Stalled returns why a lock cannot be passed to its waiters in this process, or nil.
func (b *Backend) Stalled(name string) error { return b.trouble.Stalled(name) }

// ReportOutages implements backend.Diagnoser.
func (b *Backend) ReportOutages(l *slog.Logger) (stop func()) { return b.trouble.ReportOutages(l) }
