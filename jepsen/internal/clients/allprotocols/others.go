package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
)

// seen holds the identifiers of a lock that other clients can learn. They are not secret.
type seen struct {
	grant, session string // HTTP
	value          string // Redis
	key, lease     string // etcd; the key is in base64
	revision       uint64
}

func (c *client) show(name string, what seen) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen[name] = what
}

func (w *world) record(a history.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trace.Events = append(w.trace.Events, a)
}

func (w *world) recordAttempt(t history.Attempt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trace.Attempts = append(w.trace.Attempts, t)
	if w.losses && t.From > 0 && !t.Shared {
		w.writeLocked(&t)
	}
}

// operate plays an operator who occasionally force-releases a lock.
func (w *world) operate(ctx context.Context, rng *rand.Rand) {
	if !w.match.MatchString("operator") {
		return
	}
	for pause := 4 * time.Second; wait.For(ctx, nil, pause); pause = time.Duration(rng.Int64N(int64(10 * time.Second))) {
		names := w.names
		if len(w.quiet) > 0 && rng.IntN(3) == 0 {
			names = w.quiet
		}
		a := history.Event{
			What: "an operator force-releases it", Name: names[rng.IntN(len(names))], Kind: history.Forced,
			From: history.HostClock(),
		}
		command := exec.CommandContext(ctx, w.lockd, "revoke", "--force", a.Name, "--endpoints",
			strings.Join(w.nodes.addresses, ","))
		_ = command.Run() // fails if the lock is free
		a.To = history.HostClock()
		w.record(a)
	}
}

// observe records long holds as the cluster reports them, which can differ from the clients' view.
func (w *world) observe(ctx context.Context) {
	said, since := make(map[string]string), make(map[string]int64)
	for i := 0; ; i++ {
		for _, name := range w.names {
			got, err := w.holder(ctx, w.nodes.addresses[i%len(w.nodes.addresses)], name)
			if err == nil && got == said[name] {
				continue
			}
			now := history.HostClock()
			if (err == nil || ctx.Err() != nil) && said[name] != "" && now-since[name] > int64(2*ttl) {
				w.record(history.Event{What: "the cluster reports the same " + said[name], Name: name, From: since[name], To: now})
			}
			if err == nil {
				said[name], since[name] = got, now
			}
		}
		if ctx.Err() != nil {
			return
		}
		wait.For(ctx, nil, ttl/6)
	}
}

// holder asks a node for a lock's holder or, failing that, its first waiter. It returns "" if there
// is neither.
func (w *world) holder(ctx context.Context, address, name string) (string, error) {
	ctx, done := context.WithTimeout(ctx, resendAfter)
	defer done()
	got, err := w.nodes.request(ctx, "GET", address, "/v1/locks/"+url.PathEscape(name), nil)
	if err != nil {
		return "", err
	}
	for _, kind := range []string{"holders", "waiters"} {
		if all := got.objects(kind); len(all) > 0 {
			one := all[0]
			return fmt.Sprintf("%s: session %v, owner %q, token %v", kind, one["session"], one["owner"], one["token"]), nil
		}
	}
	return "", nil
}

// An attempt is a request with which an intruder tries to end another client's lock.
type attempt struct {
	method, path string
	body         fields
	// harmless means that the request can succeed once the lock has ended, because the key is then
	// an ordinary one. Only the loss of the lock shows that it was wrongly allowed.
	harmless bool
}

// attempts returns the attacks that the known identifiers allow.
func attempts(name string, s seen) (all []attempt) {
	if s.key != "" {
		all = append(all,
			attempt{"POST", "/v3/lock/unlock", fields{"key": s.key}, true},
			attempt{"POST", "/v3/kv/put", fields{"key": s.key}, true},
			attempt{"POST", "/v3/kv/deleterange", fields{"key": s.key}, true},
			attempt{"POST", "/v3/election/resign",
				fields{"leader": fields{"name": b64(name), "key": s.key, "rev": fmt.Sprint(s.revision)}}, true},
			attempt{"POST", "/v3/lease/revoke", fields{"ID": s.lease}, true},
			attempt{"POST", "/v3/kv/put", fields{"key": b64("other"), "lease": s.lease}, true},
		)
	}
	if s.grant != "" {
		all = append(all, attempt{"POST", pathOf(name, "release"), fields{"grant": s.grant}, false})
	}
	if s.session != "" {
		all = append(all, attempt{"DELETE", "/v1/sessions/" + s.session, nil, false})
	}
	return all
}

// intrude plays a client that has no rights on the locks, but knows their holders' IDs and keys.
func (w *world) intrude(ctx context.Context, authToken string, rng *rand.Rand) {
	for ; ctx.Err() == nil; wait.For(ctx, nil, time.Duration(rng.IntN(60))*time.Millisecond) {
		name := w.names[rng.IntN(len(w.names))]
		w.mu.Lock()
		all := attempts(name, w.seen[name])
		w.mu.Unlock()
		all = slices.DeleteFunc(all, func(a attempt) bool { return !w.match.MatchString("intruder " + a.path) })
		if len(all) == 0 {
			continue
		}
		go w.try(ctx, authToken, w.nodes.addresses[rng.IntN(len(w.nodes.addresses))], name, all[rng.IntN(len(all))])
	}
}

// try sends an attempt and waits up to lateFor for the response.
func (w *world) try(ctx context.Context, authToken, address, name string, what attempt) {
	a := history.Event{What: "an intruder is allowed " + what.path, Name: name, From: history.HostClock()}
	ctx, done := context.WithTimeout(ctx, lateFor)
	defer done()
	if _, err := w.nodes.request(ctx, what.method, address, what.path, what.body, "Authorization",
		"Bearer "+authToken); err != nil {
		return
	}
	a.To = history.HostClock()
	if !what.harmless {
		a.Kind = history.Forbidden
	}
	w.record(a)
}
