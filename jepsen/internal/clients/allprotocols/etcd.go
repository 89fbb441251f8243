package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
)

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// etcd sends an etcd API request.
func (n *nodes) etcd(ctx context.Context, address, path string, body fields, header ...string) (fields, error) {
	return n.request(ctx, "POST", address, "/v3/"+path, body, header...)
}

// revisionOf returns the revision in a response header.
func revisionOf(answer fields) uint64 {
	header, _ := answer["header"].(map[string]any)
	n, _ := strconv.ParseUint(fields(header).text("revision"), 10, 64)
	return n
}

// newLease returns a lease and its local expiry. If the response is lost, the lease is left to
// expire.
func (c *client) newLease(ctx context.Context) (id string, until int64, err error) {
	until = history.HostClock() + int64(ttl)
	got, err := c.nodes.etcd(ctx, c.anyNode(), "lease/grant", fields{"TTL": int(ttl / time.Second)})
	if err == nil {
		c.issued("etcd lease", got.text("ID"))
	}
	return got.text("ID"), until, err
}

// revoke returns a function that revokes the lease and deletes its keys.
func (c *client) revoke(lease string) func(context.Context) {
	return func(ctx context.Context) {
		_, _ = resend(ctx, c, func(ctx context.Context, address string) (fields, error) {
			return c.nodes.etcd(ctx, address, "lease/revoke", fields{"ID": lease})
		})
	}
}

// replayLease returns a replayer that renews and revokes a lease.
func (n *nodes) replayLease(lease string) replayer {
	return func(ctx context.Context, address string) bool {
		_, _ = n.etcd(ctx, address, "lease/keepalive", fields{"ID": lease}) // succeeds even without the lease
		_, err := n.etcd(ctx, address, "lease/revoke", fields{"ID": lease})
		return err == nil
	}
}

// etcdLock waits in etcd's lock service with a new lease, which it renews while it holds the lock.
func etcdLock(ctx context.Context, c *client, name string) (*hold, error) {
	ctx, done := context.WithTimeout(ctx, ttl*3/4)
	defer done()
	lease, until, err := c.newLease(ctx)
	if err != nil {
		return nil, err
	}
	return c.lockWith(ctx, name, lease, until)
}

// etcdLeaseAgain is like etcdLock, but reuses one lease for as long as it is alive.
func etcdLeaseAgain(ctx context.Context, c *client, name string) (*hold, error) {
	waiting, done := context.WithTimeout(ctx, ttl*3/4)
	defer done()
	lease := c.session.etcdLease
	until := int64(0)
	if lease != "" && !c.resent { // a delayed duplicate of the last release would name the same key
		until = c.keepAlive(waiting, lease)
	}
	if until == 0 {
		var err error
		if lease, until, err = c.newLease(waiting); err != nil {
			return nil, err
		}
		c.session.etcdLease = lease
		wait.For(ctx, nil, ttl/6)
	}
	h, err := c.lockWith(waiting, name, lease, until)
	if err != nil {
		c.session.etcdLease = ""
	}
	return h, err
}

func (c *client) lockWith(ctx context.Context, name, lease string, until int64) (*hold, error) {
	got, err := c.nodes.etcd(ctx, c.anyNode(), "lock/lock", fields{"name": b64(name), "lease": lease})
	if err != nil {
		over, done := context.WithTimeout(context.WithoutCancel(ctx), lateFor)
		defer done()
		c.revoke(lease)(over)
		return nil, err
	}
	c.show(name, seen{key: got.text("key"), lease: lease, revision: revisionOf(got)})
	h := &hold{token: revisionOf(got), revision: true, until: until, release: func(ctx context.Context) {
		_, _ = resend(ctx, c, func(ctx context.Context, address string) (fields, error) {
			return c.nodes.etcd(ctx, address, "lock/unlock", fields{"key": got.text("key")})
		})
	}}
	h.replay = c.nodes.replayLease(lease)
	h.renew = func(ctx context.Context) { h.until = max(h.until, c.keepAlive(ctx, lease)) }
	return h, nil
}

// keepAlive renews a lease and returns its local expiry, or 0 if it has expired or no node
// responds.
func (c *client) keepAlive(ctx context.Context, lease string) (until int64) {
	ctx, done := context.WithTimeout(ctx, ttl/3)
	defer done()
	sent := history.HostClock()
	got, err := c.nodes.etcd(ctx, c.anyNode(), "lease/keepalive", fields{"ID": lease})
	result, _ := got["result"].(map[string]any)
	left, _ := strconv.Atoi(fields(result).text("TTL"))
	if err != nil || left <= 0 {
		return 0
	}
	return sent + int64(left)*int64(time.Second)
}

// absent locks with a transaction that creates the key NAME if it does not exist. The arguments
// choose how the comparison expresses that.
func absent(target, result, value string, when bool) locker {
	field := map[string]string{"CREATE": "create_revision", "VERSION": "version", "MOD": "mod_revision"}[target]
	branch := map[bool]string{true: "success", false: "failure"}[when]
	return func(ctx context.Context, c *client, name string) (*hold, error) {
		ctx, done := context.WithTimeout(ctx, ttl*3/4)
		defer done()
		lease, until, err := c.newLease(ctx)
		if err != nil {
			return nil, err
		}
		got, err := c.nodes.etcd(ctx, c.anyNode(), "kv/txn", fields{
			"compare": []fields{{"key": b64(name), "target": target, "result": result, field: value}},
			branch:    []fields{{"requestPut": fields{"key": b64(name), "value": b64(fmt.Sprint(c.number)), "lease": lease}}},
		})
		if succeeded, _ := got["succeeded"].(bool); err == nil && succeeded == when {
			return &hold{
				token: revisionOf(got), revision: true, until: until, release: c.revoke(lease), replay: c.nodes.replayLease(lease),
			}, nil
		}
		over, done := context.WithTimeout(context.WithoutCancel(ctx), lateFor)
		defer done()
		c.revoke(lease)(over)
		if err == nil {
			err = errTaken
		}
		return nil, err
	}
}
