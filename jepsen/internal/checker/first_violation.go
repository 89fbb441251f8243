package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A violation is the first response that makes a part non-linearizable. info is the result of
// searching the history up to that point.
type violation struct {
	op   history.Op
	info porcupine.LinearizationInfo
}

// findFirst bisects a non-linearizable part for its first violation. This works because every
// extension of a non-linearizable prefix is non-linearizable. It returns false if any search
// exceeds limit.
func findFirst(m porcupine.Model, part history.History, limit time.Duration) (violation, bool) {
	answers := slices.DeleteFunc(slices.Clone(part), func(o history.Op) bool { return o.End() == math.MaxInt64 })
	slices.SortFunc(answers, func(a, b history.Op) int { return cmp.Compare(a.End(), b.End()) })
	decided := true
	var found violation
	at := sort.Search(len(answers), func(i int) bool {
		result, info := porcupine.CheckOperationsVerbose(m, operations(knownAt(part, answers[i].End())), limit)
		decided = decided && result != porcupine.Unknown
		if result != porcupine.Illegal {
			return false
		}
		found = violation{op: answers[i], info: info} // the earliest so far
		return true
	})
	return found, decided && at < len(answers)
}

// knownAt returns the part as it was known at time t.
func knownAt(part history.History, t int64) (known history.History) {
	for _, o := range part {
		if o.Call > t {
			continue
		}
		if o.End() > t {
			o.Status, o.Return = history.Unknown, 0
		}
		known = append(known, o)
	}
	return known
}

func (v *violation) String() string {
	return fmt.Sprintf("the first violation is the response at %v: %s", time.Duration(v.op.End()), v.op.String())
}

// annotated returns the data for a visualization, with the violation marked.
func (v *violation) annotated() porcupine.LinearizationInfo {
	v.info.AddAnnotations([]porcupine.Annotation{{
		ClientId: v.op.Client, Start: v.op.End(), Description: "first violation", Details: v.String(),
		BackgroundColor: "#b00020", TextColor: "#ffffff",
	}})
	return v.info
}
