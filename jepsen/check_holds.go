package jepsen

import (
	"io"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// CheckHolds checks that no two clients relied on one exclusive lock at the same time, and that
// each lock's tokens increased. It reports the first few violations. Without a hold, the verdict is
// Undecided.
func CheckHolds(holds []history.Hold) *Result {
	r := resultOfHolds(holds, checker.MutualExclusion(holds))
	r.records = &records{"holds.jsonl", func(w io.Writer) error {
		for _, h := range holds {
			if err := history.WriteHold(w, h); err != nil {
				return err
			}
		}
		return nil
	}}
	return r
}

// idleMax is how long a requested lock may stay free in a healthy cluster. It exceeds the lifetime
// of anything that the clients of a trace leave behind.
const idleMax = 12 * time.Second

// CheckTrace checks clients of any protocol that have only the names of their locks in common.
// Apart from what CheckHolds checks, a free lock must be granted, no waiter may be passed over, and
// unauthorized requests must fail. README.md has all rules, under "All protocols together".
func CheckTrace(trace *history.Trace) *Result {
	r := resultOfHolds(trace.Holds(), checker.CrossProtocol(trace, idleMax))
	r.Operations = len(trace.Attempts)
	r.Checked = append(r.Checked, "a free lock is granted, no waiter is passed over, and unauthorized requests fail")
	r.records = &records{"trace.json", func(w io.Writer) error { return history.SaveTrace(w, trace) }}
	return r
}

func resultOfHolds(holds []history.Hold, findings []checker.Finding) *Result {
	r := &Result{
		Verdict: Pass, Operations: len(holds), Findings: describe(findings),
		Outcomes: map[string]int{"acquire ok": len(holds)}, history: report.HoldsOf(holds),
		Evidence: evidenceOf(findings),
	}
	names := make(map[string]bool)
	for _, h := range holds {
		names[h.Name] = true
	}
	r.Groups = len(names)
	r.describeHolds(holds)
	if len(findings) > 0 {
		r.Verdict = Violated
	}
	r.requireProgress(checker.ProgressOf(r.history))
	return r
}
