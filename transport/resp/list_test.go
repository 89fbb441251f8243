package resp

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An overtaken backend lets another client go first, once, just before a write.
type overtaken struct {
	backend.Backend
	other atomic.Pointer[func()]
}

func (b *overtaken) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite {
		if other := b.other.Swap(nil); other != nil {
			(*other)()
		}
	}
	return b.Backend.Do(ctx, c)
}

// A writer that finds no readers with KEYS must notice one that arrives before its commit.
//
//fault:listing-is-not-checked
func TestListingIsAConditionOfTheCommit(t *testing.T) {
	const write = `EVAL "if #redis.call('keys', 'read:*') ~= tonumber(ARGV[1]) then return 0 end ` +
		`redis.call('set', KEYS[1], 'w') return 1" 1 write `
	for _, c := range []struct{ before, meanwhile, readers, want string }{
		{"PING", "SET read:a v", "0", ":0"},
		{"SET read:a v", "DEL read:a", "1", ":0"},
		{"SET read:a v", "SET read:b v", "1", ":0"},
		{"SET read:a v", "SET ready v", "1", ":1"},
	} {
		b := &overtaken{Backend: newBackend(t)}
		_, address := serveBackend(t, b, options{})
		writer, reader := dial(t, address), dial(t, address)
		reader.ask(c.before)
		other := func() { reader.ask(c.meanwhile) }
		b.other.Store(&other)
		if got := writer.ask(write + c.readers); got != c.want {
			t.Errorf("after %s, and with %s before the commit: got %s; want %s", c.before, c.meanwhile, got, c.want)
		}
	}
}

// A semaphore can add its key first and count afterwards.
func TestListingHasTheTransactionsOwnChanges(t *testing.T) {
	c := dial(t, startServer(t, options{}))
	c.want("MSET s:a v s:c v", "+OK")
	c.want(`EVAL "redis.call('set', 's:b', 'v') redis.call('del', 's:c') return redis.call('keys', 's:*')" 0`,
		`*["s:a" "s:b"]`)
	c.want("MULTI", "+OK")
	c.want("MSET s:d v t v", "+QUEUED")
	c.want(`EVAL "return #redis.call('keys', 's:*')" 0`, "+QUEUED")
	c.want("EXEC", "*[+OK :3]")
}
