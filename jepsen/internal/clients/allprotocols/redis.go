package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A redisLock is the common SET NX pattern.
type redisLock struct {
	px     bool // with an expiry
	same   bool // one value per process instead of one per lock
	fenced bool // it reads its token
	// release returns the release command.
	release func(name, value string) []string
}

// deleteOwn is the compare-and-delete script from the Redis documentation.
func deleteOwn(name, value string) []string {
	return []string{"EVAL",
		`if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`, "1", name, value}
}

func delex(name, value string) []string { return []string{"DELEX", name, "IFEQ", value} }

var errTaken = errors.New("held by another client")

// lock tries once. If there is no response, it closes the connection and releases the lock in case
// it was granted.
func (r redisLock) lock(ctx context.Context, c *client, name string) (*hold, error) {
	value := fmt.Sprintf("client %d", c.number)
	if !r.same {
		value += fmt.Sprintf("/%d", c.rng.Uint64())
	}
	command, until := []string{"SET", name, value, "NX"}, int64(never)
	sent := history.HostClock()
	if r.px {
		command, until = append(command, "PX", fmt.Sprint(ttl.Milliseconds())), sent+int64(ttl)
	}
	release := func(ctx context.Context) {
		_, _ = resend(ctx, c, func(ctx context.Context, address string) (string, error) {
			return c.nodes.redis(ctx, address, r.release(name, value)...)
		})
	}
	trying, done := context.WithTimeout(ctx, resendAfter)
	defer done()
	switch said, err := c.nodes.redis(trying, c.anyNode(), command...); {
	case err != nil && !isRefused(err):
		over, done := context.WithTimeout(context.WithoutCancel(ctx), lateFor)
		defer done()
		release(over)
		return nil, err
	case err != nil:
		return nil, err
	case said != "OK":
		return nil, errTaken
	}
	c.show(name, seen{value: value})
	h := &hold{until: until, release: release}
	h.replay = func(ctx context.Context, address string) bool {
		extended, _ := c.nodes.redis(ctx, address, "SET", name, value, "IFEQ", value, "PX", fmt.Sprint(ttl.Milliseconds()))
		released, _ := c.nodes.redis(ctx, address, r.release(name, value)...)
		return extended == "OK" || released == "1"
	}
	if r.fenced {
		said, _ := c.nodes.redis(trying, c.anyNode(), "LOCKD.FENCE", name, value)
		h.token, _ = strconv.ParseUint(said, 10, 64) // 0 without a response, or if the lock has ended
	}
	if !r.px && c.rng.IntN(8) == 0 {
		h.lasts = 8 * ttl // longer than a restored cluster waits for old leases
	}
	return h, nil
}

// fencedRedis locks with an expiry and a new value, and reads the lock's token.
func fencedRedis(ctx context.Context, c *client, name string) (*hold, error) {
	return redisLock{px: true, fenced: true, release: deleteOwn}.lock(ctx, c, name)
}

// deleting releases with DEL, which could end another client's lock. It therefore sends DEL only if
// its lock outlasts the longest delay of a command, and otherwise lets the lock expire.
func deleting(ctx context.Context, c *client, name string) (*hold, error) {
	const life = 3 * ttl
	sent := history.HostClock()
	trying, done := context.WithTimeout(ctx, resendAfter)
	defer done()
	said, err := c.nodes.redis(trying, c.anyNode(), "SET", name, "held", "NX", "PX", fmt.Sprint(life.Milliseconds()))
	switch {
	case err != nil && !isRefused(err):
		c.backOff = life
		return nil, err
	case err != nil:
		return nil, err
	case said != "OK":
		return nil, errTaken
	}
	until := sent + int64(life)
	return &hold{until: until, unconditional: true, release: func(ctx context.Context) {
		if history.HostClock()+int64(resendAfter) < until {
			_, _ = c.nodes.redis(ctx, c.anyNode(), "DEL", name)
		}
	}}, nil
}

// Scripts that follow Redisson's protocol: a hash counts the owner's acquires, and a release leaves
// a latch so that its retry has no effect.
const (
	redissonLock = `local name, ttl, owner = KEYS[1], ARGV[1], ARGV[2]
if redis.call("exists", name) == 1 and redis.call("hexists", name, owner) == 0 then
  return redis.call("pttl", name)
end
redis.call("hincrby", name, owner, 1)
redis.call("pexpire", name, ttl)`
	redissonUnlock = `local name, channel, latch, owner = KEYS[1], KEYS[2], KEYS[3], ARGV[1]
if redis.call("exists", latch) == 1 or redis.call("hexists", name, owner) == 0 then return end
if redis.call("hincrby", name, owner, -1) == 0 then
  redis.call("del", name)
  redis.call("publish", channel, 0)
end
redis.call("set", latch, 1, "px", 15000)`
)

// redisson locks as Redisson does. The owner is the process and thread, which is the same for all
// its locks, and retries keep the original request ID.
func redisson(ctx context.Context, c *client, name string) (*hold, error) {
	owner, millis := fmt.Sprintf("client-%d:1", c.number), fmt.Sprint(ttl.Milliseconds())
	sent := history.HostClock()
	trying, done := context.WithTimeout(ctx, resendAfter)
	defer done()
	said, err := c.nodes.redis(trying, c.anyNode(), "EVAL", redissonLock, "1", name, millis, owner)
	release := func(ctx context.Context) {
		request := fmt.Sprint(c.rng.Uint64())
		_, _ = resend(ctx, c, func(ctx context.Context, address string) (string, error) {
			return c.nodes.redis(ctx, address, "EVAL", redissonUnlock, "3", name, "redisson_lock__channel:{"+name+"}",
				"redisson_unlock_latch:{"+name+"}:"+request, owner)
		})
	}
	switch {
	case err != nil && !isRefused(err):
		c.backOff = ttl // it might have been granted: wait for it to expire
		return nil, err
	case err != nil:
		return nil, err
	case said != nullReply:
		return nil, errTaken
	}
	return &hold{until: sent + int64(ttl), release: release}, nil
}

// nullReply represents the null reply.
const nullReply = "\x00"

// redis sends a command to a node and returns the reply. If ctx ends first, it closes the
// connection.
func (n *nodes) redis(ctx context.Context, address string, words ...string) (reply string, err error) {
	var conn net.Conn
	select {
	case conn = <-n.idle[address]:
	default:
		if conn, err = n.dial(ctx, address); err != nil {
			return "", err
		}
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	var text strings.Builder
	fmt.Fprintf(&text, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&text, "$%d\r\n%s\r\n", len(w), w)
	}
	_, err = io.WriteString(conn, text.String())
	if err == nil {
		reply, err = readReply(bufio.NewReader(conn))
	}
	if !stop() || err != nil && !isRefused(err) {
		_ = conn.Close()
		return reply, err
	}
	select {
	case n.idle[address] <- conn:
	default:
		_ = conn.Close()
	}
	return reply, err
}

func readReply(in *bufio.Reader) (string, error) {
	line, err := in.ReadString('\n')
	if err != nil {
		return "", err
	}
	line = strings.TrimSuffix(line, "\r\n")
	switch line[0] {
	case '-':
		if strings.HasPrefix(line, "-TRYAGAIN ") || strings.HasPrefix(line, "-LOADING ") {
			return "", errors.New(line)
		}
		return "", &refusal{text: line}
	case '$':
		size, err := strconv.Atoi(line[1:])
		if err != nil || size < 0 {
			return nullReply, err
		}
		value := make([]byte, size+2)
		_, err = io.ReadFull(in, value)
		return string(value[:size]), err
	default:
		return line[1:], nil
	}
}
