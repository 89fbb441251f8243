package fsm_test

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A driver applies the commands of the examples' clients, one in each entry, and prints the
// results.
type driver struct {
	state   *fsm.State
	clients map[api.SessionID]*client
}

type client struct {
	*driver
	name    string
	session api.SessionID
	seq     api.Seq
	grants  []api.GrantID
}

func newDriver() *driver { return &driver{state: fsm.New(), clients: map[api.SessionID]*client{}} }

func (d *driver) apply(c api.Command) []api.Outcome {
	return d.state.Apply(d.state.Applied()+1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{c}})
}

// open opens a session for a new client.
func (d *driver) open(name string) *client {
	nonce := api.Nonce{Lo: uint64(len(d.clients) + 1)}
	opened := d.apply(api.Command{Op: api.OpOpen, Nonce: nonce, Secret: api.Secret{1}, TTL: api.Hour})
	c := &client{driver: d, name: name, session: opened[0].Result.Session}
	d.clients[c.session] = c
	return c
}

func (c *client) send(command api.Command) []api.Outcome {
	c.seq++
	command.Session = c.session
	command.Seq = c.seq
	return c.apply(command)
}

// acquire asks for a lock, and joins its queue if necessary.
func (c *client) acquire(spec api.LockSpec) {
	outcomes := c.send(api.Command{Op: api.OpAcquire, Specs: []api.LockSpec{spec}, Wait: api.Forever})
	c.receive(outcomes[0].Result)
}

// release ends the client's last grant. The same entry grants the lock to the waiters that fit.
func (c *client) release() {
	last := len(c.grants) - 1
	outcomes := c.send(api.Command{Op: api.OpRelease, Grant: c.grants[last]})
	c.grants = c.grants[:last]
	fmt.Println(c.name, "releases")
	for _, event := range outcomes[1:] {
		c.clients[event.Key.Session].receive(event.Result)
	}
}

func (c *client) receive(r api.Result) {
	switch r.Status {
	case api.StatusOK:
		c.grants = append(c.grants, r.Grant)
		fmt.Println(c.name, "gets token", r.Token-fsm.New().LastToken()) // the counter begins at a large number
	case api.StatusQueued:
		fmt.Println(c.name, "waits at position", r.QueuePosition())
	default:
		fmt.Println(c.name, "is refused:", r.Status)
	}
}
