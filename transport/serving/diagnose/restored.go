package diagnose

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

const (
	// restoredBatch is how many holds a poll examines while it blocks the state machine.
	restoredBatch = 500
	// restoredListed is how many holds get a finding of their own.
	restoredListed = 20
)

// restoredHolds are the holds that a restore has carried over, that never expire, and that no
// holder has changed since.
type restoredHolds struct {
	first []fsm.Carried
	all   int
}

// findRestoredHolds finds none if the node's state cannot be trusted, which notReady reports.
func findRestoredHolds(look func(func(fsm.BriefView)) error) (found restoredHolds) {
	add := func(h fsm.Carried) {
		found.all++
		if len(found.first) < restoredListed {
			found.first = append(found.first, h)
		}
	}
	for after, more := api.GrantID(0), look != nil; more; more = after != 0 {
		if look(func(v fsm.BriefView) { after = v.Unconfirmed(after, restoredBatch, add) }) != nil {
			return restoredHolds{}
		}
	}
	return found
}

func unconfirmedHolds(s *Survey) (all []Finding) {
	for _, h := range s.restored.first {
		all = append(all, Finding{
			Locks: []string{h.Name},
			Problem: fmt.Sprintf("%q is held by %s without an expiry, and was restored from a backup: "+
				"it might have been released since", h.Name, usertext.Line(display.Holder(&h.Holder))),
			Remedy: "ask the holder to release or renew it, or run " +
				usertext.Command(fmt.Sprintf("lockd revoke --force --token %d", h.Holder.Token), h.Name),
		})
	}
	if more := s.restored.all - len(all); more > 0 {
		all = append(all, Finding{
			Problem: fmt.Sprintf("%d more holds without an expiry were restored from a backup", more),
			Remedy:  "list them with lockd snapshot inspect --json FILE, or resolve the others first",
		})
	}
	return all
}
