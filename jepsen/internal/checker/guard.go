package checker

import (
	"math"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// IsGuarded reports whether a history uses guarded names, which lockd also locks in Redis.
func IsGuarded(h history.History) bool {
	return slices.ContainsFunc(h, func(o history.Op) bool {
		return o.Guard != 0 || o.Code == history.Guarded || o.Code == history.Unconfirmed
	})
}

// WithoutGuard returns what a history of guarded names proves about their holders. It shows nothing
// of Redis, which can keep a free name from being granted, and can have a grant revoked. So only
// the grants count, and what can end them. Even a revoked one blocks its name for Op.Guard.
func WithoutGuard(h history.History) history.History {
	kept := slices.DeleteFunc(slices.Clone(h), func(o history.Op) bool {
		return o.Kind == history.Inspect || o.Code == history.Busy || o.Code == history.NotHeld
	})
	kept.Sort()
	next := 0
	released := make(map[grantKey]bool)
	for i := range h {
		next = max(next, h[i].ID+1)
		if h[i].Kind == history.Release && h[i].Status == history.OK {
			released[grantOf(&h[i])] = true
		}
	}
	type holder struct {
		session uint64
		name    string
	}
	first := make(map[holder]int64) // a reentrant acquire reports the confirmation of an earlier one
	var losses history.History
	for _, o := range kept {
		if !mayGrant(&o) {
			continue
		}
		of := holder{o.Session, o.Wants[0].Name}
		if _, known := first[of]; !known {
			first[of] = o.Call
		}
		if o.Guard != 0 && !released[grantOf(&o)] {
			losses = append(losses, history.Op{
				ID: next + len(losses), Client: o.Client, Kind: history.Loss, Session: o.Session, Grant: o.Grant,
				Call: min(first[of], math.MaxInt64-o.Guard) + o.Guard, Status: history.Unknown,
			})
		}
	}
	return append(kept, losses...)
}
