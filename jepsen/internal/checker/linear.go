package checker

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/model"
)

// Linear is the result of the linearizability search.
type Linear struct {
	Verdict  verdict.Verdict
	Ops      int // operations searched
	Parts    int // locks, or groups of locks that were acquired together
	Shown    int // operations that were linearized using the witness's order
	Findings []Finding
}

// drift is the tolerated clock drift, as a fraction of a TTL.
const drift = 0.01

// Linearizable searches for an order of all operations that respects real time and that the model
// allows. It uses porcupine, which implements Lowe's version of the Wing and Gong algorithm. The
// result does not depend on the positions that the service reports: they only suggest an order when
// the search is slow (see narrowed). limit is the timeout for the full search of each part. Two
// quicker attempts come first, each with a tenth of limit, and so does a look for contradictions.
func Linearizable(h history.History, limit time.Duration) Linear {
	if err := h.Validate(); err != nil {
		return Linear{Verdict: verdict.Violated, Findings: []Finding{{What: "invalid history: " + err.Error()}}}
	}
	whole := h
	witnessOrder := sync.OnceValue(func() map[opKey]int { // few histories need it
		w, _ := witnessOf(whole)
		return w.order
	})
	h, early := addExpiries(addLapses(resolveGrants(h)))
	split, foreign := partition(splitAbandoned(h))
	out := Linear{Verdict: verdict.Pass, Parts: len(split)}
	var timeouts []Finding
	short := boundsOf(limit / 10)
	for _, part := range split {
		out.Ops += countOps(part)
		rules := rulesOf(part)
		if search(rules, withoutAbandoned(part), short) == porcupine.Ok {
			continue
		}
		if found := contradictions(rules, part, limit); len(found) > 0 {
			out.Findings = append(out.Findings, found...)
			continue
		}
		if ops, agrees := narrowed(part, witnessOrder()); agrees && len(witnessOrder()) > 0 &&
			checkInPieces(modelOf(part), ops, short) == porcupine.Ok {
			out.Shown += countOps(part)
			continue
		}
		switch search(rules, part, boundsOf(limit)) {
		case porcupine.Ok:
		case porcupine.Illegal:
			out.Findings = append(out.Findings, firstViolation(rules, part, short))
		default:
			out.Verdict = verdict.Undecided
			timeouts = append(timeouts, Finding{What: fmt.Sprintf(
				"no order of %d operations of %s found in %v, or within the search's memory limit",
				len(part), namesOf(part), limit)})
		}
	}
	out.Findings = slices.Concat(out.Findings, firstFew(early), firstFew(foreign))
	if len(out.Findings) == 0 { // otherwise it might repeat them
		out.Findings = firstFew(staleTokens(whole))
	}
	if len(out.Findings) > 0 {
		out.Verdict = verdict.Violated
	}
	out.Findings = append(out.Findings, timeouts...)
	return out
}

// sessionFindingsMax limits similar findings, because one loss of data ends every session.
const sessionFindingsMax = 3

func firstFew(found []Finding) []Finding {
	if more := len(found) - sessionFindingsMax; more > 1 {
		return append(found[:sessionFindingsMax], Finding{What: fmt.Sprintf("%d similar findings are omitted.", more)})
	}
	return found
}

// countOps counts the recorded operations that are unique to this part. The end of a session can be
// in several parts.
func countOps(part history.History) (n int) {
	for i := range part {
		o := &part[i]
		if recorded(o) && o.Kind != history.Close {
			n++
		}
	}
	return n
}

func rulesOf(part history.History) model.Rules {
	rules := model.Rules{TriesOnly: true, TokensPerName: tokensPerName(part), Tickets: part.Tickets()}
	for i := range part {
		if o := &part[i]; o.Kind == history.Acquire && o.Wait != 0 {
			rules.TriesOnly = false
		}
	}
	return rules
}

func modelOf(part history.History) porcupine.Model {
	rules := rulesOf(part)
	return porcupine.Model{
		Init: func() any { return model.State{} },
		Step: func(state, input, _ any) (bool, any) {
			next, ok := rules.Step(state.(model.State), input.(*history.Op))
			return ok, next
		},
		Equal: func(a, b any) bool { return a.(model.State).Equal(b.(model.State)) },
		Hash:  func(s any) uint64 { return s.(model.State).Hash() },
	}
}

// namedMax limits the names that a finding lists.
const namedMax = 8

func namesOf(part history.History) string {
	seen := make(map[string]bool)
	text := ""
	for i := range part {
		for _, name := range part[i].Names() {
			if seen[name] {
				continue
			}
			seen[name] = true
			switch {
			case len(seen) > namedMax:
				return text + ", ..."
			case text != "":
				text += ", "
			}
			text += fmt.Sprintf("%q", name)
		}
	}
	return text
}
