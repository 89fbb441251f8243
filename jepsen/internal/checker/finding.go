// Package checker checks histories. A checker that timed out has proved nothing, so its verdict
// is undecided.
package checker

import (
	"fmt"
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
		return fmt.Sprintf("%s (operation %d)", f.What, f.Ops[0])
	}
	return fmt.Sprintf("%s (operations %s)", f.What, strings.Trim(fmt.Sprint(f.Ops), "[]"))
}
