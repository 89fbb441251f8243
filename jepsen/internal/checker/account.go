package checker

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// An account explains a violation of one lock, which it calls "it", to a reader who does not know
// the checker: what went wrong, what had happened, and the response that contradicts it.
type account struct {
	sentences []string
	ops       []int // the impossible response first
}

func newAccount(headline string) *account { return &account{sentences: []string{headline + "."}} }

func (a *account) finding(lock string) Finding {
	return Finding{What: fmt.Sprintf("Lock %q %s", lock, strings.Join(a.sentences, " ")), Ops: a.ops}
}

// add adds a sentence, and the operations that it mentions, which can be nil.
func (a *account) add(sentence string, ops ...*history.Op) {
	a.sentences = append(a.sentences, sentence)
	for _, o := range ops {
		if o != nil && recorded(o) && !slices.Contains(a.ops, o.ID) {
			a.ops = append(a.ops, o.ID)
		}
	}
}

// held says why the tenures had not ended.
func (a *account) held(tenures ...*tenure) *account {
	for _, t := range tenures {
		var until string
		switch end := t.mayEnd; {
		case end == nil && t.denied != nil:
			until = "had not released it"
		case end == nil:
			until = "never gave it up"
		case end.Kind == history.Release:
			until = "did not ask to release it until " + instant(end.Call)
		case end.Kind == history.Detach:
			until = "did not ask to detach it until " + instant(end.Call)
		case end.Kind == history.Close:
			until = "did not close its session until " + instant(end.Call)
		default:
			until = "had not released it. Its lease was valid until " + instant(end.Call)
		}
		a.add(fmt.Sprintf("Client %d %s at %s, and %s.", t.Client, t.acquired(), instant(t.Return), until), t.Op, t.mayEnd)
	}
	return a
}

// freed says how a tenure had ended.
func (a *account) freed(t *tenure) *account {
	a.add(fmt.Sprintf("Client %d %s at %s, and %s at %s.",
		t.Client, t.acquired(), instant(t.Return), deed(t.ended), instant(t.ended.Return)), t.Op, t.ended)
	return a
}

// yet concludes with the impossible response.
func (a *account) yet(o *history.Op, did string) *account {
	a.add(fmt.Sprintf("Yet client %d %s at %s.", o.Client, did, instant(o.Return)))
	a.ops = slices.Insert(a.ops, 0, o.ID)
	return a
}

func (t *tenure) acquired() string {
	switch {
	case t.Resumes():
		return fmt.Sprintf("resumed stage %d of it", t.Stage)
	case t.want.Mode == history.Shared:
		return "acquired it for reading"
	case t.want.Mode == history.Exclusive:
		return "acquired it exclusively"
	case t.want.Permits == 1:
		return "acquired 1 permit of it"
	}
	return fmt.Sprintf("acquired %d permits of it", t.want.Permits)
}

// deed describes an operation that got a response, as the predicate of a sentence about its client.
func deed(o *history.Op) string {
	switch {
	case o.Resumes() && o.Code == history.NotHeld:
		return fmt.Sprintf("was told that stage %d had ended", o.Stage)
	case o.Resumes() && o.Code == history.Busy:
		return fmt.Sprintf("was told that another client had resumed stage %d", o.Stage)
	case o.Resumes() && o.Status == history.OK:
		return fmt.Sprintf("resumed stage %d", o.Stage)
	case o.Code == history.NotHeld:
		return fmt.Sprintf(`had its %s rejected as "not held"`, o.Kind)
	case o.Status == history.Fail:
		return fmt.Sprintf("had its %s rejected as %q", o.Kind, o.Code)
	case o.Kind == history.Inspect && len(o.Holders) == 0:
		return "read it and saw no holder"
	case o.Kind == history.Acquire && len(o.Tokens) == 1:
		return fmt.Sprintf("acquired it with token %d", o.Tokens[0])
	}
	return map[history.Kind]string{
		history.Acquire: "acquired it",
		history.Release: "released it",
		history.Extend:  "extended it",
		history.Detach:  "detached it",
		history.Finish:  fmt.Sprintf("finished stage %d", o.Stage),
		history.Store:   "stored a value in it",
		history.Inspect: "read its holders",
		history.Loss:    "lost it",
		history.Close:   "closed its session",
		history.Ended:   "lost its session",
	}[o.Kind]
}

// recorded reports whether an operation of a part is in the history under its ID.
func recorded(o *history.Op) bool {
	withdrawal := o.Kind == history.Release && o.Code == history.Abandoned
	return o.Kind != history.Ended && o.Kind != history.Lapse && !withdrawal
}

// instant formats a time on the history's clock. Responses can be microseconds apart.
func instant(ns int64) string {
	if ns != 0 && time.Duration(ns) < time.Millisecond {
		return fmt.Sprintf("%d ns", ns)
	}
	return strconv.FormatFloat(float64(ns/1e3)/1e6, 'f', -1, 64) + " s"
}
