package cli

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Taken completes the sentence "NAME is ..." for a taken name: `below "deploy/", which is held by
// anna since 14:02`.
func Taken(a api.Availability, now time.Time) string {
	if a.Holder != nil {
		return a.Describe(Holding(a.Holder, now))
	}
	return a.Describe(waiting(a, now))
}

// waiting describes the waiter that has taken a name.
func waiting(a api.Availability, now time.Time) string {
	who, _ := backend.BlockerOf(a)
	return Printable(who) + ", waiting" + since(a.Waiter.Waiting, now)
}

// withoutOwnHolds returns a lock without the manual holds that a request's hold key opens.
func withoutOwnHolds(lock api.LockView, want api.LockSpec, key string) *api.LockView {
	isOwn := func(l *api.LockView) bool {
		if key == "" || len(l.Holders) == 0 {
			return false
		}
		n, _ := admin.NoteOf(&l.Holders[0])
		return n.KeyHash == api.HashHoldKey(key)
	}
	all := lock.Overlaps
	for i := range all {
		if api.IsBelow(lock.Name, all[i].Name) && isOwn(&all[i]) {
			lock.Overlaps = all[i+1:] // the key opens this gate, and the outer ones
		}
	}
	if want.Kind != api.KindPrefix && want.Mode != api.Shared && isOwn(&lock) {
		lock.Holders, lock.Waiters = lock.Holders[1:], nil // the others wait for that hold
		lock.Limit = 1                                     // guests exclude each other, even with permits
	}
	return &lock
}

// AddPrefixFlag adds the --prefix that makes NAME a prefix lock. It has no variable: LOCKD_PREFIX
// filters listings, and the environment must never widen what a command locks.
func AddPrefixFlag(flags *pflag.FlagSet, prefix *bool, usage string) {
	flags.BoolVar(prefix, "prefix", false, usage+Experimental)
	flags.Lookup("prefix").Annotations = map[string][]string{TypedOnly: {}}
}

// CheckPrefix returns a usage error unless name can be used with --prefix.
func CheckPrefix(name string) error {
	if err := backend.CheckPrefix(name); err != nil {
		return Usagef("--prefix: %w", err)
	}
	return nil
}
