package clientcerts

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/lockapi/admin"
)

const (
	// retiredAfter is how long an unused certificate is remembered. It covers a weekly job.
	retiredAfter = 8 * 24 * time.Hour
	// movedAfter is the same if its name has a newer certificate at another address. It covers a
	// daily job, even when daylight saving time ends.
	movedAfter = 26 * time.Hour
)

// InUse combines the lists of several nodes, and omits the certificates that have been replaced.
// The earliest expiry comes first.
func InUse(lists []admin.ClientCertificate, now time.Time) (all []admin.ClientCertificate) {
	for _, named := range mergeByName(lists) {
		for _, c := range named {
			if !slices.ContainsFunc(named, func(next *admin.ClientCertificate) bool { return replaces(next, c, now) }) {
				all = append(all, *c)
			}
		}
	}
	slices.SortFunc(all, func(a, b admin.ClientCertificate) int {
		return cmp.Or(a.Until.Compare(b.Until), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Host, b.Host))
	})
	return all
}

// Problem describes a certificate that was used after it became due, and otherwise returns "". A
// client that has not connected since then might have renewed it on time.
func Problem(c *admin.ClientCertificate, now time.Time) string {
	if c.Used.Before(c.Due) {
		return ""
	}
	return expiry.Deadline{Due: c.Due, Until: c.Until, CA: c.CA}.Warning(fmt.Sprintf("client %q", c.Name), now).Text
}

// mergeByName returns one element for each host and certificate.
func mergeByName(lists []admin.ClientCertificate) map[string][]*admin.ClientCertificate {
	type use struct {
		client
		issued, until int64
	}
	merged := make(map[use]*admin.ClientCertificate)
	byName := make(map[string][]*admin.ClientCertificate)
	for _, c := range lists {
		key := use{client{c.Name, c.Host}, c.Issued.Unix(), c.Until.Unix()}
		m := merged[key]
		if m == nil {
			merged[key] = &c
			byName[c.Name] = append(byName[c.Name], &c)
			continue
		}
		if c.First.Before(m.First) {
			m.First = c.First
		}
		if c.Last.After(m.Last) {
			m.Last = c.Last
		}
		if c.Used.After(m.Used) {
			m.Used = c.Used
		}
	}
	return byName
}

// replaces reports whether next has replaced a certificate of the same name.
//
// At the same address it has, unless the old one was presented again: two hosts can be behind one
// proxy. Another address is either the same client in a new pod, or a second host, and only time
// can tell. A renewal just after the due date is automated, and needs no day of alerts.
func replaces(next, old *admin.ClientCertificate, now time.Time) bool {
	switch {
	case !isNewer(next, old):
		return false
	case next.Host == old.Host && next.First.After(old.Last):
		return true
	case !next.Used.After(old.Used) || !next.Used.Before(next.Due):
		return false
	case now.Before(old.Due):
		return now.Sub(old.Used) > movedAfter
	}
	// A minute is allowed for the age of the lists, and for differences between the nodes' clocks.
	return now.Sub(old.Used) > max(time.Minute, min(movedAfter, old.Used.Sub(old.Due)))
}

// isNewer compares by date of issue, because a renewal can have a shorter lifetime.
func isNewer(a, b *admin.ClientCertificate) bool {
	return cmp.Or(a.Issued.Compare(b.Issued), a.Until.Compare(b.Until)) > 0
}

// isRetired reports whether a certificate should be forgotten. If its last use was before it became
// due, that happens before it expires.
func isRetired(c *admin.ClientCertificate, now time.Time) bool {
	return now.Sub(c.Used) > min(retiredAfter, notice(c))
}

func notice(c *admin.ClientCertificate) time.Duration { return c.Until.Sub(c.Due) }
