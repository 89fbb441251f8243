package conformance

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
)

// closeGrace is how long after the next dial a proxy might see a client close the previous one.
const closeGrace = 400 * time.Millisecond

// hang never responds to a handshake.
func (c *conn) hang() {
	c.held.Store(true)
	defer c.held.Store(false)
	_, _ = io.Copy(io.Discard, c.FromClient)
}

// delayHandshake reports whether the client still waits after d. It consumes none of its bytes.
func (c *conn) delayHandshake(d time.Duration) bool {
	if d == 0 {
		return true
	}
	c.held.Store(true)
	defer c.held.Store(false)
	_ = c.Client.SetReadDeadline(time.Now().Add(d)) // Peek reports a closed connection
	_, err := c.FromClient.Peek(c.FromClient.Size())
	_ = c.Client.SetReadDeadline(time.Time{})
	return err == nil || errors.Is(err, os.ErrDeadlineExceeded)
}

// checkOverlap fails the case if the client keeps an earlier handshake at an endpoint that it has
// just dialed. The caller holds n.mu.
func (n *network) checkOverlap(endpoint int) {
	for _, earlier := range n.conns {
		if earlier.endpoint != endpoint || !earlier.held.Load() {
			continue
		}
		time.AfterFunc(closeGrace, func() {
			if earlier.held.Load() {
				n.t.end(ending{verdict: verdict.Violated, retry: true, rule: "Dial: a client has at most one dial per address",
					detail: fmt.Sprintf("the client had two handshakes with endpoint %d", endpoint+1)})
			}
		})
	}
}

// dials returns the endpoint of each connection so far, in order, except where that was dead.
func (n *network) dials() (endpoints []int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		endpoints = append(endpoints, c.endpoint)
	}
	return endpoints
}

// open counts the connections that neither side has closed, including handshakes.
func (n *network) open() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(n.conns), func(c *conn) bool { return c.Context().Err() != nil }))
}
