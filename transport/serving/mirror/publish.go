package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

// A publisher writes the hashes of published names while the node leads.
//
// Every write also increments a counter in Redis, and so does a check every second. If the counter
// has not risen, Redis was flushed or has returned to an older state. A sweep then rewrites all
// hashes, as one does before they expire. Its pages alternate with the names that have changed.
type publisher struct {
	*Mirror
	cluster string

	count    int64 // the counter's last value
	checkDue bool
	sweep    sweep
	swept    time.Time // when the last sweep began
}

// run publishes the marked names until ctx is done. It checks the counter first, and then every
// checkPeriod.
func (p *publisher) run(ctx context.Context) {
	checks := time.NewTicker(checkPeriod)
	defer checks.Stop()
	defer p.troubles.clear()
	p.checkDue = true
	for failures := 0; ; {
		names := p.changed.take()
		if p.publish(ctx, names) == nil {
			failures = 0
		} else {
			p.changed.add(names...)
			wait.For(ctx, nil, wait.Backoff(failures, retryMin, retryMax))
			failures++
		}
		select {
		case <-checks.C:
			p.changed.add(p.troubles.due()...)
			p.checkDue = true
		case <-p.changed.wake:
		case <-ctx.Done():
			return
		}
	}
}

// publish writes the holders of the names, and a page of the sweep. After an error it can be
// retried with the same names.
func (p *publisher) publish(ctx context.Context, names []string) error {
	notices := make([]notice, 0, len(names))
	for _, name := range names {
		v, err := p.node.Inspect(ctx, backend.Query{Name: name, Stale: true})
		if err != nil {
			return err
		}
		notices = append(notices, noticeOf(&v.Locks[0], v.Index))
	}
	if err := p.write(ctx, notices); err != nil {
		return err
	}
	if p.sweep.done() && (p.changed.missed.Swap(false) || time.Since(p.swept) >= publishedLife/3) {
		p.sweep, p.swept = sweep{prefixes: p.prefixes}, time.Now()
	}
	if p.sweep.done() {
		return nil
	}
	return p.publishPage(ctx)
}

func (p *publisher) publishPage(ctx context.Context) error {
	rest := p.sweep
	page, err := rest.next(ctx, p.node)
	if err != nil {
		return err
	}
	notices := make([]notice, len(page.Locks))
	for i := range page.Locks {
		notices[i] = noticeOf(&page.Locks[i], page.Index)
	}
	if err := p.write(ctx, notices); err != nil {
		return err
	}
	p.sweep = rest
	p.changed.signal()
	return nil
}

func (p *publisher) write(ctx context.Context, notices []notice) error {
	if len(notices) == 0 && !p.checkDue {
		return nil
	}
	results, count, err := p.server.publish(ctx, p.cluster, p.self, notices)
	if err != nil {
		return err
	}
	for i, r := range results {
		if n := &notices[i]; r.err != nil {
			p.troubles.add(p.log, n.name, n.holders > 0, fmt.Errorf("cannot be published: %w", r.err))
		} else {
			p.troubles.remove(n.name)
			p.published.Add(uint64(r.value))
		}
	}
	if count != 0 && count <= p.count { // without a counter, only the periodic sweep repairs a loss
		p.changed.missed.Store(true)
	}
	p.count, p.checkDue = cmp.Or(count, p.count), false
	return nil
}

// A sweep is a position in the list of the names in use under some prefixes.
type sweep struct {
	prefixes []string // those that remain
	after    string   // within the first
}

func (s *sweep) done() bool { return len(s.prefixes) == 0 }

// next returns at most batchMax locks, and advances past them.
func (s *sweep) next(ctx context.Context, node Node) (backend.View, error) {
	page, err := node.Inspect(ctx, backend.Query{Prefix: s.prefixes[0], After: s.after, Limit: batchMax, Stale: true})
	switch {
	case err != nil:
	case page.More:
		s.after = page.Locks[len(page.Locks)-1].Name
	default:
		*s = sweep{prefixes: s.prefixes[1:]}
	}
	return page, err
}

// A notice is what is published about a name.
type notice struct {
	name    string
	index   api.Index // of the state that it describes
	holders uint32
	permits uint64 // in use, of a semaphore
	limit   api.Permits

	// These describe the latest holder, and are zero if the name is free.
	token              api.Token
	label, owner, mode string
}

func noticeOf(l *api.LockView, index api.Index) notice {
	n := notice{name: l.Name, index: index, holders: l.Holds, permits: uint64(l.PermitsHeld), limit: l.Limit}
	var latest *api.HolderView
	for i := range l.Holders {
		h := &l.Holders[i]
		if h.Token > n.token {
			latest, n.token = h, h.Token
		}
	}
	if latest != nil {
		n.label, n.mode = display.Holder(latest), backend.ModeName(latest.Mode)
		if !latest.ByValue { // any client that knows a value can release its lock
			n.owner, _ = admin.OwnerOf(latest)
		}
	}
	return n
}
