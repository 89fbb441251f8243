package backendtest

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// renewalOfAttach is higher than any renewal number in the storybooks.
const renewalOfAttach = 1 << 32

// An actor is a storybook's session during a replay. Its sequence numbers are higher here because
// of extra commands, and its event IDs lower because some events do not occur (see replay.expire).
type actor struct {
	last   api.Seq       // the highest sequence number so far, in the book
	extra  []api.Seq     // for each extra command, the value of last before it
	silent []api.EventID // events in the book that do not occur here

	secret   api.Secret
	events   <-chan api.Outcome
	received api.EventID // the last event received here
}

// seqHere translates a sequence number from the book.
func (a *actor) seqHere(book api.Seq) api.Seq {
	here := book
	for _, last := range a.extra {
		if book > last {
			here++
		}
	}
	return here
}

// eventHere translates an event ID from the book. An event that does not occur here maps to the
// previous one.
func (a *actor) eventHere(book api.EventID) api.EventID {
	here := book
	for _, silent := range a.silent {
		if silent <= book {
			here--
		}
	}
	return here
}

// listen attaches to a session that was opened, unless the open was a retry.
func (r *replay) listen(id api.SessionID, secret api.Secret) {
	if r.actors[id] != nil {
		return
	}
	a := &actor{secret: secret}
	r.actors[id] = a
	var err error
	a.events, err = r.b.Attach(r.ctx, backend.Attachment{
		Session: r.sessions.here(id), Renewal: renewalOfAttach, Secret: secret,
	})
	if err != nil {
		r.t.Fatalf("%s: attach: %v", r.at, err)
	}
}

// receive waits for an event from the book, unless it is a duplicate there.
func (r *replay) receive(want *api.Outcome) {
	a := r.actors[want.Key.Session]
	if want.Kind != api.OutcomeEnded && a.eventHere(want.Event) <= a.received {
		return
	}
	r.seen = a.received
	got := r.next(a.events)
	same := got.Kind == want.Kind && got.Key.Session == r.sessions.here(want.Key.Session)
	if same && want.Kind != api.OutcomeEnded {
		waited := &api.Command{Session: want.Key.Session}
		same = got.Event == a.received+1 && got.Key.Seq == a.seqHere(want.Key.Seq) &&
			r.sameResult(waited, want.Result, got.Result)
		a.received = got.Event
	}
	if !same {
		r.t.Fatalf("%s: event %+v\nin the book %+v", r.at, got, want)
	}
}

// commandHere translates a command's numbers, names and durations from the book.
func (r *replay) commandHere(c *api.Command) api.Command {
	here := *c
	here.Session = r.sessions.here(c.Session)
	here.Grant = r.grants.here(c.Grant)
	here.Converts = r.grants.here(c.Converts)
	if c.Nonce != (api.Nonce{}) {
		here.Nonce.Hi = r.nonces
	}
	if a := r.actors[c.Session]; a != nil {
		here.Seen = a.eventHere(c.Seen)
		if c.Key().Class == api.ClassSeq {
			here.Seq = a.seqHere(c.Seq)
			here.Mark = a.seqHere(c.Mark)
			here.Target = a.seqHere(c.Target)
		}
	}
	here.Specs = slices.Clone(c.Specs)
	for i := range here.Specs {
		here.Specs[i].Name = r.nameHere(here.Specs[i].Name)
	}
	here.Within = slices.Clone(c.Within)
	for i, ref := range here.Within {
		here.Within[i] = api.GrantRef{
			Session: r.sessions.here(ref.Session), Grant: r.grants.here(ref.Grant), Proof: ref.Proof,
		}
		// a backend has only the hash of the secret
		if a := r.actors[ref.Session]; a != nil && ref.Proof == a.secret.Proof() {
			here.Within[i].Proof = backend.HashSecret(a.secret).Proof()
		}
	}
	here.TTL = longer(c.TTL, api.TTLMin, api.TTLMax)
	here.Wait = longer(c.Wait, 1, api.WaitMax)
	here.MaxHold = longer(c.MaxHold, 1, api.MaxHoldMax)
	return here
}

// nameHere adds the prefix, overwriting the first bytes if the name would be too long.
func (r *replay) nameHere(n string) string {
	if !api.ValidName(n) {
		return n
	}
	return r.prefix + n[max(0, len(r.prefix)+len(n)-api.NameSizeMax):]
}

// longer adds an hour if the duration is valid and stays valid.
func longer(d, least, most api.Duration) api.Duration {
	if d < least || d > most-api.Hour {
		return d
	}
	return d + api.Hour
}
