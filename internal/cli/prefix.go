package cli

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Overlap says how a lock in another's Overlaps blocks that name: `below "deploy/", which is held
// by anna since 14:02`, or `above "deploy/web", which is held by ...`.
func Overlap(name string, other *fsm.LockView, now time.Time) string {
	where := "above"
	if fsm.IsBelow(name, other.Name) {
		where = "below"
	}
	switch {
	case len(other.Holders) > 0:
		return fmt.Sprintf("%s %q, which is held by %s", where, other.Name, Holding(&other.Holders[0], now))
	case len(other.Waiters) > 0:
		w := &other.Waiters[0]
		who := fsm.Party{Session: w.Session, Label: w.Label, Owner: backend.GivenOwner(w.Owner)}
		return fmt.Sprintf("%s %q, which is requested by %s, waiting since %s",
			where, other.Name, Printable(who.String()), clock(now.Add(-time.Duration(w.Waiting)), now))
	}
	return fmt.Sprintf("%s %q, which is in use", where, other.Name)
}

// prefixBlocker is Blocker for the names that prefix locks tie to a lock.
func prefixBlocker(lock fsm.LockView, kind fsm.Kind, key string, now time.Time) string {
	all := lock.Overlaps
	for i := range all {
		if key != "" && len(all[i].Holders) > 0 && fsm.IsBelow(lock.Name, all[i].Name) {
			if n, _ := admin.NoteOf(&all[i].Holders[0]); n.KeyHash == fsm.HashHoldKey(key) {
				lock.Overlaps = all[i+1:] // the key opens this gate, and the outer ones
			}
		}
	}
	if other := lock.Obstacle(kind); other != nil {
		return Overlap(lock.Name, other, now)
	}
	return ""
}

// CheckPrefix returns a usage error unless name can be used with --recursive.
func CheckPrefix(name string) error {
	if err := backend.CheckPrefix(name); err != nil {
		return Usagef("--recursive: %w", err)
	}
	return nil
}
