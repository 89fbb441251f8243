package main

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
)

// native opens a session and repeatedly acquires many locks for one owner, while many of its own
// requests are waiting. Half of the sessions are never closed.
func native(ctx context.Context, c *client) error {
	session, err := lockapi.Open(ctx, c.address(), lockapi.Options{TTL: pick(c, time.Second, 10*time.Second, time.Minute)})
	if err != nil {
		return err
	}
	if c.IntN(2) == 0 {
		defer func() {
			ended, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer cancel()
			_ = session.Close(ended)
		}()
	}
	owner := fmt.Sprint("owner", c.IntN(4))
	var grants []*lockapi.Grant
	for range c.count(500) {
		names := make(map[string]bool)
		for range c.count(60) {
			names[c.key()] = true
		}
		var all []lockapi.LockSpec
		for name := range names {
			all = append(all, lockapi.Exclusive(name))
		}
		limited, cancel := context.WithTimeout(ctx, pick(c, time.Millisecond, 10*time.Millisecond, 200*time.Millisecond))
		grant, err := session.All(all...).WithReentrantOwner(owner).Acquire(limited)
		cancel()
		c.sent.Add(1)
		if err == nil {
			grants = append(grants, grant)
		}
		if ctx.Err() != nil {
			return nil
		}
		if len(grants) > 0 && c.IntN(4) == 0 {
			_ = grants[0].Release(ctx)
			grants = grants[1:]
		}
	}
	return nil
}

// address returns a URL with all nodes and the client's auth token.
func (c *client) address() string {
	address := "lockd://" + strings.Join(c.all, ",")
	if c.file != "" {
		address += "?auth-token-file=" + url.QueryEscape(c.file)
	}
	return address
}
