package usage

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// NearQuotas returns the quotas that are nearly used up. If several identities are short of a
// resource, it lists the one that uses the most.
func (t *Table) NearQuotas() (all []admin.QuotaUse) {
	var near [resources]admin.QuotaUse
	for _, value := range t.accounts.Range {
		a := value.(*Account)
		for r := range resources {
			used := a.used[r].Load()
			q := admin.QuotaUse{
				Identity: a.identity, Resource: resourceInfo[r].name, Used: int(used),
				Allowed: int(a.allowed(r, used, t.total[r].Load(), r.firstRefused())),
			}
			if q.Used > near[r].Used && fsm.IsNearQuota(q.Used, q.Allowed) {
				near[r] = q
			}
		}
	}
	for _, q := range near {
		if q.Used > 0 {
			all = append(all, q)
		}
	}
	return all
}

// firstRefused returns the lowest rank of the requests that need the resource.
func (r Resource) firstRefused() Rank {
	switch r {
	case Requests, Commands, RequestBytes, UnreadBytes:
		return Ordinary
	default:
		return Urgent
	}
}
