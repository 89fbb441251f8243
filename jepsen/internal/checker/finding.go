// Package checker checks histories. A checker that timed out has proved nothing, so its verdict
// is undecided.
package checker

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A Finding is one violation.
type Finding struct {
	What string
	Ops  []int // IDs of the recorded operations that cannot all be true, if known
}

func (f Finding) String() string {
	if len(f.Ops) == 0 {
		return f.What
	}
	if len(f.Ops) == 1 {
		return fmt.Sprintf("%s (see operation %d in the history)", f.What, f.Ops[0])
	}
	var ids []string
	for _, id := range slices.Sorted(slices.Values(f.Ops)) {
		ids = append(ids, strconv.Itoa(id))
	}
	last := len(ids) - 1
	return fmt.Sprintf("%s (see operations %s and %s in the history)", f.What, strings.Join(ids[:last], ", "), ids[last])
}
