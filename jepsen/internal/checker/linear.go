package checker

import (
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/model"
)

// Linear is the result of the linearizability search.
type Linear struct {
	Verdict  Verdict
	Ops      int // operations searched
	Parts    int // locks, or groups of locks that were acquired together
	Shown    int // operations that were linearized using the witness's order
	Findings []Finding

	// For the first non-linearizable part.
	model porcupine.Model
	info  porcupine.LinearizationInfo
}

// drift is the tolerated clock drift, as a fraction of a TTL.
const drift = 0.01

// Linearizable searches for an order of all operations that respects real time and that the model
// allows. It uses porcupine, which implements Lowe's version of the Wing and Gong algorithm. The
// result does not depend on the positions that the service reports: they only suggest an order when
// the search is slow (see narrowed). limit is the timeout for the full search of each part. Two
// quicker attempts come first, each with a tenth of limit.
func Linearizable(h history.History, limit time.Duration) Linear {
	if err := h.Validate(); err != nil {
		return Linear{Verdict: Violated, Findings: []Finding{{What: "invalid history: " + err.Error()}}}
	}
	whole := h
	witnessOrder := sync.OnceValue(func() map[opKey]int { // few histories need it
		w, _ := witnessOf(whole)
		return w.order
	})
	h, early := addExpiries(h)
	split, foreign := partition(splitAbandoned(h))
	out := Linear{Verdict: Pass, Findings: append(early, foreign...)}
	if len(out.Findings) > 0 {
		out.Verdict = Violated
	}
	short := max(limit/10, 1) // 0 means no limit
	for _, part := range split {
		out.Ops += countOps(part)
		out.Parts++
		m := modelOf(part)
		if porcupine.CheckOperationsTimeout(m, operations(withoutAbandoned(part)), short) == porcupine.Ok {
			continue
		}
		if ops, agrees := narrowed(part, witnessOrder()); agrees &&
			porcupine.CheckOperationsTimeout(m, ops, short) == porcupine.Ok {
			out.Shown += countOps(part)
			continue
		}
		result, info := porcupine.CheckOperationsVerbose(m, operations(part), limit)
		switch result {
		case porcupine.Ok:
			continue
		case porcupine.Illegal:
			out.Verdict = Violated
			finding := Finding{
				What: "no order of the operations on " + namesOf(part) + " explains their responses", Ops: idsOf(part),
			}
			if out.model.Step == nil {
				out.model, out.info = m, info
				if f, found := findFirst(m, part, short); found {
					out.info = f.annotated()
					why, by := evidence(part, &f.op)
					finding = Finding{What: finding.What + "; " + f.String() + why, Ops: append([]int{f.op.ID}, by...)}
				}
			}
			out.Findings = append(out.Findings, finding)
		default:
			if out.Verdict == Pass {
				out.Verdict = Undecided
			}
			out.Findings = append(out.Findings,
				Finding{What: fmt.Sprintf("no order of %d operations of %s found in %v", len(part), namesOf(part), limit)})
		}
	}
	return out
}

// countOps counts the recorded operations that are unique to this part. The end of a session can be
// in several parts.
func countOps(part history.History) (n int) {
	for i := range part {
		o := &part[i]
		if o.Kind != history.Ended && o.Kind != history.Close && (o.Kind != history.Release || o.Code != history.Abandoned) {
			n++
		}
	}
	return n
}

// Drawn reports whether Picture has a part to draw.
func (l *Linear) Drawn() bool { return l.model.Step != nil }

// Picture writes an HTML visualization of the first non-linearizable part, up to its first
// violation. It returns false if there is no such part.
func (l *Linear) Picture(w io.Writer) (bool, error) {
	if !l.Drawn() {
		return false, nil
	}
	return true, porcupine.Visualize(l.model, l.info, w)
}

func modelOf(part history.History) porcupine.Model {
	rules := model.Rules{TriesOnly: true}
	for i := range part {
		if o := &part[i]; o.Kind == history.Acquire && o.Wait != 0 {
			rules.TriesOnly = false
		}
	}
	return porcupine.Model{
		Init: func() any { return model.State{} },
		Step: func(state, input, _ any) (bool, any) {
			next, ok := rules.Step(state.(model.State), input.(*history.Op))
			return ok, next
		},
		Equal:             func(a, b any) bool { return a.(model.State).Equal(b.(model.State)) },
		Hash:              func(s any) uint64 { return s.(model.State).Hash() },
		DescribeOperation: func(input, _ any) string { return input.(*history.Op).String() },
		DescribeState:     func(s any) string { return s.(model.State).String() },
	}
}

func operations(part history.History) []porcupine.Operation {
	last := int64(0)
	for i := range part {
		last = max(last, part[i].Call, part[i].Return)
	}
	ops := make([]porcupine.Operation, len(part))
	for i := range part {
		o := &part[i]
		end := o.End()
		if end == math.MaxInt64 {
			end = last + 1 // last of all; the visualization needs a finite end
		}
		ops[i] = porcupine.Operation{ClientId: o.Client, Input: o, Call: o.Call, Return: end}
	}
	return ops
}

// namedMax limits the names or operations that a finding lists.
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

func idsOf(part history.History) (ids []int) {
	for i := range part[:min(len(part), namedMax)] {
		ids = append(ids, part[i].ID)
	}
	return ids
}
