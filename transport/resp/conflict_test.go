package resp

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// A conflicting backend rejects some writes, as if other nodes had changed the keys.
type conflicting struct{ backend.Backend }

func (b conflicting) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite && rand.IntN(3) > 0 {
		return api.Result{Status: api.StatusBusy}, nil
	}
	return b.Backend.Do(ctx, c)
}

// Under write conflicts, each command has one effect and one reply, replies keep command order, and
// none is sent before its commit: no two clients get the same number.
func TestConflictingRounds(t *testing.T) {
	b := mem.New()
	_, address := serveBackend(t, conflicting{b}, options{})
	native, err := lockapi.New(b.Another(), lockapi.Options{})
	require.NoError(t, err)
	defer native.Close(context.Background())
	_, err = native.Mutex("held").Acquire(context.Background())
	require.NoError(t, err)
	const undeclared = `EVAL "return redis.call('incr', 'c')" 1 d`
	commands := []struct{ line, want string }{
		{"INCR c", ":"},
		{undeclared, ":"},
		{`EVAL "redis.call('incr', KEYS[2]) return redis.call('incr', KEYS[1])" 2 c d`, ":"},
		{"INCR held", "-"},
		{"ECHO x", `"x"`},
		{"SET held x NX", "null"},
	}
	const clients, batches, batch = 8, 20, 12
	var (
		all   sync.WaitGroup
		given sync.Map // the values of c
		total atomic.Int64
	)
	for range clients {
		c := dial(t, address)
		all.Go(func() {
			for range batches {
				var lines, wants []string
				for range batch {
					command := commands[rand.IntN(len(commands))]
					lines, wants = append(lines, command.line), append(wants, command.want)
				}
				_, _ = c.Write([]byte(strings.Join(lines, "\r\n") + "\r\n"))
				last := 0
				for i, want := range wants {
					got, n := c.readReply(), 0
					if !strings.HasPrefix(got, want) {
						t.Errorf("%s: %s, not %s", lines[i], got, want)
						return
					}
					if want != ":" {
						continue
					}
					_, _ = fmt.Sscanf(got, ":%d", &n)
					if _, twice := given.LoadOrStore(n, true); twice {
						t.Errorf("%s: %d, as another command", lines[i], n)
					}
					total.Add(1)
					if n < last {
						t.Errorf("%s: %d after %d", lines[i], n, last)
					}
					last = n
				}
			}
		})
	}
	all.Wait()
	if got, want := dial(t, address).ask("GET c"), fmt.Sprintf("%q", fmt.Sprint(total.Load())); got != want {
		t.Errorf("the counter is %s after %s commands", got, want)
	}
}

// Commands with undeclared keys keep entering and leaving several key queues. Each takes effect
// exactly once, whichever round it is in.
func TestConflictingMultiKeyRounds(t *testing.T) {
	b := newBackend(t)
	_, address := serveBackend(t, conflicting{b}, options{})
	const keys, clients, batches, batch = 5, 8, 25, 6
	var (
		all   sync.WaitGroup
		given sync.Map // each value of each key
		total [keys]atomic.Int64
	)
	for range clients {
		c := dial(t, address)
		all.Go(func() {
			for range batches {
				var lines string
				var uses [batch][]int
				for i := range uses {
					uses[i] = rand.Perm(keys)[:1+rand.IntN(3)]
					declared := 1 + rand.IntN(len(uses[i]))
					lines += fmt.Sprintf(
						`EVAL "local all = {} for i, k in ipairs(ARGV) do all[i] = redis.call('incr', k) end return all" %d`, declared)
					for _, k := range append(slices.Clone(uses[i][:declared]), uses[i]...) {
						lines += fmt.Sprint(" k", k)
					}
					lines += "\r\n"
				}
				_, _ = c.Write([]byte(lines))
				for _, used := range uses {
					got := c.readReply()
					values := strings.Fields(strings.Trim(got, "*[]"))
					if len(values) != len(used) {
						t.Errorf("%v: got %s; want one value for each key", used, got)
						return
					}
					for i, k := range used {
						total[k].Add(1)
						if _, twice := given.LoadOrStore(fmt.Sprint(k, values[i]), true); twice {
							t.Errorf("two commands have set k%d to %s", k, values[i])
						}
					}
				}
			}
		})
	}
	all.Wait()
	for k := range total {
		if got, want := dial(t, address).ask(fmt.Sprint("GET k", k)),
			fmt.Sprintf("%q", fmt.Sprint(total[k].Load())); got != want {
			t.Errorf("k%d is %s after %s commands", k, got, want)
		}
	}
}

// A client whose scripts exceed a limit cannot block a key, however many it sends.
func TestSlowScriptsStepAside(t *testing.T) {
	kit.Large(t)
	address := startServer(t, options{StartWorker: script.Self}) // in-process workers cannot stop a script
	slow, other := dial(t, address), dial(t, address)
	const endless = `EVAL "while true do end" 1 k` + "\r\n"
	slow.send(strings.Repeat(endless, groupMax))
	var stopped atomic.Int64 // scripts that ran into the limit
	go func() {
		for range groupMax {
			if strings.Contains(slow.readReply(), "was stopped") {
				stopped.Add(1)
			}
		}
	}()
	for i := range 20 {
		if got := other.ask("INCR k"); got != fmt.Sprint(":", i+1) {
			t.Errorf("behind slow scripts: %s", got)
		}
	}
	if n := stopped.Load(); n > 2 {
		t.Errorf("a client has waited for %d slow scripts of another one", n)
	}
}
