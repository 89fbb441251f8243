package redis

import (
	"context"
	"runtime"
	"sync"

	"github.com/redis/go-redis/v9"
)

const (
	// flightsMax bounds the shared pipelines in flight to one Redis process. With two, callers wait
	// for each other's round trips, which costs a third of their speed if the server is 2 ms away.
	// With more, they would leave none of go-redis's ten pipeline connections to renewals.
	flightsMax = 8
	// pipelineMax bounds the calls in a shared pipeline, all of which are resent if it fails.
	pipelineMax = 256
)

// A pipeliner combines concurrent calls to one Redis process into pipelines. A pipeline's first
// caller sends it, so a lone caller waits for no other goroutine and no timer. Pipelines can
// overtake each other, so a caller must await a reply before it sends a call that depends on it.
//
// go-redis's AutoPipeliner was slightly slower, and ignores its callers' deadlines.
type pipeliner struct {
	flights chan struct{} // one element per pipeline in flight

	mu   sync.Mutex // guards open and its calls; never held during a request to Redis
	open *pipeline  // the pipeline that callers join; nil if the next caller starts one
}

// A pipeline is the calls that share a round trip.
type pipeline struct {
	calls []*sharedCall
	done  chan struct{} // closed when all replies are set
}

// A sharedCall is a call in a pipeline.
type sharedCall struct {
	call
	ctx    context.Context // its caller's; if that ends before the pipeline is sent, it is omitted
	script *redis.Script
	reply  *redis.Cmd // nil if it was not sent
}

func newPipeliner() *pipeliner { return &pipeliner{flights: make(chan struct{}, flightsMax)} }

// join adds c to a pipeline. If c is its first call, the caller must send it.
func (q *pipeliner) join(c *sharedCall) (p *pipeline, first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.open == nil || len(q.open.calls) == pipelineMax {
		q.open = &pipeline{done: make(chan struct{})}
	}
	q.open.calls = append(q.open.calls, c)
	return q.open, len(q.open.calls) == 1
}

// send sends p once fewer than flightsMax pipelines are in flight, and reads its replies. Callers
// can join it until then. ctx is for all of them, so it must not be one caller's. The error is
// the pipeline's first; each reply has its own.
func (q *pipeliner) send(ctx context.Context, process *redis.Client, p *pipeline) error {
	defer close(p.done)
	q.flights <- struct{}{} // no longer than ctx: those in flight began earlier
	defer func() { <-q.flights }()
	if len(q.flights) > 1 {
		runtime.Gosched() // replies wake many callers together: let those that are runnable join
	}
	commands, scratch := process.Pipeline(), process.Pipeline()
	for _, c := range q.seal(p) {
		if c.ctx.Err() == nil {
			c.reply = c.addTo(ctx, commands, scratch, c.script.EvalSha)
		}
	}
	_, err := commands.Exec(ctx)
	return err
}

// seal returns p's calls. No caller joins p afterwards.
func (q *pipeliner) seal(p *pipeline) []*sharedCall {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.open == p {
		q.open = nil
	}
	return p.calls
}
