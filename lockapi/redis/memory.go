package redis

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A server that can forget its keys is used only where that cannot give a lock two holders. Each
// new connection reads the server's settings and uptime, unless the URL has ephemeral=true.
//
// # Safety
//
// Invariant: no grant rests on a server that evicts, or on one that has restarted without an
// append-only file while a lease from before the restart can be valid.
//
// Assumptions:
//
//   - A restart ends all connections, and a reply on a new one follows its reading. Enforced by
//     memories.read.
//   - The reading is judged after the reply or the handoff that brings a grant. Enforced by
//     server.acquire and request.
//   - No lease on such a server outlasts startDelay. Enforced by memory.judge.
//   - The append-only file is complete, and no replica takes over. Left to the user: "It does not
//     hold if" in docs/reference/backends.md.

const (
	// volatileTTLMax is the longest TTL on a server without an append-only file. Clients cannot
	// know each other's TTLs after a restart, so all releases must agree on it.
	volatileTTLMax = 10 * time.Second
	// startDelay is how long such a server grants nothing: the life of a key with that TTL.
	startDelay = volatileTTLMax + volatileTTLMax/4

	// A server that is restarted with the new setting ignores its snapshot, and starts empty.
	enableAOF = "set appendonly yes while the server runs, as in " +
		docs.At + "docs/guide/backends.md#turn-on-the-append-only-file"
	acceptLoss = "if two holders are acceptable, as in a test, add ephemeral=true to the URL"
)

// A memory is what a Redis process has said about keeping its keys.
type memory struct {
	unread   error         // its reply, if it refused INFO; or errLoading
	evicts   string        // its eviction policy, if that can take effect
	volatile bool          // it has no append-only file
	run      string        // its run_id
	ready    time.Duration // when it has been up for startDelay
}

// A startError means that a server without an append-only file has only just started.
type startError struct{}

func (startError) Error() string {
	return fmt.Sprintf("Redis has just started without an append-only file, so it might have forgotten locks that "+
		"are still in use, and grants none in its first %v: %s; %s", startDelay, enableAOF, acceptLoss)
}

func unsafeSetting(format string, arguments ...any) error {
	return &mistake{kind: backend.ErrUnsupported, text: fmt.Sprintf(format, arguments...)}
}

// judge returns why the process must not grant a key that lives for life, or nil.
func (m *memory) judge(now, life time.Duration) error {
	switch {
	case m.unread != nil && !isDenial(m.unread) && !isUnknownCommand(m.unread):
		return m.unread
	case m.unread != nil:
		return unsafeSetting("cannot tell whether Redis keeps its keys (%s): "+
			"allow the command INFO, as with +info in the ACL; %s", strings.TrimSpace(m.unread.Error()), acceptLoss)
	//fault:redis-grants-on-evicting-server false
	case m.evicts != "":
		return unsafeSetting("set maxmemory-policy to noeviction: with %s, "+
			"Redis deletes held locks when it is full; %s", m.evicts, acceptLoss)
	//fault:redis-volatile-long-ttl false
	case m.volatile && life > startDelay:
		return unsafeSetting("after a restart, Redis would grant this lock again while it is in use: "+
			"use a TTL of at most %v, or %s; %s", volatileTTLMax, enableAOF, acceptLoss)
	//fault:redis-grants-after-restart false
	case m.volatile && now < m.ready:
		return startError{}
	}
	return nil
}

// memories has the latest reading of each Redis process. A nil *memories accepts every process.
type memories struct {
	now func() time.Duration

	mu  sync.RWMutex       // guards all; never held during a request
	all map[string]*memory // by address; the values are immutable
}

func newMemories(now func() time.Duration) *memories {
	return &memories{now: now, all: make(map[string]*memory)}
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

// parseMemory parses a reply to INFO that has arrived by now. A server that omits a field gets no
// benefit of the doubt, except that it cannot evict without a limit.
func parseMemory(info string, now time.Duration) *memory {
	fields := make(map[string]string)
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	m := &memory{volatile: fields["aof_enabled"] != "1", run: fields["run_id"]}
	if fields["loading"] == "1" { // it reports no append-only file until it has read that
		m.unread = errLoading
	}
	// All locks have a TTL, so the volatile policies evict them too.
	if policy := fields["maxmemory_policy"]; fields["maxmemory"] != "0" && policy != "noeviction" {
		m.evicts = policy
	}
	// The uptime is a difference of whole seconds, so the start can be at the very end of its
	// second.
	seconds, _ := strconv.ParseInt(fields["uptime_in_seconds"], 10, 32)
	micros, _ := strconv.ParseInt(fields["server_time_usec"], 10, 64)
	up := time.Duration(seconds-1)*time.Second + time.Duration(micros%1e6)*time.Microsecond
	m.ready = now + startDelay - max(0, up)
	return m
}

var (
	errUnread  = errors.New("the server's settings have not been read")
	errLoading = errors.New("the server is loading its data")
)

// judge is memory.judge for the last reading of a process. It sends nothing.
func (ms *memories) judge(process *redis.Client, life time.Duration) error {
	ms.mu.RLock()
	m := ms.all[process.Options().Addr]
	ms.mu.RUnlock()
	if m == nil {
		return errUnread
	}
	return m.judge(ms.now(), life)
}

// mayGrant returns why the Redis process that has a key must not grant it for life, or nil. Before
// it refuses, it reads the settings again, so that a client notices when they are corrected.
func (s *server) mayGrant(ctx context.Context, key string, life time.Duration) error {
	if s.memories == nil {
		return nil
	}
	process, err := s.processOf(ctx, key)
	if err != nil || s.memories.judge(process, life) == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := s.memories.read(ctx, process.Options().Addr, process); err != nil {
		return err
	}
	err = s.memories.judge(process, life)
	if isMistake(err) {
		s.refusal.Store(new(s.labeled(err)))
	}
	return err
}
