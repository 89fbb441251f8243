package top

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

const (
	path = "/v1/overview"
	// requiredField is in every page. A node of 0.1.0 omits it, and its pages would pass for
	// current during an outage.
	requiredField = "heartbeat_ms"
)

// An update is a page, or the reason why no node responds. With neither, it is a heartbeat: the
// last page still holds.
type update struct {
	page *overview.Page
	lock string // the lock whose details were requested
	err  error
}

// A stream delivers pages from one node at a time, and fails over to the next.
type stream struct {
	nodes    *operator.Client
	endpoint atomic.Int64 // index of the last endpoint that responded

	lock    string
	updates chan update // replaced along with lock, so that no stale page arrives
	stop    context.CancelFunc
}

// follow streams pages until ctx ends, with the details of a lock unless it is "".
func (s *stream) follow(ctx context.Context, lock string) {
	if s.stop != nil {
		if lock == s.lock {
			return
		}
		s.stop()
	}
	ctx, s.stop = context.WithCancel(ctx)
	updates := make(chan update)
	s.lock, s.updates = lock, updates
	send := func(u update) error {
		select {
		case updates <- u:
		case <-ctx.Done():
		}
		return nil
	}
	read := func(i int, endpoint string) (received bool, err error) {
		err = s.nodes.ReadWithHeartbeats(ctx, endpoint, path+"?lock="+url.QueryEscape(lock), func(e operator.Event) error {
			page, err := parse(e.Data)
			if err != nil {
				return err
			}
			received = true
			s.endpoint.Store(int64(i))
			return send(update{page: page, lock: lock})
		}, func() {
			if received { // otherwise the last page is another node's
				_ = send(update{})
			}
		})
		return received, err
	}
	go func() { // Each fails only when ctx ends
		_ = s.nodes.Each(ctx, int(s.endpoint.Load()), read, func(err error) error { return send(update{err: err}) })
	}()
}

func fetch(ctx context.Context, nodes *operator.Client) (*overview.Page, []byte, error) {
	return operator.Fetch[*overview.Page](ctx, nodes, path, requiredField)
}

func parse(raw []byte) (*overview.Page, error) {
	return operator.Decode[*overview.Page](raw, requiredField)
}

// reasons lists why each endpoint failed.
func reasons(err error) string {
	unreached, ok := errors.AsType[*remote.UnreachedError](err)
	if !ok {
		return err.Error()
	}
	var all []string
	for _, e := range unreached.Endpoints {
		all = append(all, fmt.Sprintf("%s: %v", e.Endpoint, e.Err))
	}
	return strings.Join(all, "; ")
}
