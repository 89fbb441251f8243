package redis

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/lockapi/plumbing/redisurl"
)

// backendOf returns a backend for servers that have no URL. Its clock works in a bubble too.
func backendOf(m masters) *Backend {
	start := time.Now().Add(-time.Hour)
	return newBackend(m, new(redisurl.Servers), func() time.Duration { return time.Since(start) })
}

// newHooked returns a server whose commands are handled by h, without a network.
func newHooked(t *testing.T, h hook) *server {
	t.Helper()
	return newPipelined(t, h.each)
}

// newPipelined returns a server whose pipelines are handled by h, without a network.
func newPipelined(t *testing.T, h pipelineHook) *server {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	t.Cleanup(func() { _ = client.Close() })
	client.AddHook(pipelineHook(func(ctx context.Context, commands []redis.Cmder) error {
		if commands[0].Name() == "eval" { // the store's check; the other scripts are sent by hash
			return replyError("NOPERM")
		}
		return h(ctx, commands)
	}))
	return newServer(client, "", "scripted", false)
}

// newScripted returns a server whose scripts are handled by run, which may return an error as the
// reply.
func newScripted(t *testing.T, run func(script *redis.Script, keys, arguments []any) any) *server {
	t.Helper()
	var s *server
	s = newHooked(t, func(c redis.Cmder) any {
		a := c.Args() // evalsha HASH COUNT KEY... ARGUMENT...
		keys := a[2].(int)
		for _, script := range []*redis.Script{s.acquiring, s.renewing, s.releasing} {
			if a[1] == script.Hash() {
				return run(script, a[3:3+keys], a[3+keys:])
			}
		}
		return nil
	})
	return s
}

// A replyError is an error that a server has sent.
type replyError string

func (e replyError) Error() string { return string(e) }
func (replyError) RedisError()     {}

// A hook handles commands.
type hook func(redis.Cmder) any

func (h hook) each(_ context.Context, commands []redis.Cmder) (first error) {
	for _, c := range commands {
		switch answer := h(c).(type) {
		case error:
			c.SetErr(answer)
			first = cmp.Or(first, answer)
		default:
			if c, ok := c.(interface{ SetVal(any) }); ok {
				c.SetVal(answer)
			}
			c.SetErr(nil)
		}
	}
	return first
}

// A pipelineHook handles pipelines.
type pipelineHook redis.ProcessPipelineHook

func (pipelineHook) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (pipelineHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (h pipelineHook) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return redis.ProcessPipelineHook(h)
}
