package checker

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// orphanFindings returns the first manual hold that the service lists after it has reported it as
// refused or freed. Its client has discarded the key.
func orphanFindings(s *history.Trace) []Finding {
	settled := make(map[string]*history.Attempt)
	for i := range s.Attempts {
		if t := &s.Attempts[i]; t.Settled {
			settled[t.Person] = t
		}
	}
	for _, listed := range s.Listed {
		t := settled[listed.Person]
		if t == nil || listed.From < t.Left {
			continue
		}
		revived := slices.ContainsFunc(s.Losses, func(l history.StateLoss) bool {
			return t.Requested < l.Copied && l.At < listed.To
		}) || slices.ContainsFunc(s.Events, func(e history.Event) bool { // it ended in the lost cluster, after the backup
			return e.Kind == history.Restored && e.From < t.Left && t.Left < e.To
		})
		if !revived {
			j := lockChecker{trace: s, name: t.Name}
			return []Finding{{What: fmt.Sprintf("a manual hold of %q is orphaned: %s left at %.3f s, and is listed at %.3f s%s",
				t.Name, t.Person, seconds(t.Left), seconds(listed.From), j.timeline(t.Requested, listed.To, t, nil))}}
		}
	}
	return nil
}
