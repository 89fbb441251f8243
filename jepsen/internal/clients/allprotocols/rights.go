package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A guest is an identity whose right on the locks is alternately granted and revoked.
type guest struct {
	authToken string // "" if there is no guest
	policy    string // the nodes' policy file; its variants with and without the right are next to it

	mu      sync.Mutex // guards revoked
	revoked int64      // when the right was revoked; 0 while it is granted
}

// File name suffixes of the two policy variants.
const (
	withGuest    = ".with"
	withoutGuest = ".without"
)

// revokedAt returns when the guest's right was revoked, or 0 if it is granted.
func (g *guest) revokedAt() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.revoked
}

// allow replaces the policy.
func (g *guest) allow(may bool) error {
	from := withoutGuest
	if may {
		from = withGuest
	}
	text, err := os.ReadFile(g.policy + from)
	if err != nil {
		return err
	}
	if err := os.WriteFile(g.policy+".new", text, 0o600); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := os.Rename(g.policy+".new", g.policy); err != nil {
		return err
	}
	g.revoked = 0
	if !may {
		g.revoked = history.HostClock()
	}
	return nil
}

// changeRights alternately grants and revokes the guest's right until ctx ends.
func (w *world) changeRights(ctx context.Context) error {
	for may := true; ctx.Err() == nil; may = !may {
		if err := w.guest.allow(may); err != nil {
			return err
		}
		lasts := 4 * ttl
		if !may { // outlast any request that a node read earlier
			lasts += lateFor
		}
		wait.For(ctx, nil, lasts)
	}
	return nil
}

// asGuest locks over HTTP with the guest's auth token. A node checks its policy file every second,
// unless it is paused.
func asGuest(ctx context.Context, c *client, name string) (*hold, error) {
	sent := history.HostClock()
	since := c.guest.revokedAt()
	header := []string{"Authorization", "Bearer " + c.guest.authToken}
	ctx, done := context.WithTimeout(ctx, 2*webWait)
	defer done()
	got, err := c.nodes.request(ctx, "POST", c.anyNode(), pathOf(name, "acquire"),
		fields{"max_hold_ms": ttl.Milliseconds(), "wait_ms": webWait.Milliseconds()}, header...)
	never := since > 0 && since == c.guest.revokedAt() // the right was not restored while the request waited
	if passed := time.Duration(sent - since); err == nil && never && passed > lateFor {
		c.record(history.Event{
			What: fmt.Sprintf("a guest got the lock %v after its right was revoked", passed.Round(time.Second)), Name: name,
			Kind: history.Forbidden, From: sent, To: history.HostClock(),
		})
	}
	return c.webHold(name, got, sent, err, nil, header...)
}
