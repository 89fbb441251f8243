package redis

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/lockapi/plumbing/redischeck"
)

// check returns nil once the Redis process that has a lock's key has passed package redischeck. In
// a Cluster, each master is checked by itself, so that a slow one delays only its own locks.
func (s *server) check(ctx context.Context, key string) error {
	process, err := s.processOf(ctx, key)
	if err != nil {
		return err
	}
	state := s.stateOf(process)
	if state.passed.Load() {
		return nil
	}
	// Redlock cancels ctx when the other servers have responded. A slow one would never pass.
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	// A user that can lock a name can write its queue, so most ACLs allow these keys.
	err = state.check.Run(ctx, process, s.prefix+queueKey+s.tagFor(key)+":")
	state.passed.Store(err == nil)
	switch {
	case errors.Is(err, redischeck.ErrRefused):
		s.refusal.Store(new(s.labeled(err)))
	case err != nil:
		s.suspectFailover()
	}
	return err
}

// isReply reports whether err is the server's own response, and not a failure to reach it.
func isReply(err error) bool {
	_, is := errors.AsType[redis.Error](err)
	return is
}

// warnOfRefusal logs that Redlock continues without a server, which no error would say.
func (b *Backend) warnOfRefusal() {
	for _, s := range b.masters {
		if refusal := s.refusal.Load(); refusal != nil {
			s.warning.Do(func() { b.trouble.Warn("Redlock counts a server as down: " + (*refusal).Error()) })
		}
	}
}
