package usage

import "sync"

// A Conn tracks one connection's usage, all of which is released when it closes. It is charged to
// the identity of its latest request, since a client can authenticate at any time.
type Conn struct {
	table   *Table
	onAdmit func()
	partial partial

	mu      sync.Mutex // guards the fields below
	account *Account
	used    [resources]int
	closed  bool
}

// Open returns the Conn for a new connection from an identity. The connection is not counted until
// Admit first succeeds, which calls onAdmit.
func (t *Table) Open(identity string, onAdmit func()) *Conn {
	return &Conn{table: t, account: t.Of(identity), onAdmit: onAdmit}
}

// Admit charges the connection and all its usage to an identity. On error (an *Excess), nothing
// changes, and a connection that was never admitted must serve only authentication requests. An
// operator request needs no admission: it is served on a connection that can still be evicted.
func (c *Conn) Admit(identity string, by Rank) error {
	c.mu.Lock()
	first := c.used[Connections] == 0
	if c.closed || !first && c.account.identity == identity {
		c.mu.Unlock()
		return nil
	}
	to := c.account
	if to.identity != identity {
		to = c.table.Of(identity)
	}
	if err := to.Take(Connections, 1, Urgent); err != nil {
		c.mu.Unlock()
		if by == Operator {
			return nil
		}
		return err
	}
	for r, n := range c.used {
		c.account.Free(Resource(r), n)
		if r := Resource(r); r != Connections {
			to.Add(r, n)
		}
	}
	c.account, c.used[Connections] = to, 1
	c.mu.Unlock()
	if first && c.onAdmit != nil {
		c.onAdmit()
	}
	return nil
}

// Add charges n units of a resource to the connection, or releases them if n is negative. It does
// nothing after Close.
func (c *Conn) Add(r Resource, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.used[r] += n
		c.account.Add(r, n)
	}
}

// Take charges n units of a resource until Add releases them, or returns an *Excess. A connection
// that uses at most spared units can take up to twice that, even if its identity's other
// connections have exhausted the quota.
func (c *Conn) Take(r Resource, n, spared int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return nil
	case c.used[r] <= spared && n <= 2*spared:
		c.account.Add(r, n)
	default:
		if err := c.account.Take(r, n, Urgent); err != nil {
			return err
		}
	}
	c.used[r] += n
	return nil
}

// Check returns an *Excess if the identity is over its quota and this connection contributes more
// than spared units. The identity's other connections are unaffected.
func (c *Conn) Check(r Resource, spared int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.used[r] <= spared {
		return nil
	}
	return c.account.Check(r, Urgent)
}

// Close releases everything that the connection uses.
func (c *Conn) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r, n := range c.used {
		c.account.Free(Resource(r), n)
	}
	c.used, c.closed = [resources]int{}, true
}
