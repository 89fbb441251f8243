package diagnose

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/admin"
)

const (
	// quotaCheck warns long before the check "size" does: one identity gets under half of a limit.
	quotaCheck = "quota"
	// identitiesBatch is how many identities a poll examines while it blocks the state machine.
	identitiesBatch = 500
)

// findNearQuotas returns the cluster-wide quotas that are nearly used up. If several identities are
// short of a resource, it lists the one that uses the most.
func findNearQuotas(look func(func(fsm.BriefView)) error) (near []admin.QuotaUse) {
	add := func(identity string, q api.Quota) {
		use := admin.QuotaUse{Identity: identity, Resource: q.Resource, Used: q.Used, Allowed: q.Allowed}
		switch i := slices.IndexFunc(near, func(n admin.QuotaUse) bool { return n.Resource == q.Resource }); {
		case i < 0:
			near = append(near, use)
		case use.Used > near[i].Used:
			near[i] = use
		}
	}
	for after, more := "", look != nil; more; more = after != "" {
		if look(func(v fsm.BriefView) { after = v.NearQuotas(after, identitiesBatch, add) }) != nil {
			return nil // notReady reports why
		}
	}
	return near
}

func nearQuotas(s *Survey) (all []Finding) {
	for _, q := range s.quotas {
		all = append(all, quotaFinding("", q))
	}
	for _, m := range s.responders() {
		for _, q := range m.Health.Quotas {
			all = append(all, quotaFinding(m.ID, q))
		}
	}
	return all
}

func quotaFinding(node string, q admin.QuotaUse) Finding {
	return Finding{
		Node:    node,
		Problem: fmt.Sprintf("%q uses %d of its quota of %d %s", q.Identity, q.Used, q.Allowed, q.Resource),
		Remedy: fmt.Sprintf("reduce that client's usage: it cannot exceed the quota (lockd sessions --identity %s)",
			usertext.Word(q.Identity)),
	}
}
