package redis

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/lockapi/plumbing/redischeck"
)

// callTimeout bounds a request, including retries.
const callTimeout = 5 * time.Second

// A call is a script's keys and arguments.
type call struct {
	keys      []string
	arguments []any
	ran       func(reply []any) // may be nil: see watchedCmd
}

// An evaluator is a script's Eval or EvalSha.
type evaluator func(context.Context, redis.Scripter, []string, ...any) *redis.Cmd

// addTo adds the call to p, and returns its future reply. scratch is a pipeline that never runs.
func (c *call) addTo(ctx context.Context, p, scratch redis.Pipeliner, eval evaluator) *redis.Cmd {
	if c.ran == nil {
		return eval(ctx, p, c.keys, c.arguments...)
	}
	reply := eval(ctx, scratch, c.keys, c.arguments...) // only builds the command
	_ = p.Process(ctx, watchedCmd{reply, c.ran})        // Exec reports errors
	return reply
}

// run runs a script once per call, in a pipeline of its own. It sends the source only if the server
// has not cached it.
func (s *server) run(ctx context.Context, script *redis.Script, calls ...call) ([]*redis.Cmd, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	replies := make([]*redis.Cmd, len(calls))
	send := func(how evaluator) error {
		_, err := s.client.Pipelined(ctx, func(p redis.Pipeliner) error {
			scratch := s.client.Pipeline()
			for i := range calls {
				replies[i] = calls[i].addTo(ctx, p, scratch, how)
			}
			return nil
		})
		return err
	}
	err := send(script.EvalSha)
	if slices.ContainsFunc(replies, func(r *redis.Cmd) bool { return redis.HasErrorPrefix(r.Err(), "NOSCRIPT") }) {
		err = send(script.Eval)
	}
	return replies, err
}

// runShared is like run for one call, but shares a pipeline with concurrent calls to the same Redis
// process. If the call fails there, it is retried alone. So its redirect or missing script delays
// no other call, and another call's earlier deadline does not fail it.
func (s *server) runShared(ctx context.Context, script *redis.Script, c call) (*redis.Cmd, error) {
	deadline := time.Now().Add(callTimeout)
	reply := s.share(&sharedCall{ctx: ctx, script: script, call: c}, deadline)
	switch {
	case reply != nil && (reply.Err() == nil || !time.Now().Before(deadline)):
		return reply, reply.Err()
	case ctx.Err() != nil:
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	replies, err := s.run(ctx, script, c)
	return replies[0], err
}

// share runs c in a shared pipeline, and returns its reply. It returns nil if c was not sent, or
// its context ends while another caller sends the pipeline.
func (s *server) share(c *sharedCall, deadline time.Time) *redis.Cmd {
	process, err := s.processOf(c.ctx, c.keys[0])
	if err != nil {
		return nil
	}
	q := s.stateOf(process).pipeliner
	p, first := q.join(c)
	if first {
		ctx, cancel := context.WithDeadline(s.ctx, deadline)
		defer cancel()
		if err := q.send(ctx, process, p); err != nil && !isReply(err) {
			s.suspectFailover()
		}
	}
	select {
	case <-p.done:
		return c.reply
	case <-c.ctx.Done():
		return nil
	}
}

// processOf returns the client for the Redis process that has a key. In a Cluster, that client
// follows no redirects, so a slow shard delays only its own calls.
func (s *server) processOf(ctx context.Context, key string) (*redis.Client, error) {
	cluster, is := s.client.(*redis.ClusterClient)
	if !is {
		return s.client.(*redis.Client), nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout) // the first call loads the slots
	defer cancel()
	return cluster.MasterForKey(ctx, key)
}

// suspectFailover reloads a Cluster's slots in the background. Its client does not see the failures
// of shared pipelines and checks, and would keep an unreachable master for up to a minute.
func (s *server) suspectFailover() {
	if cluster, is := s.client.(*redis.ClusterClient); is {
		cluster.ReloadState(s.ctx)
	}
}

// A processState is what a server keeps for one Redis process.
type processState struct {
	pipeliner *pipeliner
	check     redischeck.Check
	passed    atomic.Bool // spares later acquires the check's timer
}

// stateOf returns a Redis process's state, creating it if needed.
func (s *server) stateOf(process *redis.Client) *processState {
	address := process.Options().Addr
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.processes[address] == nil {
		s.processes[address] = &processState{pipeliner: newPipeliner()}
	}
	return s.processes[address]
}
