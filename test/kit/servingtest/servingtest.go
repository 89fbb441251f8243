// Package servingtest lets a test's backend stand in for a node.
package servingtest

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving"
)

// FuncsOf returns those methods of a node that b has, for service.Options.Node.
func FuncsOf(b backend.Backend) *serving.Funcs {
	f := new(serving.Funcs)
	if n, ok := b.(interface {
		Submit(api.Command, func(api.Key, api.Result, error))
	}); ok {
		f.Submit = n.Submit
	}
	if n, ok := b.(interface {
		Subscribe(backend.Attachment, func(*api.Outcome) bool, func(error)) func()
	}); ok {
		f.Subscribe = n.Subscribe
	}
	if n, ok := b.(interface{ Expiry() api.Instant }); ok {
		f.Expiry = n.Expiry
	}
	if n, ok := b.(interface{ LastTokenAt(time.Time) api.Token }); ok {
		f.LastTokenAt = n.LastTokenAt
	}
	if n, ok := b.(interface{ LeaderChanges() <-chan struct{} }); ok {
		f.LeaderChanges = n.LeaderChanges
	}
	if n, ok := b.(interface {
		Status(context.Context) (admin.Status, error)
	}); ok {
		f.Status = n.Status
	}
	if n, ok := b.(interface{ Health() error }); ok {
		f.Health = n.Health
	}
	if n, ok := b.(interface{ Ready() error }); ok {
		f.Ready = n.Ready
	}
	f.Operator, _ = b.(admin.Operator)
	f.Watcher, _ = b.(backend.Watcher)
	return f
}
