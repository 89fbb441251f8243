package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Inspect implements backend.Backend. Holders are read from Redis, even if q.Stale is set. For
// other processes it shows the label and the owner (for a hold that it cannot parse, its text as
// the owner), and one waiter for each that has a position. Lists include only names that lockd
// holds.
func (b *Backend) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := ctx.Err(); err != nil {
		return backend.View{}, fmt.Errorf("redis: %w: %w", backend.ErrUnavailable, err)
	}
	if err := q.Validate(); err != nil {
		return backend.View{}, err
	}
	if q.Jobs {
		return backend.View{}, fmt.Errorf("redis: %w: jobs need a lockd cluster, or local://", backend.ErrUnsupported)
	}
	names, more, err := b.page(ctx, q)
	b.note(workList, err)
	if err != nil {
		return backend.View{}, b.failure(err)
	}
	held, err := b.masters.readHolders(ctx, names)
	var queues map[string][]queueEntry
	if err == nil {
		queues, err = b.masters.readQueues(ctx, held)
	}
	b.note(workRead, err)
	if err != nil {
		return backend.View{}, b.failure(err)
	}
	if err := b.lockFresh(ctx, 0); err != nil {
		return backend.View{}, b.failure(err)
	}
	defer b.mu.Unlock()
	read := b.apply(api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	b.flush()
	v := backend.View{Index: read.Index, At: read.At, More: more}
	for _, of := range names {
		l := b.view(of, held[of], queues[of])
		if l.Kind != 0 || q.Name != "" {
			v.Locks = append(v.Locks, l)
		}
	}
	return v, nil
}

// page returns one page of names, sorted.
func (b *Backend) page(ctx context.Context, q backend.Query) (names []string, more bool, err error) {
	if q.Name != "" {
		return []string{q.Name}, false, nil
	}
	if names, err = b.masters.names(ctx, q.Prefix); err != nil {
		return nil, false, err
	}
	b.mu.Lock()
	for of, n := range b.names {
		if len(n.waits) > 0 {
			names = append(names, of)
		}
	}
	b.mu.Unlock()
	names, more = q.Page(names)
	return names, more, nil
}

// view describes a name, given its holders and its queue in Redis. b.mu is held.
func (b *Backend) view(of string, parts []holder, queue []queueEntry) api.LockView {
	l := api.LockView{Name: of}
	n := b.names[of]
	if n == nil {
		n = &name{}
	}
	for i := range parts {
		p := &parts[i]
		v := api.HolderView{
			Mode: p.want.Mode, Permits: p.want.Permits, Count: 1, Token: p.token,
			Held: api.NotRecorded, Expires: api.Duration(p.life),
		}
		if fields := strings.SplitN(p.id, ":", 4); len(fields) == 4 && p.token != 0 {
			v.Label = strings.TrimSuffix(fields[3], ":")
			v.Owner = p.owner
			if fields[1] == minHoldOwner {
				v.Owner = "min hold"
			}
		} else {
			v.Owner = p.id
		}
		if p.foreign {
			v.Label = describeForeign(b.masters[0].prefix + of)
		}
		if p.token != 0 && strings.HasPrefix(p.id, b.own()+":") {
			at := slices.IndexFunc(n.holds, func(h *localHold) bool { return h.id == p.id })
			if at < 0 {
				continue // released in the meantime
			}
			h := n.holds[at]
			v.Session = h.session.id
			v.Label = h.session.label
			v.Owner = h.owner
			v.Count = uint32(h.count)
			v.Token, v.Held = h.token, b.machine.State.Now().Sub(h.since)
		}
		l.Kind, l.Limit = p.want.Kind, p.want.Limit
		l.Holders = append(l.Holders, v)
		l.PermitsHeld += v.Permits
	}
	b.addWaiters(&l, n, queue)
	l.Holds, l.Waits = uint32(len(l.Holders)), uint32(len(l.Waiters))
	slices.SortFunc(l.Holders, func(a, b api.HolderView) int { return cmp.Compare(a.Token, b.Token) })
	l.Holders, l.Waiters = l.Holders[:min(len(l.Holders), api.ListedMax)], l.Waiters[:min(len(l.Waiters), api.ListedMax)]
	return l
}
