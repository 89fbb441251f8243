package blackbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/internal/nemesis"
	"github.com/lockd-io/lockd/test/kit/netns"
)

// restartAfter kills servers, changes their disks, and starts them again.
func (r *run) restartAfter(ctx context.Context, servers []*server, lasts time.Duration, text string,
	change func(*server) error) error {
	end := time.Now().Add(lasts)
	kill(servers...)
	if err := each(servers, change); err != nil {
		return err
	}
	wait.For(ctx, nil, time.Until(end))
	r.note("%s", text)
	r.start(servers...)
	return nil
}

// syncDisks makes the servers' setup durable, as it would be after some minutes.
func (r *run) syncDisks(context.Context) error {
	return each(r.servers, func(s *server) error { return s.disk.Sync() })
}

func (r *run) failPower(ctx context.Context, servers []*server, name string, lasts time.Duration) error {
	r.note("%s loses power", name)
	return r.restartAfter(ctx, servers, lasts, "the power returns", func(s *server) error {
		synced, err := s.disk.Snapshot()
		if err != nil {
			return err
		}
		return s.disk.Restore(synced)
	})
}

// backUp uses the service's own command. Otherwise it takes a snapshot of all disks at one instant.
func (r *run) backUp(ctx context.Context) (err error) {
	if r.Service.Backup != "" {
		if err := r.try(ctx, r.servers[0], r.Service.Backup); err != nil {
			return r.explain(ctx, fmt.Sprintf(`the command "backup" failed: %v`, err), r.servers[0])
		}
	} else {
		err = r.whilePaused(r.servers, func() error {
			return each(r.servers, func(s *server) (err error) {
				if err = s.disk.Sync(); err == nil {
					s.backup, err = s.disk.Snapshot()
				}
				return err
			})
		})
	}
	r.awaitHolds(ctx, 3) // the injection notices a stall
	return err
}

func (r *run) restore(ctx context.Context, servers []*server, name string, lasts time.Duration) error {
	r.note("%s is killed", name)
	return r.restartAfter(ctx, servers, lasts, "the restart from an older backup begins", func(s *server) error {
		if r.Service.Restore == "" {
			return s.disk.Restore(s.backup)
		}
		if err := errors.Join(os.RemoveAll(s.dataDir()), os.Mkdir(s.dataDir(), 0o755)); err != nil {
			return err
		}
		if err := r.try(ctx, s, r.Service.Restore); err != nil {
			return r.explain(ctx, fmt.Sprintf(`the command "restore" failed: %v`, err), s)
		}
		return nil
	})
}

func (r *run) whilePaused(servers []*server, do func() error) error {
	for _, s := range servers {
		s.host.Pause()
		defer s.host.Resume()
	}
	return do()
}

func (r *run) stepClocks(ctx context.Context, servers []*server, name string, lasts time.Duration) error {
	r.note("%s's clock jumps forward by %v s", name, clockJump.Seconds())
	if err := each(servers, func(s *server) error { return s.clock.set(clockJump) }); err != nil {
		return err
	}
	wait.For(ctx, nil, lasts)
	unread := func(s *server) bool { return !s.clock.wasRead() }
	if !r.await(ctx, 3*r.TTL, func() bool { return !slices.ContainsFunc(servers, unread) }) && ctx.Err() == nil {
		return fmt.Errorf("%w: no process read it (libfaketime has no effect on Go programs)", errClock)
	}
	r.note("the clock jumps back")
	return each(servers, func(s *server) error { return s.clock.set(0) })
}

func (r *run) fillDisks(ctx context.Context, servers []*server, name string, lasts time.Duration) (err error) {
	r.note("%s's disk fills up", name)
	for _, s := range servers {
		end, failed := s.disk.Fill()
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, end()) }()
	}
	wait.For(ctx, nil, lasts)
	r.note("there is disk space again")
	return nil
}

func (r *run) slowDisks(ctx context.Context, servers []*server, name string, lasts time.Duration) error {
	most := r.ttls(0.1, 1)
	r.note("writes to %s's disk take up to %v", name, most.Round(10*time.Millisecond))
	for _, s := range servers {
		defer s.disk.Slow(func(time.Duration) time.Duration { return most })()
	}
	wait.For(ctx, nil, lasts)
	r.note("the disk is fast again")
	return nil
}

// fillMemory partitions the holder, and lets its lock expire on full servers. They fill up only
// shortly before that, because a full server cannot keep its waiters queued.
func (r *run) fillMemory(ctx context.Context, _ injection) (err error) {
	everywhere := func(line, text string) error {
		if err := each(r.servers, func(s *server) error { return r.try(ctx, s, line) }); err != nil {
			return r.explain(ctx, fmt.Sprintf("the command %q failed: %v", line, err), r.servers...)
		}
		r.note("%s", text)
		return nil
	}
	holder, err := r.holder(ctx)
	if err != nil {
		return err
	}
	r.note("client %d is partitioned", holder.number)
	repair := nemesis.Named("client-partition").Inject(r.cluster(), []*netns.Host{holder.host})
	defer func() { err = errors.Join(err, repair()) }()
	wait.For(ctx, nil, r.TTL*3/4)
	if err := everywhere(r.Service.Fill, r.nameOfAll()+" is out of memory"); err != nil {
		return err
	}
	wait.For(ctx, nil, r.ttls(0.1, 0.5))
	return everywhere(r.Service.Free, "there is memory again, and "+repaired)
}

// each calls do for all servers in parallel, to keep outages short.
func each(servers []*server, do func(*server) error) (err error) {
	outcomes := make(chan error)
	for _, s := range servers {
		go func() { outcomes <- do(s) }()
	}
	for range servers {
		err = errors.Join(err, <-outcomes)
	}
	return err
}
