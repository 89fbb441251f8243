package lockapi

import "github.com/lockd-io/lockd/fsm"

// Some returns an All that needs only n of these wants: one of three printers, two of five machines. It waits in the queues of all of them, at one place in each, and
// gets the first n that it can have, which are those that come first in wants if there are more. Grant.Held says which: Grant.Name is the first of them.
//
// While it waits for more than one, it keeps names back that are free, as an All does. Without Capabilities.Choice, an acquire returns ErrUnsupported.
func (c *Client) Some(n int, wants ...fsm.LockSpec) *All {
	a := c.All(wants...)
	if a.q.need = n; n == 0 {
		a.q.need = -1 // which is refused: 0 is all
	}
	return a
}
