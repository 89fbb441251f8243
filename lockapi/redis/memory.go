package redis

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

// A server that can forget its keys is used only where that cannot give a lock two holders. Each
// new connection reads the server's settings and uptime, unless the URL has ephemeral=true.
//
// # Safety
//
// Invariant: no grant rests on a server that evicts, or on one that has restarted without its keys
// while a lease from before the restart can be valid.
//
// Assumptions:
//
//   - A restart ends all connections, and a reply on a new one follows its reading. Enforced by
//     memories.read.
//   - The reading is judged after the reply or the handoff that brings a grant. Enforced by
//     server.acquire and request.
//   - No lease or min hold on a server without an append-only file outlasts startDelay. Enforced by
//     memory.judge.
//   - A server that has lost its append-only file lacks the token counter, or has got it within
//     startDelay. Enforced by server.checkCounter, and by the scripts' function count. The scripts
//     of 0.2.0 do not say that they have created the counter.
//   - The append-only file is complete or missing, and no replica takes over. Left to the user: "It
//     does not hold if" in docs/reference/backends.md.

const (
	// volatileTTLMax is the longest TTL on a server without an append-only file. Clients cannot
	// know each other's TTLs after a restart, so all releases must agree on it.
	volatileTTLMax = 10 * time.Second
	// startDelay is how long a server that might have lost its keys grants nothing: the life of a
	// key with that TTL. The scripts repeat it.
	startDelay = volatileTTLMax + volatileTTLMax/4
	// newCounter follows the counter's key, in a key that exists for its first startDelay.
	// The scripts repeat it.
	newCounter = ":new"

	// A server that is restarted with the new setting ignores its snapshot, and starts empty.
	enableAOF = "set appendonly yes while the server runs, as in " +
		docs.At + "docs/guide/backends.md#turn-on-the-append-only-file"
	acceptLoss     = "if two holders are acceptable, as in a test, add ephemeral=true to the URL"
	declareDurable = "if its provider keeps every write through a restart, add durable=true to the URL"
)

// The fields of INFO without which a server might be refused.
const (
	policyField = "maxmemory_policy"
	aofField    = "aof_enabled"
	uptimeField = "uptime_in_seconds"
)

// volatileServer describes what a server without an append-only file accepts.
var volatileServer = lasting.Place{
	Keeps: api.Duration(volatileTTLMax), Bound: "for which a restarted Redis waits",
	Advice: "this one has no append-only file, so it would grant the lock again while it is in use: " +
		enableAOF + ", or shorten that time; " + declareDurable + "; " + acceptLoss,
}

// A memory is what a Redis process has said about keeping its keys.
type memory struct {
	unread   error         // its reply, if it refused INFO; or errLoading
	lacks    []string      // the fields that it has omitted, which are unknown
	mayEvict bool          // it has not ruled that out
	policy   string        // for eviction
	volatile bool          // it has not said that it has an append-only file
	run      string        // its run_id
	ready    time.Duration // when it has been up for startDelay
}

// A startError means that a server has only just started, and might have lost its keys.
type startError struct{ evidence, remedy string }

func (e startError) Error() string {
	return fmt.Sprintf("Redis has just started %s, so it might have forgotten locks that are still in use, "+
		"and grants none in its first %v: %s; %s", e.evidence, startDelay, e.remedy, acceptLoss)
}

// errYoung means that a server with an append-only file has only just started. The setting does not
// prove that the file has survived: see server.checkCounter.
var errYoung = errors.New("the server has just started")

var errLoading = errors.New("the server is loading its data")

func unsafeSetting(format string, arguments ...any) error {
	return &mistake{kind: backend.ErrUnsupported, text: fmt.Sprintf(format, arguments...)}
}

// judge returns why the process must not grant a request with this claim, or nil.
func (m *memory) judge(now time.Duration, claim lasting.Claim) error {
	lacks := func(field string) bool { return slices.Contains(m.lacks, field) }
	tooLong := m.volatile && claim.Lasts > volatileServer.Keeps
	switch {
	case m.unread != nil && !isDenial(m.unread) && !isUnknownCommand(m.unread):
		return m.unread
	case m.unread != nil:
		return unsafeSetting("cannot tell whether Redis keeps its keys (%s): "+
			"allow the command INFO, as with +info in the ACL; %s", strings.TrimSpace(m.unread.Error()), acceptLoss)
	//fault:redis-trusts-unknown-policy m.mayEvict -> false
	case m.mayEvict && lacks(policyField):
		return unsafeSetting("cannot tell whether Redis deletes held locks when it is full, because INFO lacks %s: "+
			"use a server that reports noeviction there; %s", policyField, acceptLoss)
	//fault:redis-grants-on-evicting-server false
	case m.mayEvict && !lacks(policyField):
		return unsafeSetting("set maxmemory-policy to noeviction: with %s, "+
			"Redis deletes held locks when it is full; %s", m.policy, acceptLoss)
	case lacks(uptimeField), tooLong && lacks(aofField):
		return unsafeSetting("cannot tell whether Redis has forgotten its locks in a restart, because INFO lacks %s: "+
			"%s; %s", strings.Join(m.lacks, " and "), declareDurable, acceptLoss)
	//fault:redis-volatile-long-ttl false
	case tooLong:
		return unsafeSetting("%s", volatileServer.Refusal(claim))
	//fault:redis-grants-after-restart true
	case now >= m.ready:
		return nil
	case lacks(aofField):
		return startError{"and its INFO lacks " + aofField, declareDurable}
	case m.volatile:
		return startError{"without an append-only file", enableAOF}
	default:
		return errYoung
	}
}

// parseMemory parses a reply to INFO that has arrived by now.
func parseMemory(info string, now time.Duration) *memory {
	fields := make(map[string]string)
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	m := &memory{policy: fields[policyField], volatile: fields[aofField] != "1", run: fields["run_id"]}
	for _, name := range []string{policyField, uptimeField, aofField} {
		if fields[name] == "" {
			m.lacks = append(m.lacks, name)
		}
	}
	if fields["loading"] == "1" { // it reports no append-only file until it has read that
		m.unread = errLoading
	}
	// All locks have a TTL, so the volatile policies evict them too.
	m.mayEvict = fields["maxmemory"] != "0" && m.policy != "noeviction"
	// The uptime is a difference of whole seconds, so the start can be at the very end of its
	// second.
	seconds, _ := strconv.ParseInt(fields[uptimeField], 10, 32)
	micros, _ := strconv.ParseInt(fields["server_time_usec"], 10, 64)
	up := time.Duration(seconds-1)*time.Second + time.Duration(micros%1e6)*time.Microsecond
	m.ready = now + startDelay - max(0, up)
	return m
}

// waiveRestarts makes a reading that of an old server with an append-only file.
func (m *memory) waiveRestarts() {
	m.volatile, m.ready = false, 0
	m.lacks = slices.DeleteFunc(m.lacks, func(field string) bool { return field != policyField })
}
