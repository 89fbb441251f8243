package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// mark begins all values and keys that are lockd's own. The scripts have it, too.
	mark = "lockd:"
	// limitField is the field of a hash that has the limit of a semaphore; 0 is for readers.
	limitField = mark + "limit"
	// counterKey has the last token.
	counterKey = mark + "token"
	// someOthers wait in a queue if Redis cannot hand the name over to them. The scripts have it, too.
	someOthers = "others"
	// nobody is in the place of a process in the id of what is left of a MinHold. The scripts have it, too.
	nobody = "nobody"
	// queueKey begins the key of a queue.
	queueKey = mark + "queue"
	// channelOf begins the channel on which the release of a key is published.
	channelOf = mark + "released:"
	// callTimeout is the time limit of a request with all its repeats.
	callTimeout = 5 * time.Second
	// atOnce is the number of keys in one script, which blocks the server while it runs.
	atOnce = 1000
)

// placeLife is how long a place in a queue lasts if its process does not ask again: more than the longest pause between two polls.
// Only tests change it.
var placeLife = 3 * time.Second

// A server is what decides alone who holds a name: a Redis server, or a cluster that gives each name to one of its
// servers. Its methods take the names of locks, whose keys have a prefix.
type server struct {
	client redis.UniversalClient
	prefix string
	label  string // for errors
	spread bool   // keys have different slots, and a script can only use those of one

	acquiring, renewing, releasing *redis.Script
}

func newServer(client redis.UniversalClient, prefix, label string, spread bool) *server {
	return &server{
		client: client, prefix: prefix, label: label, spread: spread,
		acquiring: redis.NewScript(acquireScript), renewing: redis.NewScript(renewScript), releasing: redis.NewScript(releaseScript),
	}
}

// limitOf says how a name is wanted, for the scripts: alone, by readers, or as a semaphore with a limit.
func limitOf(w *fsm.LockSpec) int64 {
	switch {
	case w.Kind == fsm.KindSemaphore:
		return int64(w.Limit)
	case w.Mode == fsm.Shared:
		return 0
	}
	return -1
}

// A taking is the answer to an acquire: a token for each name, or a refusal because of the name Place.
type taking struct {
	tokens  []fsm.Token
	refusal fsm.Result
	last    fsm.Token // before the refusal
}

// refusals are the words of acquireScript.
var refusals = map[any]fsm.Status{"busy": fsm.StatusBusy, "kind": fsm.StatusKindConflict, "limit": fsm.StatusLimitConflict}

// acquire takes all that is wanted for the life, or nothing. It may be repeated with the same id. The names get the
// tokens from first on, or, if that is 0, greater ones than all before. If a name is busy, who enters its queue:
// the id, others or nobody ("").
func (s *server) acquire(ctx context.Context, id string, wants []fsm.LockSpec, life time.Duration, first fsm.Token, who string) (taking, error) {
	c := call{arguments: []any{id, life.Milliseconds(), uint64(first), who, placeLife.Milliseconds()}}
	for i := range wants {
		w := &wants[i]
		if w.Name == counterKey || s.spread && strings.HasPrefix(w.Name, counterKey+"{") || strings.HasPrefix(w.Name, queueKey) {
			return taking{refusal: fsm.Result{Status: fsm.StatusBusy, Position: uint32(i + 1)}}, nil
		}
		c.keys, c.arguments = append(c.keys, s.prefix+w.Name), append(c.arguments, limitOf(w), uint32(max(1, w.Permits)))
	}
	s.addOwn(&c)
	replies, err := s.run(ctx, s.acquiring, c)
	if err != nil {
		return taking{}, err
	}
	reply, err := replies[0].Slice()
	if err != nil {
		return taking{}, err
	}
	if place := reply[0].(int64); place > 0 {
		last, err := strconv.ParseUint(fmt.Sprint(reply[3]), 10, 64)
		why := fsm.Result{Status: refusals[reply[1]], Position: uint32(place), Value: uint64(reply[2].(int64))}
		return taking{refusal: why, last: fsm.Token(last)}, err
	}
	var t taking
	for _, one := range reply[1:] {
		token, err := strconv.ParseUint(fmt.Sprint(one), 10, 64)
		if err != nil {
			return taking{}, err
		}
		t.tokens = append(t.tokens, fsm.Token(token))
	}
	return t, nil
}

// addOwn adds the keys that lockd has for those of a call, all of one slot: the queues, and the counter, which has the
// last token.
func (s *server) addOwn(c *call) {
	tag := ""
	if s.spread {
		tag = "{" + tags()[slotOf(c.keys[0])] + "}"
	}
	for _, key := range c.keys[:len(c.keys):len(c.keys)] {
		c.keys = append(c.keys, s.prefix+queueKey+tag+":"+key[len(s.prefix):])
	}
	c.keys = append(c.keys, s.prefix+counterKey+tag)
}

// renew gives the holds another life, and returns those that are lost.
func (s *server) renew(ctx context.Context, holds []*hold, life time.Duration) (lost []*hold, err error) {
	batches := s.batches(holds)
	replies, err := s.run(ctx, s.renewing, callsOf(s.prefix, batches, life.Milliseconds())...)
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

// release ends the holds, and the places of their ids in the queues. The names go to those who wait for them, or to nobody for
// the time that is left of a MinHold.
func (s *server) release(ctx context.Context, holds []*hold) error {
	spread := 0
	if _, cluster := s.client.(*redis.ClusterClient); cluster { // PUBLISH only counts who listens at the same server
		spread = 1
	}
	batches := s.batches(holds)
	calls := callsOf(s.prefix, batches, channelOf, s.prefix, spread)
	for i := range calls {
		for _, h := range batches[i] {
			calls[i].arguments = append(calls[i].arguments, h.left.Milliseconds())
		}
		s.addOwn(&calls[i])
	}
	_, err := s.run(ctx, s.releasing, calls...)
	return err
}

// A call is a script's keys and arguments.
type call struct {
	keys      []string
	arguments []any
}

// batches splits holds into those that one script can change.
func (s *server) batches(holds []*hold) (all [][]*hold) {
	slots := make(map[int][]*hold)
	for _, h := range holds {
		slot := 0
		if s.spread {
			slot = slotOf(s.prefix + h.want.Name)
		}
		slots[slot] = append(slots[slot], h)
	}
	for _, some := range slots {
		all = slices.AppendSeq(all, slices.Chunk(some, atOnce))
	}
	return all
}

// callsOf returns a call for each batch, with the keys of the holds, and first and their ids as arguments.
func callsOf(prefix string, batches [][]*hold, first ...any) []call {
	calls := make([]call, len(batches))
	for i, batch := range batches {
		c := &calls[i]
		c.arguments = append(c.arguments, first...)
		for _, h := range batch {
			c.keys, c.arguments = append(c.keys, prefix+h.want.Name), append(c.arguments, h.id)
		}
	}
	return calls
}

// run runs a script for each call, all in one message. The script itself is only sent to a server that does not know it.
func (s *server) run(ctx context.Context, script *redis.Script, calls ...call) ([]*redis.Cmd, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	replies := make([]*redis.Cmd, len(calls))
	send := func(how func(context.Context, redis.Scripter, []string, ...any) *redis.Cmd) error {
		_, err := s.client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i, c := range calls {
				replies[i] = how(ctx, p, c.keys, c.arguments...)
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
