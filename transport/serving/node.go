// Package serving groups what stands between a node and its protocols: sessions (service, agent),
// rights and quotas (access, usage), and diagnostics (diagnose, overview). Package host
// hands them to the protocols, and package cluster/server connects them all.
//
// This package only defines what they need from a node. It must not depend on gRPC, because package
// cluster imports it.
package serving

import (
	"context"
	"log/slog"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// A Node is what cluster.Node.Serving returns. Package cluster documents its methods.
type Node interface {
	backend.Backend
	backend.Watcher
	backend.Diagnoser
	admin.Operator
	admin.ClientOperator
	Keyspace

	// For package service.
	Submit(c api.Command, respond func(api.Key, api.Result, error))
	Subscribe(a backend.Attachment, onEvent func(*api.Outcome) bool, respond func(error)) (cancel func())
	Expiry() api.Instant
	LastTokenAt(time.Time) api.Token

	// The node's view of the cluster.
	Health() error
	Ready() error
	WaitHealthy(context.Context) error
	Done() <-chan struct{}
	Status(context.Context) (admin.Status, error)
	Leader() (id, address string)
	LeaderChanges() <-chan struct{}
	HandOver(context.Context) error
	// StopLevel returns the level at which to log that a step of the stop has found no quorum.
	StopLevel() slog.Level

	// For diagnostics, notifications and the mirror.
	Follow(after api.Index) (*feed.Follower, error)
	Past(name string, limit int) feed.Past
	History() *history.Recorder
	Look(func(fsm.BriefView)) error
	LookAtCopy(func(fsm.BriefView)) error
	Confirmation(context.Context) admin.Confirmation
	MembersHealth(context.Context) []admin.NodeHealth
	ExamineMembers(context.Context) []admin.NodeHealth
	CheckDataDir() error
}

// Funcs are what package service uses of a node, beyond backend.Backend. FuncsOf sets all of them.
// They are fields so that a test can supply only some: without one, the service does what it does
// for a backend that is not a node.
type Funcs struct {
	// Submit runs a command without blocking a goroutine. It calls respond once, from any
	// goroutine, possibly before it returns.
	Submit func(c api.Command, respond func(api.Key, api.Result, error))
	// Subscribe attaches to a session without blocking a goroutine. It calls respond once. If the
	// attach succeeds, it calls onEvent for each event, one at a time, until cancel is called or
	// the session ends.
	Subscribe func(a backend.Attachment, onEvent func(*api.Outcome) bool, respond func(error)) (cancel func())
	// Expiry returns when a request that has just arrived becomes stale.
	Expiry func() api.Instant
	// LastTokenAt says which tokens had been issued at a recent time.
	LastTokenAt func(time.Time) api.Token
	// LeaderChanges returns a channel that is closed when the leader changes. Get the channel
	// before the status to avoid missing a change.
	LeaderChanges func() <-chan struct{}

	Status        func(context.Context) (admin.Status, error)
	Health, Ready func() error
	Operator      admin.Operator
	Watcher       backend.Watcher
}

// FuncsOf returns all of n's Funcs.
func FuncsOf(n Node) *Funcs {
	return &Funcs{
		Submit: n.Submit, Subscribe: n.Subscribe, Expiry: n.Expiry, LastTokenAt: n.LastTokenAt,
		LeaderChanges: n.LeaderChanges, Status: n.Status, Health: n.Health, Ready: n.Ready, Operator: n, Watcher: n,
	}
}

// A Keyspace provides access to etcd's keys.
type Keyspace interface {
	// ReadKeyspace returns a snapshot that includes everything acknowledged before the call or, if
	// stale is set, the node's local state.
	ReadKeyspace(ctx context.Context, stale bool) (*keyspace.View, error)
	// KeyspaceRevision returns the latest revision in the node's local state.
	KeyspaceRevision() keyspace.Revision
	// KeyspaceGaps returns the ranges of revisions that the local state has skipped, and a channel
	// that is closed when they change.
	KeyspaceGaps() ([]fsm.Gap, <-chan struct{})
	// NoneCreatedUntil reports whether no key in i was created at or before revision last. If so,
	// it also returns the latest revision and the number of keys in i. It reads only local state,
	// so false can also mean that the node is behind or that there are too many keys.
	NoneCreatedUntil(last keyspace.Revision, i keyspace.Interval) (now keyspace.Revision, count int64, none bool)
	// KeyspaceEvents waits for changes at or after revision from, and appends them to dst, never
	// splitting a revision. It does not wait if ctx is already done. It returns
	// keyspace.ErrCompacted if some changes are no longer retained, and backend.ErrClosed after the
	// last change of a stopped node.
	KeyspaceEvents(ctx context.Context, from keyspace.Revision, dst []*keyspace.Event) ([]*keyspace.Event, error)
}
