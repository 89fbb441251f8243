package redis

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// A place is that of an acquire in the queue which a name has in Redis. Whoever releases the name there hands it over to the
// first of the queue, with its next token, and tells that process alone.
type place struct {
	id     string        // in Redis; "" is no place
	since  time.Duration // before the last request that was refused. A key that is handed over later lives longer than one set then.
	last   fsm.Token     // that anybody had when it was refused
	handed fsm.Token     // the name's, as the message says that hands it over
}

// mine tells whether the name was handed over after the last refusal. An older message is about a key that has ended since.
func (p *place) mine() bool { return p.id != "" && p.handed > p.last }

// queues tells whether an acquire can have a place: Redis can only set the key of a name that is wanted alone, and by nobody
// else at the same time.
func (b *Backend) queues(c *fsm.Command) bool {
	return c.Wait != 0 && len(b.masters) == 1 && len(c.Specs) == 1 && limitOf(&c.Specs[0]) < 0
}

// identify returns the place of a, or a new id, which may get one. From now on it can be handed the name. b.mu is held.
func (b *Backend) identify(a *acquire) place {
	p := a.place
	if p.id == "" {
		p.id = fmt.Sprintf("%s%s:%d:%s:", mark, b.process, b.asked.Add(1), a.session.label)
	}
	if a.queues {
		a.place, b.places[p.id] = p, a
	}
	return p
}

// stand notes that Redis has refused a request, so that a has a place now. b.mu is held.
func (b *Backend) stand(a *acquire, id string, sent time.Duration, t *taking) {
	switch {
	case !a.queues:
	case a.isOver(): // before the answer, perhaps before the request
		b.vacate(a)
		b.giveBack([]*hold{{want: a.wants[0], id: id}})
	default:
		a.place.since, a.place.last = sent, t.last
		b.nameOf(a.wants[0].Name).placed = a
	}
}

// vacate notes that a has no place any more. b.mu is held.
func (b *Backend) vacate(a *acquire) {
	a.place = place{}
	if n := b.names[a.wants[0].Name]; n != nil && n.placed == a {
		n.placed = nil
	}
}

// resign gives up the place of a, if it has one, and what was handed over to it. b.mu is held.
func (b *Backend) resign(a *acquire) {
	if id := a.place.id; id != "" {
		b.vacate(a)
		b.giveBack([]*hold{{want: a.wants[0], id: id}})
	}
}

// own is the name of the channel on which this process is told what it is handed over.
func (b *Backend) own() string { return mark + b.process }

// hear wakes those who may get a name now. A message is empty if it is for all who wait for the name.
func (b *Backend) hear(name, message string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case name != b.own():
		b.wake(name)
	case message != "":
		b.accept(message)
	default: // of earlier messages, none was heard
		for _, a := range b.places {
			a.wakeUp()
		}
	}
}

// accept has an acquire take the name that is handed over to it, or try if the token is 0. If it has given up, the name is
// released at once. b.mu is held.
func (b *Backend) accept(message string) {
	key, value, _ := strings.Cut(message, "\x00")
	at := strings.LastIndexByte(value, ':') + 1
	token, err := strconv.ParseUint(value[at:], 10, 64)
	name, ours := strings.CutPrefix(key, b.masters[0].prefix)
	if err != nil || !ours || name == "" {
		return // lockd has not sent that
	}
	id := value[:at]
	a := b.places[id]
	if a == nil {
		b.giveBack([]*hold{{want: fsm.LockSpec{Name: name, Kind: fsm.KindLock, Mode: fsm.Exclusive}, id: id}})
		b.flush()
		return
	}
	if a.place.id == id { // else it had it already
		a.place.handed = max(a.place.handed, fsm.Token(token))
		a.wakeUp()
	}
}
