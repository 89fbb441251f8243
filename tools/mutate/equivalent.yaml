# Mutants that cannot change behavior. An entry quotes a whole line, without its indentation, which
# must occur once in its file. The operator is the one that the mutant inserts.

cluster/internal/disk/storage/async_sync.go:
  - line: 'if f.first > 0 {'
    operator: '>='
    reason: first-1 then wraps around, and bounds nothing

cluster/internal/disk/storage/snapshots.go:
  - line: 'if newest > p.index {'
    operator: '>='
    reason: the loop has excluded equality

cluster/internal/membership/failover.go:
  - line: 'if node.ID < m.ID {'
    operator: '<='
    reason: IDs are unique
  - line: 'if r.Check.Index > own || r.Check.Index == own && node.ID < m.ID {'
    operator: '<='
    reason: IDs are unique

cluster/internal/replication/leader/proposal.go:
  - line: 'if e.done.Applied > p.last.Applied {'
    operator: '>='
    reason: no two entries have the same index

cmd/lockd/internal/child/terminal.go:
  - line: 'if at > 0 && (at == command || at != own && errors.Is(unix.Kill(-at, 0), unix.ESRCH)) {'
    operator: '>='
    reason: kill(2) takes group 0 for the caller's own, which is alive

fsm/api/number.go:
  - line: 'if sum := i + Instant(d); sum >= i || d < 0 {'
    operator: '<='
    reason: sum equals i if d is 0

fsm/api/write.go:
  - line: 'if len(c.Writes) > 1 {'
    operator: '>='
    reason: only a shortcut

fsm/apply.go:
  - line: 'if e.Term == s.term && e.Now > s.now {'
    operator: '>='
    reason: it assigns the same time

fsm/deadlock.go:
  - line: 'return a.Session < b.Session'
    operator: '<='
    reason: they differ
  - line: 'return a.Grant < b.Grant'
    operator: '<='
    reason: they differ
  - line: 'if visited := s.searched.limit - s.visitsLeft; visited > 0 {'
    operator: '>='
    reason: only a shortcut
  - line: 'if s.nested.Len() > 0 {'
    operator: '>='
    reason: only a shortcut

fsm/etcd.go:
  - line: 'return a.name < b.name'
    operator: '<='
    reason: they differ

fsm/expiry.go:
  - line: 'return t.at < u.at'
    operator: '<='
    reason: they differ
  - line: 'return t.kind < u.kind'
    operator: '<='
    reason: they differ
  - line: 'return t.number < u.number'
    operator: '<='
    reason: no two timers are equal

fsm/grant.go:
  - line: 'return a.session < b.session'
    operator: '<='
    reason: they differ
  - line: 'return a.id < b.id'
    operator: '<='
    reason: they differ

fsm/grant_reentry.go:
  - line: 'return a.spec.Name < b.spec.Name'
    operator: '<='
    reason: they differ

fsm/hooks.go:
  - line: 'if s.placeholders.Len() > 0 {'
    operator: '>='
    reason: only a shortcut
  - line: 'if s.listeners.Len() > 0 {'
    operator: '>='
    reason: only a shortcut
  - line: 'if s.nested.Len() > 0 {'
    operator: '>='
    reason: only a shortcut

fsm/lock.go:
  - line: 'return h.session < o.session'
    operator: '<='
    reason: they differ
  - line: 'return h.kind < o.kind'
    operator: '<='
    reason: they differ

fsm/queue.go:
  - line: 'return a.sender < b.sender'
    operator: '<='
    reason: they differ
  - line: 'return a.spec.Name < b.spec.Name'
    operator: '<='
    reason: they differ

fsm/valuehold.go:
  - line: 'if len(c.Writes) > 1 {'
    operator: '>='
    reason: only a shortcut
  - line: 'if len(s.reservations) > 0 {'
    operator: '>='
    reason: only a shortcut

fsm/session.go:
  - line: 'if deadline := s.now.Add(ss.ttl); deadline > ss.deadline {'
    operator: '>='
    reason: only a shortcut

fsm/session_window.go:
  - line: 'if size <= s.budget.scan {'
    operator: '<'
    reason: an index finds the same

fsm/view.go:
  - line: 'if l.waiting > 0 {'
    operator: '>='
    reason: only a shortcut

fsm/view_lookup.go:
  - line: 'if g.until != 0 && (!any || g.until < first) {'
    operator: '<='
    reason: it assigns the same time

lockapi/local/watch.go:
  - line: 'if len(b.woken) == 0 {'
    operator: '<'
    reason: only a shortcut

lockapi/plumbing/session/check.go:
  - line: 'case q.MinHold < 0 || api.Duration(q.MinHold) > api.MaxHoldMax || q.MaxHold != 0 && q.MinHold > q.MaxHold:'
    operator: '<='
    reason: MinHold is not 0 here

lockapi/plumbing/session/event.go:
  - line: 'for s.seen = e; len(s.ahead) > 0; s.seen++ {'
    operator: '>='
    reason: an empty map ends the loop too

lockapi/plumbing/session/expire.go:
  - line: 'if s.held > 0 && now >= s.lease.Deadline() {'
    operator: '>='
    reason: no grant is interrupted if none is held
  - line: 'func (h grantHeap) Less(i, k int) bool { return h[i].until < h[k].until }'
    operator: '<='
    reason: equal deadlines expire together

lockapi/plumbing/session/extend.go:
  - line: 'if g.until == 0 || until <= g.until {'
    operator: '<'
    reason: it would store the same deadline

lockapi/plumbing/session/grant_state.go:
  - line: 'if s.validUntil(g) < s.renewals.nextCheck {'
    operator: '<='
    reason: the loop wakes at that time anyway

lockapi/plumbing/session/grant.go:
  - line: 'if len(specs) > 1 {'
    operator: '>='
    reason: rest would be empty instead of nil

lockapi/plumbing/session/pending/table.go:
  - line: 't.lastID++'
    operator: '--'
    reason: IDs only need to be unique
