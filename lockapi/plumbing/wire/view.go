package wire

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// QueryRequest converts q to a message.
func QueryRequest(q backend.Query) *lockdv1.InspectRequest {
	return &lockdv1.InspectRequest{
		Name: q.Name, Prefix: q.Prefix, After: q.After,
		PageSize: uint32(max(0, min(q.Limit, 1<<31-1))), Stale: q.Stale, Jobs: q.Jobs,
	}

}

// QueryOf converts a message to a query.
func QueryOf(r *lockdv1.InspectRequest) backend.Query {
	return backend.Query{
		Name: r.GetName(), Prefix: r.GetPrefix(), After: r.GetAfter(),
		Limit: int(min(r.GetPageSize(), 1<<31-1)), Stale: r.GetStale(), Jobs: r.GetJobs(),
	}
}

// ViewResponse converts v to a message. After pageSizeCutoff bytes it omits the remaining locks and
// sets More.
func ViewResponse(v backend.View) *lockdv1.InspectResponse {
	m := &lockdv1.InspectResponse{Index: uint64(v.Index), AtNanos: int64(v.At), More: v.More}
	m.Locks = slices.Grow(m.Locks, len(v.Locks))
	size := 0
	for i := range v.Locks {
		if size >= pageSizeCutoff {
			m.More = true
			break
		}
		l := LockMessage(&v.Locks[i])
		size += proto.Size(l)
		m.Locks = append(m.Locks, l)
	}
	return m
}

// LockMessage converts l to a message.
func LockMessage(l *api.LockView) *lockdv1.Lock {
	m := &lockdv1.Lock{
		Name: l.Name, Kind: lockdv1.Kind(l.Kind), Limit: uint32(l.Limit), Holds: l.Holds, Waits: l.Waits,
		PermitsHeld: uint32(l.PermitsHeld),
	}
	for _, limit := range l.OnlyLimits {
		m.OnlyLimits = append(m.OnlyLimits, uint32(limit))
	}
	m.Holders, m.Waiters = slices.Grow(m.Holders, len(l.Holders)), slices.Grow(m.Waiters, len(l.Waiters))
	for i := range l.Holders {
		h := &l.Holders[i]
		m.Holders = append(m.Holders, &lockdv1.Holder{
			Session: uint64(h.Session), Label: h.Label, Identity: h.Identity, Owner: h.Owner, Mode: lockdv1.Mode(h.Mode),
			Permits: uint32(h.Permits), Count: h.Count, Token: uint64(h.Token),
			HeldNanos: int64(h.Held), ExpiresNanos: int64(h.Expires),
			Listens: h.Listens, Recalled: h.Recalled,
		})
	}
	for i := range l.Waiters {
		w := &l.Waiters[i]
		m.Waiters = append(m.Waiters, &lockdv1.Waiter{
			Session: uint64(w.Session), Label: w.Label, Owner: w.Owner, Mode: lockdv1.Mode(w.Mode),
			Permits: uint32(w.Permits), Position: w.Position, WaitingNanos: int64(w.Waiting),
			Disconnected: w.Disconnected, Skipped: w.Skipped, Reenters: w.Reenters,
		})
	}
	for _, link := range l.WaitChain {
		m.Why = append(m.Why, linkMessage(link))
	}
	if v := &l.Stored; v.Value != "" {
		m.Stored = &lockdv1.Stored{Value: []byte(v.Value), Token: uint64(v.Token), AgeNanos: int64(v.Age)}
	}
	return m
}

// ViewOf converts a message to a view.
func ViewOf(m *lockdv1.InspectResponse) backend.View {
	v := backend.View{Index: api.Index(m.GetIndex()), At: api.Instant(m.GetAtNanos()), More: m.GetMore()}
	v.Locks = slices.Grow(v.Locks, len(m.GetLocks()))
	for _, l := range m.GetLocks() {
		v.Locks = append(v.Locks, LockOf(l))
	}
	v.Clock = api.WallTime(m.GetJobs().GetClockUnixNanos())
	for _, j := range m.GetJobs().GetJobs() {
		v.Jobs = append(v.Jobs, jobOf(j))
	}
	return v
}

// LockOf converts a message to a lock.
func LockOf(m *lockdv1.Lock) api.LockView {
	l := api.LockView{
		Name: m.GetName(), Kind: api.Kind(m.GetKind()), Limit: api.Permits(m.GetLimit()),
		Holds: m.GetHolds(), Waits: m.GetWaits(), PermitsHeld: api.Permits(m.GetPermitsHeld()),
	}
	for _, limit := range m.GetOnlyLimits() {
		l.OnlyLimits = append(l.OnlyLimits, api.Permits(limit))
	}
	l.Holders, l.Waiters = slices.Grow(l.Holders, len(m.GetHolders())), slices.Grow(l.Waiters, len(m.GetWaiters()))
	for _, h := range m.GetHolders() {
		l.Holders = append(l.Holders, api.HolderView{
			Session: api.SessionID(h.GetSession()), Label: h.GetLabel(), Owner: h.GetOwner(), Mode: api.Mode(h.GetMode()),
			Permits: api.Permits(h.GetPermits()), Count: h.GetCount(), Token: api.Token(h.GetToken()),
			Held: api.Duration(h.GetHeldNanos()), Expires: api.Duration(h.GetExpiresNanos()), Identity: h.GetIdentity(),
			Listens: h.GetListens(), Recalled: h.GetRecalled(),
		})
	}
	for _, w := range m.GetWaiters() {
		l.Waiters = append(l.Waiters, api.WaiterView{
			Session: api.SessionID(w.GetSession()), Label: w.GetLabel(), Owner: w.GetOwner(), Mode: api.Mode(w.GetMode()),
			Permits: api.Permits(w.GetPermits()), Position: w.GetPosition(), Waiting: api.Duration(w.GetWaitingNanos()),
			Disconnected: w.GetDisconnected(), Skipped: w.GetSkipped(), Reenters: w.GetReenters(),
		})
	}
	for _, link := range m.GetWhy() {
		l.WaitChain = append(l.WaitChain, linkOf(link))
	}
	if v := m.GetStored(); v != nil {
		l.Stored = api.Stored{Value: string(v.GetValue()), Token: api.Token(v.GetToken()), Age: api.Duration(v.GetAgeNanos())}
	}
	return l
}
