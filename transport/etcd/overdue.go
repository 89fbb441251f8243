package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// send sends a request to the state machine. If it waits for a leader for so long that its client
// might have retried it and locked the same key again, it is withdrawn. A transaction is then sent
// again, on the condition that its keys are older than any such retry (S28).
func (s *server) send(
	ctx context.Context, identity string, r *keyspace.Request, expires api.Instant,
) (*keyspace.Response, error) {
	arrived := service.SetEndsHolds(ctx, canEndNewerHold(r))
	a, err := s.service.Agent.Keyspace(ctx, identity, r, expires)
	if !errors.Is(err, caller.ErrGone) || r.Kind != keyspace.Transact {
		return a, err
	}
	sent := errors.Is(err, backend.ErrUnknown)
	// Only a delete's result shows whether the first attempt has executed.
	if sent && (len(r.Txn.Then) != 1 || r.Txn.Then[0].Kind != keyspace.Delete) {
		return nil, err
	}
	service.SetEndsHolds(ctx, false)
	conditional := ifUnchangedSince(r, keyspace.Revision(s.service.LastTokenBeforeRetry(arrived)))
	a, retryErr := s.service.Agent.Keyspace(ctx, identity, conditional, expires)
	switch {
	case retryErr != nil:
		return nil, fmt.Errorf("%w: %w", err, retryErr)
	case a.Code != keyspace.OK && !sent:
		return a, nil
	case a.Code != keyspace.OK, !a.Succeeded, sent && a.Results[0].Count == 0:
		return nil, err
	}
	return a, nil
}

// canEndNewerHold reports whether a request can delete or overwrite a key that is created after
// its arrival. Clients can reuse keys, values and even lease IDs, but not revisions.
func canEndNewerHold(r *keyspace.Request) bool {
	writes := func(o keyspace.Op) bool { return o.Kind != keyspace.Get }
	writesAnyRevision := func(o keyspace.Op) bool {
		return writes(o) && !slices.ContainsFunc(r.Txn.If, func(c keyspace.Compare) bool {
			return namesRevision(c) && (c.Interval == o.Interval || o.End == "" && c.Has(o.Key))
		})
	}
	return r.Kind == keyspace.Revoke || slices.ContainsFunc(r.Txn.Else, writes) ||
		slices.ContainsFunc(r.Txn.Then, writesAnyRevision)
}

// mightFollowRetry reports whether a revision might have been written after the client of ctx's
// request has retried it.
func (s *server) mightFollowRetry(ctx context.Context, written keyspace.Revision) bool {
	arrived := service.SetEndsHolds(ctx, false)
	return !arrived.IsZero() && time.Since(arrived) > caller.RetryAfter &&
		api.Token(written) > s.service.LastTokenBeforeRetry(arrived)
}

// namesRevision reports whether a comparison requires a certain revision of a key, or its absence.
func namesRevision(c keyspace.Compare) bool {
	switch c.Field {
	case keyspace.FieldCreated, keyspace.FieldModified:
		return c.Relation == keyspace.Equal || c.Relation == keyspace.Less
	case keyspace.FieldVersion:
		return c.Relation == keyspace.Equal && c.Number == 0
	default:
		return false
	}
}

// ifUnchangedSince returns a transaction's Then branch, with the further condition that no key that
// it writes was modified after a revision.
func ifUnchangedSince(r *keyspace.Request, last keyspace.Revision) *keyspace.Request {
	conditional := *r
	conditional.Txn = keyspace.Txn{If: slices.Clone(r.Txn.If), Then: r.Txn.Then}
	for _, o := range r.Txn.Then {
		if o.Kind != keyspace.Get {
			conditional.Txn.If = append(conditional.Txn.If, keyspace.Compare{
				Interval: o.Interval, Field: keyspace.FieldModified, Relation: keyspace.Less, Number: int64(last) + 1,
			})
		}
	}
	return &conditional
}
