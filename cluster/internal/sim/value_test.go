package sim

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A program is like a Redis client: it has no session, and locks with a key, using a new value each
// time. Processes send its commands and read the key for it, possibly from a stale state. If a
// write gets no response, it continues as if the write had failed.
type program struct {
	sim   *simulation
	id    int
	clock *hostClock

	name, value string        // of the key; value is "" if it wants nothing
	token       api.Token     // 0 if it is not sure to hold the lock
	until       time.Duration // in local time
}

func (sim *simulation) addProgram() {
	b := &program{sim: sim, id: len(sim.programs), clock: sim.clientClock()}
	sim.programs = append(sim.programs, b)
	b.scheduleAction()
}

func (b *program) scheduleAction() {
	b.sim.after(b.sim.between(50*time.Millisecond, 600*time.Millisecond), func() {
		switch {
		case b.value == "":
			if !b.sim.quiescing {
				b.value, b.name = fmt.Sprintf("%d-%d", b.id, b.sim.now), pick(b.sim, "b", "c")
				b.put()
			}
		case b.sim.quiescing || b.token != 0 && !b.believes() || b.sim.chance(3):
			b.release()
		case b.token == 0:
			b.put()
		default:
			b.extend()
		}
		b.scheduleAction()
	})
}

func (b *program) believes() bool { return b.token != 0 && b.clock.read() < b.until }

// write sends a write of its key through a random process, and calls answered if it was executed.
// The answer may be lost.
func (b *program) write(w api.Write, answered func(sent time.Duration, r *api.Result)) {
	p := b.sim.pickProcess()
	if p == nil {
		return
	}
	w.Name = b.name
	sent, value := b.clock.read(), b.value
	p.send(api.Command{Op: api.OpWrite, Writes: []api.Write{w}}).answered = func(r *api.Result) {
		if b.value == value && r.Status == api.StatusOK {
			answered(sent, r)
			b.sim.checkLocalLeases()
		}
	}
}

func (b *program) life() api.Duration { return api.Duration(b.sim.between(time.Second, 4*time.Second)) }

func (b *program) put() {
	life := b.life()
	b.write(api.Write{Kind: api.WritePut, Value: b.value, TTL: life}, func(sent time.Duration, r *api.Result) {
		b.token, b.until = r.Token, deadline(sent, life)
	})
}

func (b *program) extend() {
	life, token := b.life(), b.token
	b.write(api.Write{Kind: api.WriteEnd, Token: b.token, TTL: life}, func(sent time.Duration, r *api.Result) {
		if b.believes() && b.token == token {
			b.until = deadline(sent, life)
		}
	})
	b.until = min(b.until, deadline(b.clock.read(), life)) // it may end earlier from now on
}

// release stops relying on the lock, and then deletes the key. If the command is lost, the key
// expires.
func (b *program) release() {
	if b.token != 0 {
		b.write(api.Write{Kind: api.WriteDelete, Token: b.token}, func(time.Duration, *api.Result) {})
	}
	b.token, b.value = 0, ""
}
