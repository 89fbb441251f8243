package redis

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
)

// A queueEntry is a process's position, as stored in Redis.
type queueEntry struct {
	id, owner string
	since     int64 // in microseconds
}

// readQueues returns the positions for the names that are held, first to last. Redlock has none.
func (m masters) readQueues(ctx context.Context, held map[string][]holder) (map[string][]queueEntry, error) {
	if len(m) > 1 || len(held) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	s := m[0]
	p := s.client.Pipeline()
	clock, queues := p.Time(ctx), make(map[string]*redis.MapStringStringCmd)
	for name := range held {
		queues[name] = p.HGetAll(ctx, s.prefix+queueKey+s.tagFor(s.prefix+name)+":"+name)
	}
	commands, _ := p.Exec(ctx)
	if err := firstError(commands); err != nil && !isDenial(err) { // an observer's ACL might lack the queues
		return nil, s.labeled(err)
	}
	all := make(map[string][]queueEntry)
	for name, queue := range queues {
		for id, value := range queue.Val() {
			numbers := parseNumbers(sharedPattern, value) // SINCE ENDS TTL
			if _, _, isID := parseExclusive(id + "0"); isID && numbers != nil && numbers[1] > clock.Val().UnixMilli() {
				all[name] = append(all[name], queueEntry{id: id, owner: parseOwner(value), since: numbers[0]})
			}
		}
		slices.SortFunc(all[name], func(a, b queueEntry) int { return cmp.Compare(a.since, b.since) })
	}
	return all, nil
}

// addWaiters adds this process's waiters to l, and one for each other process that has a position.
// This process's are where its own position is, or else last. b.mu is held.
func (b *Backend) addWaiters(l *api.LockView, n *name, queue []queueEntry) {
	own := slices.Concat(slices.Collect(maps.Values(n.waits))...)
	slices.SortFunc(own, func(a, b *acquire) int { return cmp.Compare(a.arrival, b.arrival) })
	add := func(w api.WaiterView) {
		w.Position, w.Waiting = uint32(len(l.Waiters)+1), api.NotRecorded
		l.Waiters = append(l.Waiters, w)
	}
	addOwn := func() {
		for _, a := range own {
			w := a.wants[slices.IndexFunc(a.wants, func(w api.LockSpec) bool { return w.Name == l.Name })]
			l.Kind, l.Limit = w.Kind, w.Limit
			add(api.WaiterView{Session: a.session.id, Label: a.session.label, Owner: a.owner, Mode: w.Mode, Permits: w.Permits})
		}
		own = nil
	}
	for _, e := range queue {
		if strings.HasPrefix(e.id, b.own()+":") {
			addOwn()
			continue
		}
		l.Kind = cmp.Or(l.Kind, api.KindLock)
		label := strings.TrimSuffix(strings.SplitN(e.id, ":", 4)[3], ":")
		add(api.WaiterView{Label: label, Owner: e.owner, Mode: api.Exclusive})
	}
	addOwn()
}
