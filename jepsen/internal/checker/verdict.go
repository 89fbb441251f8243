// Package checker checks histories. Of the three verdicts, only Pass is a success: a checker that
// timed out has proved nothing.
package checker

import (
	"fmt"
	"strings"
)

// A Verdict is the result of a checker.
type Verdict int

// Verdicts.
const (
	Undecided Verdict = iota // timed out or saw too little, which fails the run
	Pass
	Violated
)

// String returns the verdict's name.
func (v Verdict) String() string {
	switch v {
	case Pass:
		return "pass"
	case Violated:
		return "violated"
	default:
		return "undecided"
	}
}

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
