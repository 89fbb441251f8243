package main

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

func pathOf(name, what string) string { return "/v1/locks/" + url.PathEscape(name) + "/" + what }

// webWait is how long HTTP clients wait for a lock.
const webWait = 2 * time.Second

// proofDigits is the length of the secret that follows the ID of a grant without a session.
const proofDigits = 20

// webTimed locks for a limited time. If there is no response, it gives up and closes the
// connection.
func webTimed(ctx context.Context, c *client, name string) (*hold, error) {
	sent := history.HostClock()
	ctx, done := context.WithTimeout(ctx, 2*webWait)
	defer done()
	body := fields{"max_hold_ms": ttl.Milliseconds(), "wait_ms": webWait.Milliseconds()}
	got, err := c.nodes.request(ctx, "POST", c.anyNode(), pathOf(name, "acquire"), body)
	return c.webHold(name, got, sent, err, nil)
}

// webKeyed retries its acquire with the same idempotency key until it gets a response.
func webKeyed(ctx context.Context, c *client, name string) (*hold, error) {
	sent, key := history.HostClock(), fmt.Sprintf("%d-%d", c.number, c.rng.Uint64())
	ctx, done := context.WithTimeout(ctx, 4*webWait)
	defer done()
	got, err := resend(ctx, c, func(ctx context.Context, address string) (fields, error) {
		return c.nodes.request(ctx, "POST", address, pathOf(name, "acquire"),
			fields{"max_hold_ms": ttl.Milliseconds(), "wait_ms": webWait.Milliseconds()}, "Idempotency-Key", key)
	})
	return c.webHold(name, got, sent, err, nil)
}

// webHold converts an acquire response to a hold. life is the session, or nil. header is sent with
// the release.
func (c *client) webHold(
	name string, got fields, sent int64, err error, life *webSessionState, header ...string,
) (*hold, error) {
	if err != nil {
		return nil, err
	}
	token, err := strconv.ParseUint(got.text("token"), 10, 64)
	id := got.text("grant")
	what := fields{"grant": id}
	if life != nil {
		what["session"], header = life.id, []string{"Lockd-Session-Secret", life.secret}
	} else {
		id = id[:max(0, len(id)-proofDigits)]
	}
	c.issued("grant", id)
	replay := func(ctx context.Context, address string) bool {
		longer := maps.Clone(what)
		longer["max_hold_ms"] = ttl.Milliseconds()
		_, errExtend := c.nodes.request(ctx, "POST", address, pathOf(name, "extend"), longer, header...)
		_, errRelease := c.nodes.request(ctx, "POST", address, pathOf(name, "release"), what, header...)
		return errExtend == nil || errRelease == nil
	}
	c.show(name, seen{grant: got.text("grant")})
	return &hold{token: token, until: sent + int64(ttl), replay: replay, release: func(ctx context.Context) {
		_, _ = resend(ctx, c, func(ctx context.Context, address string) (fields, error) {
			return c.nodes.request(ctx, "POST", address, pathOf(name, "release"), what, header...)
		})
	}}, err
}

// A webSessionState is an HTTP session.
type webSessionState struct {
	id, secret string
	until      int64 // one TTL after the last acknowledged renewal was sent
}

// webSession locks with a long-lived session, which it renews while it holds a lock.
func webSession(ctx context.Context, c *client, name string) (*hold, error) {
	ctx, done := context.WithTimeout(ctx, 2*webWait)
	defer done()
	life := c.session.web
	if life == nil || !c.renewWeb(ctx, life) {
		sent := history.HostClock()
		got, err := c.nodes.request(ctx, "POST", c.anyNode(), "/v1/sessions", fields{"ttl_ms": ttl.Milliseconds()})
		if err != nil {
			return nil, err
		}
		life = &webSessionState{got.text("session"), got.text("secret"), sent + int64(ttl)}
		c.session.web = life
		c.issued("session", life.id)
	}
	got, err := c.nodes.request(ctx, "POST", c.anyNode(), pathOf(name, "acquire"),
		fields{"session": life.id, "wait_ms": webWait.Milliseconds()}, "Lockd-Session-Secret", life.secret)
	if err != nil && !isRefused(err) {
		c.session.web = nil // the lock might still be granted; only the session's end rules that out
	}
	h, err := c.webHold(name, got, 0, err, life)
	if err != nil {
		return nil, err
	}
	c.show(name, seen{grant: got.text("grant"), session: life.id})
	h.until = life.until
	h.renew = func(ctx context.Context) {
		if c.renewWeb(ctx, life) {
			h.until = life.until
		}
	}
	return h, nil
}

func (c *client) renewWeb(ctx context.Context, life *webSessionState) bool {
	ctx, done := context.WithTimeout(ctx, ttl/3)
	defer done()
	sent := history.HostClock()
	_, err := c.nodes.request(ctx, "POST", c.anyNode(), "/v1/sessions/"+life.id+"/renew", fields{}, "Lockd-Session-Secret",
		life.secret)
	if err == nil {
		life.until = sent + int64(ttl)
	}
	return err == nil
}
