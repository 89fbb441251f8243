//go:build long

package soak

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/coder/websocket"

	"github.com/lockd-io/lockd/test/kit/etcdclient"
)

// shortTTL is for what clients leave behind.
const shortTTL = 5 * time.Second

// redisLock releases a lock with a script, and leaves a second key to expire.
func (c *clients) redisLock(ctx context.Context, name string) error {
	const unlock = `if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end return 0`
	pipeline := c.redis.Pipeline()
	pipeline.SetNX(ctx, name, name, timeout)
	pipeline.SetNX(ctx, name+"-abandoned", name, shortTTL)
	pipeline.Eval(ctx, unlock+" -- "+name, []string{name}, name) // a new script each time
	_, err := pipeline.Exec(ctx)
	return err
}

// redisChannel receives one message on a new connection.
func (c *clients) redisChannel(ctx context.Context, name string) error {
	subscription := c.redis.Subscribe(ctx, name)
	defer subscription.Close()
	if _, err := subscription.ReceiveTimeout(ctx, timeout); err != nil {
		return err
	}
	if err := c.redis.Publish(ctx, name, "released").Err(); err != nil {
		return err
	}
	_, err := subscription.ReceiveTimeout(ctx, timeout)
	return err
}

// etcdLock holds a mutex on a new lease and writes keys under a watch. The lease then expires.
func (c *clients) etcdLock(ctx context.Context, name string) error {
	session, err := etcdclient.Session(ctx, ctx, c.etcd, shortTTL)
	if err != nil {
		return err
	}
	defer session.Orphan()
	mutex := concurrency.NewMutex(session, name)
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	events := c.etcd.Watch(ctx, name+"-key", clientv3.WithPrefix(), clientv3.WithRev(mutex.Header().Revision))
	var puts []clientv3.Op
	for i := range 4 {
		puts = append(puts, clientv3.OpPut(fmt.Sprint(name, "-key", i), name, clientv3.WithLease(session.Lease())))
	}
	if _, err := c.etcd.Txn(ctx).Then(puts...).Commit(); err != nil {
		return err
	}
	response := <-events
	return errors.Join(response.Err(), mutex.Unlock(ctx))
}

// httpLock holds a lock without a session, under a new idempotency key.
func (c *clients) httpLock(ctx context.Context, name string) error {
	path := "/v1/locks/" + name
	key := map[string]string{"Idempotency-Key": name}
	text, err := c.request(ctx, c.oldest, "POST", path+"/acquire", `{"max_hold_ms":60000}`, key)
	if err != nil {
		return err
	}
	var held struct{ Grant string }
	if err := json.Unmarshal(text, &held); err != nil {
		return err
	}
	_, err = c.request(ctx, c.oldest, "POST", path+"/release", fmt.Sprintf(`{"grant":%q}`, held.Grant), nil)
	return err
}

func (c *clients) terraformLock(ctx context.Context, name string) error {
	info := fmt.Sprintf(`{"ID":%q,"Who":%[1]q}`, name)
	_, lockErr := c.request(ctx, c.oldest, "LOCK", "/v1/terraform/"+name, info, nil)
	_, unlockErr := c.request(ctx, c.oldest, "UNLOCK", "/v1/terraform/"+name, info, nil)
	return errors.Join(lockErr, unlockErr)
}

// crash uses the protocol of the Python and JavaScript clients, under a new identity. It
// disconnects while it holds a lock and waits for another.
func (c *clients) crash(ctx context.Context, name string) error {
	conn, err := c.issuer.dial(ctx, c.oldest.Address, name)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	const (
		open    = `{"op":"open","secret":"%x","ttl_ms":%d}` + "\n"
		acquire = `{"op":"acquire","id":%d,"mark":1,"seen":0,"locks":[{"name":%q}],"wait_ms":-1}` + "\n"
	)
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	ws, _, err := websocket.Dial(ctx, "ws://"+c.oldest.Address+"/v1/stream",
		&websocket.DialOptions{HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}}})
	if err != nil {
		return err
	}
	defer ws.CloseNow()
	stream := websocket.NetConn(ctx, ws, websocket.MessageText)
	lines := bufio.NewReader(stream)
	for _, step := range []struct{ request, response string }{
		{fmt.Sprintf(open, sha256.Sum256([]byte(name)), shortTTL.Milliseconds()), `"opened"`},
		{fmt.Sprintf(acquire, 1, name), `"ok"`},
		{fmt.Sprintf(acquire, 2, heldThroughout), `"queued"`},
	} {
		_, err := fmt.Fprint(stream, step.request)
		for line := ""; err == nil && !strings.Contains(line, step.response); {
			line, err = lines.ReadString('\n')
		}
		if err != nil {
			return fmt.Errorf("waiting for %s: %w", step.response, err)
		}
	}
	return nil
}

// inspect reads what operators read. A node collects some of that only while it has readers.
func (c *clients) inspect(ctx context.Context, name string) error {
	for _, path := range []string{"/v1/overview?lock=" + name, "/v1/findings", "/v1/sessions", "/v1/jobs"} {
		if _, err := c.oldest.Get(ctx, path); err != nil {
			return err
		}
	}
	return nil
}
