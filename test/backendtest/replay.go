package backendtest

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A replay sends a storybook's commands to a backend. A session, grant or token has one number in
// the book and another in the backend, called the number "here".
type replay struct {
	*session // sends all commands, and waits for all events
	machine  *fsm.State
	at       string // the position in the book

	prefix   string // of all names here
	nonces   uint64 // the first half of all nonces here
	sessions numbers[api.SessionID]
	grants   numbers[api.GrantID]
	tokens   numbers[api.Token]
	actors   map[api.SessionID]*actor
	results  map[api.Key]api.Result // the latest result for each key
}

func newReplay(t *testing.T, b backend.Backend) *replay {
	machine := fsm.New()
	if !b.Capabilities().Resizing {
		machine = fsm.NewForExternalStore() // rejects a different limit
	}
	return &replay{
		session: &session{t: t, b: retrying{b}, ctx: testContext(t)}, machine: machine,
		prefix: name("story") + "/", nonces: nonce().Hi, actors: make(map[api.SessionID]*actor),
		results:  make(map[api.Key]api.Result),
		sessions: numbers[api.SessionID]{0: 0}, grants: numbers[api.GrantID]{0: 0}, tokens: numbers[api.Token]{0: 0},
	}
}

// numbers maps numbers in the book to numbers here.
type numbers[N ~uint64] map[N]N

// here translates a number. One that the book never assigned maps to an unused number.
func (m numbers[N]) here(book N) N {
	if n, known := m[book]; known {
		return n
	}
	return book + 1<<60
}

// match records that n here corresponds to a number in the book. It returns false if that
// contradicts an earlier match or the book's order.
func (m numbers[N]) match(book, n N) bool {
	for other, here := range m {
		if (other < book) != (here < n) || (other == book) != (here == n) {
			return false
		}
	}
	m[book] = n
	return true
}

// entry replays an entry, given the state machine's outcomes.
func (r *replay) entry(e *fsm.Entry, outcomes []api.Outcome) {
	first := slices.IndexFunc(outcomes, func(o api.Outcome) bool { return o.Kind == api.OutcomeResponse })
	if first < 0 {
		first = len(outcomes)
	}
	r.expire(outcomes[:first]) // time passes before the commands
	for _, o := range outcomes[first:] {
		if o.Kind != api.OutcomeResponse {
			r.receive(&o)
		} else if c := &e.Commands[o.Pos]; c.Op.ClientMaySend() { // the other commands do not affect clients
			r.send(c, o.Result)
		}
	}
}

// expire replays the effects of time: it closes expired sessions, releases grants whose max hold
// has expired, and abandons waits that have timed out.
func (r *replay) expire(outcomes []api.Outcome) {
	var consequences []api.Outcome
	for _, o := range outcomes {
		a := r.actors[o.Key.Session]
		c := api.Command{Session: r.sessions.here(o.Key.Session), Seq: a.seqHere(a.last + 1)}
		switch {
		case o.Kind == api.OutcomeEnded:
			c.Op = api.OpClose
			consequences = append(consequences, o)
		case o.Kind == api.OutcomeLoss:
			c.Op, c.Grant = api.OpRelease, r.grants.here(o.Result.Grant)
		case o.Result.Status == api.StatusTimeout:
			c.Op, c.Target = api.OpAbandon, a.seqHere(o.Key.Seq)
		default:
			consequences = append(consequences, o)
			continue
		}
		a.extra = append(a.extra, a.last)
		if o.Event != 0 {
			a.silent = append(a.silent, o.Event)
		}
		if got := r.do(c); got.Status != api.StatusOK {
			r.t.Fatalf("%s: %v instead of an expiry: %+v", r.at, c.Op, got)
		}
	}
	for _, o := range consequences {
		r.receive(&o)
	}
}

// send sends a command from the book and compares the response.
func (r *replay) send(c *api.Command, want api.Result) {
	here := r.commandHere(c)
	if c.Op == api.OpAttach {
		ctx, cancel := context.WithCancel(r.ctx)
		defer cancel()
		_, err := r.b.Attach(ctx, backend.Attachment{
			Session: here.Session, Renewal: renewalOfAttach, Seen: here.Seen, Secret: here.Secret,
		})
		if refusal := backend.ErrorOf(want); !errors.Is(err, refusal) {
			r.t.Fatalf("%s: attach: %v, want %v", r.at, err, refusal)
		}
		return
	}
	got := r.do(here)
	// A backend can reject a malformed command before the state machine sees it, possibly for
	// another reason.
	malformed := got.Status == api.StatusInvalid && c.Validate(api.LevelLatest).Status == api.StatusInvalid
	// A delayed response to the first attempt can be taken for the response to the duplicate.
	before, sent := r.results[here.Key()]
	again := sent && got.Index > 0 && got.Index == before.Index && got.Order == before.Order
	r.results[here.Key()] = got
	if !malformed && !again && !r.sameResult(c, want, got) {
		r.t.Fatalf("%s: %v\ngets %+v\nin the book %+v", r.at, c.Op, got, want)
	}
	if a := r.actors[c.Session]; a != nil && c.Key().Class == api.ClassSeq {
		a.last = max(a.last, c.Seq)
	}
	if c.Op == api.OpOpen && want.Status == api.StatusOK {
		r.listen(want.Session, c.Secret)
	}
}

// sameResult compares two responses to c, or two events for a queued acquire, ignoring times and
// log indexes.
func (r *replay) sameResult(c *api.Command, want, got api.Result) bool {
	if want.Status == api.StatusTimeout {
		want.Status = api.StatusAbandoned // see expire
	}
	if a := r.actors[c.Session]; a != nil && c.Op == api.OpRenew && want.Status == api.StatusOK {
		want = api.Renewed(want.Session, a.eventHere(want.LastEvent()))
	}
	rest, restHere := want.Rest.All(), got.Rest.All()
	same := want.Status == got.Status && want.Interrupted == got.Interrupted && want.Count == got.Count &&
		want.Raw().Position == got.Raw().Position &&
		want.Limit == got.Limit && want.Raw().Value == got.Raw().Value && (want.Until == 0) == (got.Until == 0) &&
		len(rest) == len(restHere) &&
		r.sessions.match(want.Session, got.Session) && r.grants.match(want.Grant, got.Grant) &&
		r.tokens.match(want.Token, got.Token)
	for i := range rest {
		same = same && r.tokens.match(rest[i], restHere[i])
	}
	return same
}

// compareLocks compares all the book's locks, ignoring times.
func (r *replay) compareLocks() {
	page, _ := r.machine.View().Locks("", "", 1000)
	v, err := r.b.Inspect(r.ctx, backend.Query{Prefix: r.prefix, Limit: 1000})
	if err != nil || len(v.Locks) != len(page) {
		r.t.Fatalf("%s: the locks are %+v, %v\nin the book %+v", r.at, v.Locks, err, page)
	}
	for i, l := range page {
		here := v.Locks[i]
		for k := range l.Holders {
			h := &l.Holders[k]
			h.Session = r.sessions.here(h.Session)
			h.Token = r.tokens.here(h.Token)
			h.Held = 0
			h.Expires = 0
			h.Identity = "" // a node identifies the client by its address
		}
		for k := range l.Waiters {
			w := &l.Waiters[k]
			w.Session = r.sessions.here(w.Session)
			w.Waiting = 0
			w.Within = nil
		}
		for k := range here.Holders {
			here.Holders[k].Held = 0
			here.Holders[k].Expires = 0
			here.Holders[k].Identity = ""
		}
		for k := range here.Waiters {
			here.Waiters[k].Waiting = 0
			here.Waiters[k].Within = nil
		}
		if here.Name != r.nameHere(l.Name) || here.Kind != l.Kind || here.Limit != l.Limit || here.Holds != l.Holds ||
			here.Waits != l.Waits ||
			!slices.Equal(here.Holders, l.Holders) ||
			!slices.EqualFunc(here.Waiters, l.Waiters, func(a, b api.WaiterView) bool { return reflect.DeepEqual(a, b) }) {
			r.t.Fatalf("%s: the lock is %+v\nin the book %+v", r.at, here, l)
		}
	}
}
