package redis

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

// This file asks the servers for what memory.go judges.

// memories has the latest reading of each Redis process. A nil *memories accepts every process.
type memories struct {
	now     func() time.Duration
	durable bool // the user declares that no process loses its keys in a restart

	mu  sync.RWMutex       // guards all; never held during a request
	all map[string]*memory // by address; the values are immutable
}

func newMemories(now func() time.Duration, durable bool) *memories {
	return &memories{now: now, durable: durable, all: make(map[string]*memory)}
}

// read asks the process at address, in one round trip. It is go-redis's OnConnect, so it fails only
// if the connection does: a server that must grant nothing still renews and releases. It uses INFO,
// because hosted servers disable CONFIG.
func (ms *memories) read(ctx context.Context, address string, process redis.Cmdable) error {
	p := process.Pipeline()
	var sections []*redis.StringCmd
	for _, name := range []string{"server", "memory", "persistence"} { // Redis 6 takes one at a time
		sections = append(sections, p.Info(ctx, name))
	}
	_, err := p.Exec(ctx)
	if err != nil && !isReply(err) {
		return err
	}
	m := &memory{unread: err}
	if err == nil {
		m = parseMemory(sections[0].Val()+sections[1].Val()+sections[2].Val(), ms.now())
	}
	if ms.durable {
		m.waiveRestarts()
	}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	switch last := ms.all[address]; {
	case last == nil:
	case m.run == last.run && m.run != "": // even if its clock has gone back
		m.ready = last.ready
	default: // the reading of a dead process can arrive after its successor's
		m.ready = max(m.ready, last.ready)
	}
	ms.all[address] = m
	return nil
}

var errUnread = errors.New("the server's settings have not been read")

// judge is memory.judge for the last reading of a process. It sends nothing.
func (ms *memories) judge(process *redis.Client, claim lasting.Claim) error {
	ms.mu.RLock()
	m := ms.all[process.Options().Addr]
	ms.mu.RUnlock()
	if m == nil {
		return errUnread
	}
	return m.judge(ms.now(), claim)
}

// mayGrant returns why the Redis process that has a key must not grant it with this claim, or nil.
// Before it refuses, it reads the settings again, so that a client notices when they are corrected.
func (s *server) mayGrant(ctx context.Context, key string, claim lasting.Claim) error {
	if s.memories == nil {
		return nil
	}
	process, err := s.processOf(ctx, key)
	if err != nil {
		return err
	}
	if err = s.memories.judge(process, claim); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if !errors.Is(err, errYoung) {
		if err := s.memories.read(ctx, process.Options().Addr, process); err != nil {
			return err
		}
		err = s.memories.judge(process, claim)
	}
	if errors.Is(err, errYoung) {
		return s.checkCounter(ctx, key)
	}
	if isMistake(err) {
		s.refusal.Store(new(s.labeled(err)))
	}
	return err
}

// checkCounter returns a startError unless a young server has kept the token counter of a lock's
// key. A request that has reached the server unjudged might have created another since.
func (s *server) checkCounter(ctx context.Context, key string) error {
	counter := s.prefix + counterKey + s.tagFor(key)
	p := s.client.Pipeline()
	exists, isNew := p.Exists(ctx, counter), p.Exists(ctx, counter+newCounter)
	_, _ = p.Exec(ctx) // each command has its own error
	switch {
	case exists.Err() != nil:
		return exists.Err()
	case isNew.Err() != nil && !isDenial(isNew.Err()): // such an ACL keeps the scripts from setting it too
		return isNew.Err()
	//fault:redis-trusts-its-setting true
	case exists.Val() == 1 && isNew.Val() == 0:
		return nil
	case exists.Val() == 1:
		return startError{"with a token counter that is only seconds old", "wait for that time"}
	}
	return startError{"without lockd's token counter", "that is normal for a new server, and otherwise it needs a volume"}
}
