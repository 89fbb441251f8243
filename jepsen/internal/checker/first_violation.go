package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/model"
)

// firstViolation describes a non-linearizable part that has no simple contradiction. It bisects the
// part for the first impossible response, which works because every extension of a non-linearizable
// prefix is non-linearizable. The finding names no operation if a search exceeds its bounds.
func firstViolation(rules model.Rules, part history.History, b bounds) Finding {
	f := Finding{
		What: fmt.Sprintf("There is no order of the operations on %s that explains their responses.", namesOf(part)),
	}
	answers := slices.DeleteFunc(slices.Clone(part), func(o history.Op) bool { return o.End() == math.MaxInt64 })
	slices.SortFunc(answers, func(a, b history.Op) int { return cmp.Compare(a.Return, b.Return) })
	decided := true
	at := sort.Search(len(answers), func(i int) bool {
		if !decided {
			return true
		}
		result := search(rules, knownAt(part, answers[i].Return), b)
		decided = result != porcupine.Unknown
		return result == porcupine.Illegal
	})
	if !decided || at == len(answers) {
		return f
	}
	o := &answers[at]
	f.What += " The first impossible response came at " + instant(o.Return)
	if tied := at+1 < len(answers) && answers[at+1].Return == o.Return; !tied && recorded(o) {
		f.What += fmt.Sprintf(", when client %d %s", o.Client, deed(o))
		f.Ops = []int{o.ID}
	}
	f.What += "."
	return f
}

// knownAt returns the part without the responses after time t.
func knownAt(part history.History, t int64) (known history.History) {
	for _, o := range part {
		if o.Call > t || o.End() > t && model.ReadOnly(&o) {
			continue
		}
		if o.End() > t {
			o.Status, o.Return = history.Unknown, 0
		}
		known = append(known, o)
	}
	return known
}
