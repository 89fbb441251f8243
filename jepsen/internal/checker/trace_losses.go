package checker

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// lostBetween reports whether the service lost its state between two times.
func lostBetween(s *history.Trace, from, to int64) bool {
	return slices.ContainsFunc(s.Losses, func(l history.StateLoss) bool { return from < l.At && l.At < to })
}

// protectedParts returns the parts of a hold in which it must exclude other holds. A service that
// has lost its state cannot honor the leases that it had granted, so one TTL after each loss is
// left out. A client that still relies on its lock after that must be the only holder again.
func protectedParts(s *history.Trace, t history.Attempt) (parts []history.Attempt) {
	for _, l := range s.Losses {
		if l.At < t.Requested || t.To < l.At {
			continue
		}
		if t.From < l.At {
			before := t
			before.To = l.At
			parts = append(parts, before)
		}
		t.From = max(t.From, l.At+t.TTL)
		if t.To <= t.From {
			return parts
		}
	}
	return append(parts, t)
}

// areParts reports whether a and b are parts of one hold.
func areParts(a, b *history.Attempt) bool {
	return a.Client == b.Client && a.Requested == b.Requested && a.Left == b.Left
}

// repeatedIDs returns the first ID of each kind that was issued twice.
func repeatedIDs(s *history.Trace) (found []Finding) {
	issued, reported := make(map[[2]string]history.ID), make(map[string]bool)
	for _, id := range s.IDs {
		key := [2]string{id.Kind, id.Value}
		if first, known := issued[key]; known && !reported[id.Kind] {
			reported[id.Kind] = true
			found = append(found, Finding{What: fmt.Sprintf("the %s ID %s is issued twice: at %.3f s (%s) and at %.3f s (%s)",
				id.Kind, id.Value, seconds(first.At), first.By, seconds(id.At), id.By)})
		}
		issued[key] = id
	}
	return found
}

// matchedReplays returns, for each kind of client, the first accepted request for a hold that the
// service had lost. It can only have matched a newer hold.
func matchedReplays(s *history.Trace) (found []Finding) {
	reported := make(map[string]bool)
	for _, r := range s.Replays {
		if r.Accepted && !reported[r.By] && slices.ContainsFunc(s.Losses, r.Follows) {
			reported[r.By] = true
			found = append(found, Finding{What: fmt.Sprintf(
				"%.3f s: a request for a lost hold matches a new one. The old hold of %q began at %.3f s (%s)",
				seconds(r.Sent), r.Name, seconds(r.From), r.By)})
		}
	}
	return found
}

// staleWrites returns, for each lock, the first write that its resource accepted after a later
// hold's write had arrived. The clients' clock decides which hold is later, not their tokens.
func staleWrites(s *history.Trace) (found []Finding) {
	latest, reported := make(map[string]history.Use), make(map[string]bool)
	for _, w := range s.Writes {
		switch newer := latest[w.Name]; {
		case w.Requested > newer.Requested:
			latest[w.Name] = w
		case w.Accepted && w.From < newer.Requested && !reported[w.Name]:
			reported[w.Name] = true
			found = append(found, Finding{What: fmt.Sprintf(
				"%.3f s: the resource of %q accepts a stale write with token %d (%s), after a later holder's with token %d (%s)",
				seconds(w.Sent), w.Name, w.Token, w.By, newer.Token, newer.By)})
		}
	}
	return found
}
