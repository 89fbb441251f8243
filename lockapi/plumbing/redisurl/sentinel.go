package redisurl

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// silenceMax is how long a sentinel may take to respond, unless the URL has timeouts, and how long
// the master may take before the sentinels are asked. Finding a new master past a silent sentinel
// takes four such periods, which fit into the default lease.
const silenceMax = time.Second

// newFailoverClient returns a client of the master. It keeps o.
func (s *Servers) newFailoverClient(o *redis.FailoverOptions) (client *redis.Client) {
	if s.onConnect != nil {
		o.OnConnect = func(ctx context.Context, c *redis.Conn) error { return s.onConnect(ctx, client.Options().Addr, c) }
	}
	client = redis.NewFailoverClient(o)
	// go-redis has copied the master's options, and reads o again for each sentinel. It waits for a
	// silent one three times in a dial, which would time out before it has tried the master.
	o.DialTimeout, o.ReadTimeout = cmp.Or(o.DialTimeout, silenceMax), cmp.Or(o.ReadTimeout, silenceMax)
	o.MaxRetries, o.OnConnect = -1, nil
	client.AddHook(&masterCheck{options: client.Options()})
	return client
}

// A masterCheck asks the sentinels for the master if a server might be a former one:
//
//   - It responds with NOREPLICAS, as it does with min-replicas-to-write. Sentinel announces a
//     failover only once the other replicas have synchronized, which can outlast a lease.
//   - It is silent. The sentinel that would announce the failover might be on the same host.
type masterCheck struct {
	options *redis.Options
	silence sync.Mutex // held during a check for silence, so that a slow master gets one at a time
}

// around returns the error of a request.
func (m *masterCheck) around(ctx context.Context, request func() error) error {
	defer time.AfterFunc(silenceMax, func() {
		if m.silence.TryLock() {
			defer m.silence.Unlock()
			m.ask(ctx)
		}
	}).Stop()
	err := request()
	if err != nil && redis.HasErrorPrefix(err, "NOREPLICAS") {
		m.ask(ctx)
	}
	return err
}

// ask dials. go-redis then asks the sentinels, and closes its connections to any other server.
func (m *masterCheck) ask(ctx context.Context) {
	if c, err := m.options.Dialer(ctx, "tcp", m.options.Addr); err == nil {
		_ = c.Close()
	}
}

func (*masterCheck) DialHook(next redis.DialHook) redis.DialHook { return next }

func (m *masterCheck) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, c redis.Cmder) error {
		return m.around(ctx, func() error { return next(ctx, c) })
	}
}

func (m *masterCheck) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, all []redis.Cmder) error {
		return m.around(ctx, func() error { return next(ctx, all) })
	}
}
