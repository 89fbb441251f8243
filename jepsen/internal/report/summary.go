package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// Headline says what the verdict means.
func (p *Page) Headline() string {
	switch {
	case p.Verdict == verdict.Undecided && p.Holds:
		return "too little evidence that the locks are exclusive"
	case p.Verdict == verdict.Undecided:
		return "too little evidence that the service is linearizable"
	case p.Verdict == verdict.Pass && len(p.Findings) == 0 && p.Holds:
		return "no lock had conflicting holders"
	case p.Verdict == verdict.Pass && len(p.Findings) == 0:
		return "the history is linearizable"
	case p.Linearizability == verdict.Violated:
		return "the history is not linearizable"
	case p.Linearizability == verdict.Pass:
		return "the history is linearizable, but another check failed"
	default:
		return "a check failed"
	}
}

// summary describes the test in a few sentences.
func (p *Page) summary(last int64) string {
	all, nodes := make(map[int]bool), make(map[string]bool)
	for i := range p.History {
		all[p.History[i].Client] = true
	}
	for _, l := range p.Processes {
		nodes[l.Node] = true
	}
	clients := cmp.Or(p.Clients, len(all))
	service := cmp.Or(p.Service, "the service")
	of := service
	if len(nodes) > 0 {
		of = Plural(len(nodes), "node", "nodes") + " of " + service
	}
	asked := fmt.Sprintf("made %s to %s", Plural(len(p.History), "call", "calls"), of)
	if p.Holds {
		asked = fmt.Sprintf("held a lock of %s %s", of, Plural(len(p.History), "time", "times"))
	}
	text := Plural(clients, "client", "clients") + " " + asked
	if len(p.Replicas) > 0 {
		text = p.fleetSummary()
	}
	if last >= timedMin {
		text += " in " + formatDuration(last)
	}
	kinds := make(map[string]bool)
	for _, f := range p.Faults {
		kinds[f.Name] = true
	}
	switch {
	case len(p.Faults) == 0:
		text += ". The test itself injected no faults. "
	case len(p.Faults) == 1:
		text += fmt.Sprintf(", while 1 fault was injected: %s. ", p.Faults[0].Name)
	default:
		text += fmt.Sprintf(", while %d faults of %s were injected, such as %q. ",
			len(p.Faults), Plural(len(kinds), "kind", "kinds"), p.Faults[0].Name)
	}
	if n := len(p.elections()); n > 0 {
		text += fmt.Sprintf("A new leader was elected %s. ", Plural(n, "time", "times"))
	}
	if len(all) > clients {
		text += "A client gets a new number whenever it restarts. "
	}
	if p.origin != 0 {
		text += "The charts count time from the first call. "
	}
	return strings.TrimSpace(text)
}

// Plural formats a count with its noun: "1 kill", "1,402 kills".
func Plural(n int, one, more string) string {
	if n == 1 {
		return "1 " + one
	}
	return grouped(n) + " " + more
}

// grouped formats n with thousands separators.
func grouped(n int) string {
	text := strconv.Itoa(n)
	for at := len(text) - 3; at > 0 && text[at-1] != '-'; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

func seconds(ns int64) float64 { return float64(ns) / 1e9 }

// Outcomes counts operations by kind and outcome, such as "acquire busy".
type Outcomes map[string]int

type kindOutcomes struct {
	Kind    string
	Total   int
	Answers []outcome
}

type outcome struct {
	Answer, Meaning string
	Count           int
	Share           float64 // percentage within its kind
}

// meanings explains the outcomes.
var meanings = map[string]string{
	string(history.OK):      "done",
	string(history.Unknown): "no response: it might have taken effect",
	history.Busy:            "refused: another client held the lock or was ahead in the queue",
	history.Timeout:         "refused: the wait timed out",
	history.NotHeld:         "refused: the lock was not held",
	history.Abandoned:       "withdrawn by its client",
	history.Unavailable:     "no node accepted it: it had no effect",
	history.NoSession:       "refused: the client's session had ended",
	"mode_conflict":         "refused: the client held the lock in another mode, such as shared",
	"kind_conflict":         "refused: a semaphore was used as a lock, or the reverse",
	"limit_conflict":        "refused: the semaphore has another size",
	"limit":                 "refused: it exceeds a limit of the service",
	"bad_secret":            "refused: the node did not recognize the session",
	"old_seq":               "refused: a delayed duplicate of an earlier call",
	"lost_without_fencing":  "lost by a copy of the resource that ignores tokens, as expected after a pause",
	"overtaken":             "refused by the resource: a later holder had used it",
}

func meaning(outcome string) string {
	return cmp.Or(meanings[outcome], fmt.Sprintf("refused with the code %q", outcome))
}

// kinds groups the outcomes by kind, most frequent outcome first.
func (o Outcomes) kinds() (all []kindOutcomes) {
	at := make(map[string]int)
	for what, n := range o {
		kind, answer, _ := strings.Cut(what, " ")
		i, known := at[kind]
		if !known {
			i = len(all)
			at[kind] = i
			all = append(all, kindOutcomes{Kind: kind})
		}
		all[i].Total += n
		all[i].Answers = append(all[i].Answers, outcome{
			Answer: strings.ReplaceAll(answer, "_", " "), Meaning: meaning(answer), Count: n,
		})
	}
	slices.SortFunc(all, func(a, b kindOutcomes) int { return cmp.Compare(a.Kind, b.Kind) })
	for i := range all {
		k := &all[i]
		slices.SortFunc(k.Answers, func(a, b outcome) int {
			return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Answer, b.Answer))
		})
		for j := range k.Answers {
			k.Answers[j].Share = 100 * float64(k.Answers[j].Count) / float64(max(1, k.Total))
		}
	}
	return all
}

// String formats the outcomes on one line, for logs.
func (o Outcomes) String() string { return strings.Join(o.Lines(), "; ") }

// Lines returns a line for each kind of operation.
func (o Outcomes) Lines() (lines []string) {
	for _, k := range o.kinds() {
		var answers []string
		for _, a := range k.Answers {
			answers = append(answers, strings.TrimSpace(grouped(a.Count)+" "+a.Answer))
		}
		lines = append(lines, k.Kind+": "+strings.Join(answers, ", "))
	}
	return lines
}
