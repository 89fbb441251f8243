package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

const (
	// mark is the prefix of lockd's own values and keys. The scripts repeat it.
	mark = "lockd:"
	// limitField is the hash field for a semaphore's limit; 0 means a shared lock.
	limitField = mark + "limit"
	// counterKey stores the last token.
	counterKey = mark + "token"
	// someOthers is the queue field for waiters that cannot receive a handoff. The scripts repeat
	// it.
	someOthers = "others"
	// minHoldOwner replaces the process in the id of a MinHold placeholder. The scripts repeat it.
	minHoldOwner = "minhold"
	// queueKey is the prefix of queue keys.
	queueKey = mark + "queue"
	// channelPrefix is the prefix of the channels on which releases are published.
	channelPrefix = mark + "released:"
	// batchMax bounds the keys per script, because a script blocks the server.
	batchMax = 1000
)

// positionTTL is how long a queue position lasts unless its process polls again. It exceeds the
// longest poll interval. Only tests change it.
var positionTTL = 3 * time.Second

// A server decides on its own who holds a name: a single Redis server, or a Redis Cluster. Its
// methods take lock names and add the key prefix.
type server struct {
	client redis.UniversalClient
	prefix string
	label  string // for errors
	index  int    // among the backend's masters
	spread bool   // keys are in different slots, and a script can use only one slot

	acquiring, renewing, releasing *redis.Script

	ctx    context.Context // of shared pipelines and releases; canceled by Backend.Close
	cancel func()

	memories *memories             // nil if the user accepts that it forgets
	refusal  atomic.Pointer[error] // why check or mayGrant has refused it
	warning  sync.Once             // logs that

	mu        sync.Mutex               // guards processes
	processes map[string]*processState // by address
}

func newServer(client redis.UniversalClient, prefix, label string, spread bool) *server {
	ctx, cancel := context.WithCancel(context.Background())
	return &server{
		client: client, prefix: prefix, label: label, spread: spread,
		acquiring: redis.NewScript(acquireScript), renewing: redis.NewScript(renewScript),
		releasing: redis.NewScript(releaseScript),
		ctx:       ctx, cancel: cancel, processes: make(map[string]*processState),
	}
}

// labeled adds the server's address to an error, and the remedy to a mistake. It returns nil for
// nil.
func (s *server) labeled(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", s.label, s.classify(err))
}

// limitOf encodes a spec's mode for the scripts: -1 for exclusive, 0 for shared, or a semaphore's
// limit.
func limitOf(w *api.LockSpec) int64 {
	switch {
	case w.Kind == api.KindSemaphore:
		return int64(w.Limit)
	case w.Mode == api.Shared:
		return 0
	}
	return -1
}

// An asker is what a server knows about a request besides its locks, such as its place among the
// waiters.
type asker struct {
	// who is enqueued if a name is busy: the request's id, someOthers, or "" for nothing.
	who string
	// yields means that its shared locks wait for the writers that have waited for longer than it.
	yields bool
	waited time.Duration
	// stale, if not 0, is a token of its only lock that must be replaced: see Backend.ask.
	stale api.Token
	// claim is how long the server must remember the grant without a renewal.
	claim lasting.Claim
}

// An acquireReply is a token for each name, or a refusal whose Position identifies the name.
type acquireReply struct {
	tokens  []api.Token
	refusal api.Result
	last    api.Token     // the last token issued before the refusal
	reason  string        // acquireScript's, for the refusal
	unseen  bool          // it was queued, but the master does not have this process's subscription
	drawn   time.Duration // a time before the tokens were drawn
	redrawn bool          // by a request that replaced a stale one
	// With Redlock, after a refusal:
	split     bool // some server granted the request, so another attempt might succeed
	unanimous bool // every server refused it, so there is nothing to undo
}

// Some of acquireScript's reasons for a busy lock.
const (
	reasonWriter  = "writer"  // this reader must wait for one, but another reader might not
	reasonForeign = "foreign" // the key is another program's, and expires as a lock does
	reasonData    = "data"    // the same, but it never expires
)

// refusals maps acquireScript's reasons to statuses.
var refusals = map[any]api.Status{
	"busy": api.StatusBusy, reasonWriter: api.StatusBusy, reasonForeign: api.StatusBusy, reasonData: api.StatusBusy,
	"kind": api.StatusKindConflict, "limit": api.StatusLimitConflict,
}

// acquire takes all the names for the given TTL, or none. It may be retried with the same id.
// Tokens start at first or, if that is 0, above all earlier tokens.
func (s *server) acquire(
	ctx context.Context, id string, wants []api.LockSpec, life time.Duration, first api.Token, from asker,
	owner ownerField,
) (acquireReply, error) {
	if i := slices.IndexFunc(wants, s.isReserved); i >= 0 {
		return acquireReply{refusal: api.Refused(api.StatusBusy, i)}, nil
	}
	// A server that rejects the check's writes, as a full one does, can still say that a lock is
	// busy. Otherwise a try would be retried, and so wait for the lock. But it must grant nothing.
	//fault:redis-grants-unchecked s.check(ctx, s.prefix+wants[0].Name) -> error(nil)
	unchecked := s.check(ctx, s.prefix+wants[0].Name)
	if unchecked != nil {
		//fault:redis-try-waits-for-check true
		if !isReply(unchecked) {
			return acquireReply{}, unchecked
		}
		from.who = "" // a handoff is a grant
	}
	if isMistake(s.classify(unchecked)) { // a sentinel, for one, would also seem to lack an append-only file
		return acquireReply{}, unchecked
	}
	if err := s.mayGrant(ctx, s.prefix+wants[0].Name, from.claim); err != nil {
		return acquireReply{}, err
	}
	command, err := s.runShared(ctx, s.acquiring, s.acquireCall(id, wants, life, first, from, owner))
	if err == nil { // the reply might have come from a new process
		//fault:redis-judges-only-before-request skip
		err = s.mayGrant(ctx, s.prefix+wants[0].Name, from.claim)
	}
	if err != nil {
		return acquireReply{}, err
	}
	reply, err := parseAcquireReply(command)
	if err == nil && reply.refusal.Status == 0 && unchecked != nil {
		return acquireReply{}, unchecked
	}
	return reply, err
}

func parseAcquireReply(command *redis.Cmd) (acquireReply, error) {
	reply, err := command.Slice()
	if err != nil {
		return acquireReply{}, err
	}
	if place := reply[0].(int64); place > 0 {
		last, err := strconv.ParseUint(fmt.Sprint(reply[3]), 10, 64)
		why := api.Result{Status: refusals[reply[1]]}
		if why.Status == api.StatusLimitConflict {
			why = api.LimitConflict(api.Permits(reply[2].(int64)))
		}
		why.Blame(int(place) - 1)
		return acquireReply{
			refusal: why, last: api.Token(last), reason: fmt.Sprint(reply[1]),
			unseen: len(reply) > 4 && reply[4] == int64(1),
		}, err
	}
	var t acquireReply
	for _, one := range reply[1:] {
		token, err := strconv.ParseUint(fmt.Sprint(one), 10, 64)
		if err != nil {
			return acquireReply{}, err
		}
		t.tokens = append(t.tokens, api.Token(token))
	}
	return t, nil
}

// isReserved reports whether a lock's key could be one of this package's own.
func (s *server) isReserved(w api.LockSpec) bool {
	return w.Name == counterKey || s.spread && strings.HasPrefix(w.Name, counterKey+"{") ||
		strings.HasPrefix(w.Name, counterKey+":") || strings.HasPrefix(w.Name, queueKey)
}

// acquireCall returns the keys and arguments of acquireScript.
func (s *server) acquireCall(
	id string, wants []api.LockSpec, life time.Duration, first api.Token, from asker, owner ownerField,
) call {
	claim := time.Duration(0)
	if first != 0 {
		//fault:redlock-readers-share-token skip
		claim = claimTTL
	}
	c := newCall(len(wants))
	c.arguments = append(c.arguments,
		id, life.Milliseconds(), int64(first)-int64(from.stale), from.who, positionTTL.Milliseconds(), claim.Milliseconds())
	for i := range wants {
		w := &wants[i]
		c.keys = append(c.keys, s.prefix+w.Name)
		c.arguments = append(c.arguments, limitOf(w), uint32(max(1, w.Permits)))
	}
	var waited any = ""
	if from.yields {
		waited = from.waited.Microseconds()
	}
	c.arguments = append(c.arguments, string(owner), waited)
	s.addOwn(&c, channelPrefix)
	return c
}

// newCall returns an empty call with room for any script's keys and arguments for n locks.
func newCall(n int) call {
	const fixed = 11 // acquireScript has the most
	return call{keys: make([]string, 0, 2*n+1), arguments: make([]any, 0, 2*n+fixed)}
}

// addOwn appends the queue keys, the token counter and the arguments for a handoff to a call whose
// keys share a slot. channel is channelPrefix, or "" for a release that publishes nothing.
func (s *server) addOwn(c *call, channel string) {
	_, cluster := s.client.(*redis.ClusterClient) // there, PUBLISH counts only one server's subscribers
	c.arguments = append(c.arguments, channel, s.prefix, cluster)
	tag := s.tagFor(c.keys[0])
	for _, key := range c.keys[:len(c.keys):len(c.keys)] {
		c.keys = append(c.keys, s.prefix+queueKey+tag+":"+key[len(s.prefix):])
	}
	c.keys = append(c.keys, s.prefix+counterKey+tag)
}

// tagFor returns what this package's own keys need to share a slot with a lock's key.
func (s *server) tagFor(key string) string {
	if !s.spread {
		return ""
	}
	return "{" + tags()[slotOf(key)] + "}"
}

// restore sets the keys of holds again, with their tokens, where they are free. It is part of a
// renewal.
func (s *server) restore(ctx context.Context, holds []*localHold, life time.Duration) error {
	var calls []call
	for _, h := range holds {
		if err := s.check(ctx, s.prefix+h.want.Name); err != nil {
			return err // the next renewal would count this key
		}
		calls = append(calls, s.acquireCall(h.id, []api.LockSpec{h.want}, life, h.token, asker{}, ownerFieldOf(h.owner)))
	}
	_, err := s.run(ctx, s.acquiring, calls...)
	return err
}

// renew extends the holds and returns those that are lost. It shares no pipeline, so that a backlog
// of acquires cannot cost the session.
func (s *server) renew(ctx context.Context, holds []*localHold, life time.Duration) (lost []*localHold, err error) {
	size := batchMax
	if _, cluster := s.client.(*redis.ClusterClient); cluster {
		size = 1 // while a slot moves, Redis refuses a script whose keys are on both sides
	}
	batches := slices.Collect(slices.Chunk(holds, size))
	calls := batchCalls(s.prefix, batches, life.Milliseconds())
	for i := range calls {
		for _, h := range batches[i] {
			calls[i].arguments = append(calls[i].arguments, uint64(h.token))
		}
	}
	replies, err := s.run(ctx, s.renewing, calls...)
	if err != nil {
		return nil, err
	}
	for i, reply := range replies {
		numbers, err := reply.Int64Slice()
		if err != nil {
			return nil, err
		}
		for _, n := range numbers {
			lost = append(lost, batches[i][n-1])
		}
	}
	return lost, nil
}

// release ends the holds and their queue positions. Each name goes to its waiters, or stays locked
// for its remaining MinHold. Only close cancels it: a slow Redlock server would keep the keys.
func (s *server) release(holds []*localHold) error {
	batches := s.batches(holds)
	calls := batchCalls(s.prefix, batches)
	for i := range calls {
		channel := ""
		for _, h := range batches[i] {
			calls[i].arguments = append(calls[i].arguments, h.left.Milliseconds())
			if !h.silent {
				channel = channelPrefix
			}
		}
		s.addOwn(&calls[i], channel)
		calls[i].ran = func(tokens []any) { s.record(batches[i], tokens) }
	}
	if len(calls) == 1 {
		_, err := s.runShared(s.ctx, s.releasing, calls[0])
		return err
	}
	_, err := s.run(s.ctx, s.releasing, calls...)
	return err
}

// batches splits holds into groups that one script can handle.
func (s *server) batches(holds []*localHold) (all [][]*localHold) {
	if !s.spread {
		return slices.Collect(slices.Chunk(holds, batchMax))
	}
	slots := make(map[int][]*localHold)
	for _, h := range holds {
		slot := slotOf(s.prefix + h.want.Name)
		slots[slot] = append(slots[slot], h)
	}
	for _, some := range slots {
		all = slices.AppendSeq(all, slices.Chunk(some, batchMax))
	}
	return all
}

// batchCalls returns a call per batch, with the holds' keys, and first followed by their ids as
// arguments.
func batchCalls(prefix string, batches [][]*localHold, first ...any) []call {
	calls := make([]call, len(batches))
	for i, holds := range batches {
		c := newCall(len(holds))
		c.arguments = append(c.arguments, first...)
		for _, h := range holds {
			c.keys = append(c.keys, prefix+h.want.Name)
			c.arguments = append(c.arguments, h.id)
		}
		calls[i] = c
	}
	return calls
}
