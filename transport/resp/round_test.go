package resp

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/scripttest"
)

// A gated backend counts writes and holds them until the gate opens.
type gated struct {
	backend.Backend
	gate    chan struct{}
	bypass  atomic.Bool // later writes are not held
	written atomic.Int64
	last    atomic.Pointer[[]api.Write] // the last command's writes
}

func (b *gated) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite {
		b.written.Add(1)
		if !b.bypass.Load() {
			<-b.gate
		}
		b.last.Store(&c.Writes)
	}
	return b.Backend.Do(ctx, c)
}

// crowd sends each line over its own connection, holding the first write until all have arrived. It
// returns the replies and the number of state machine commands.
func crowd(t *testing.T, lines ...string) (replies []string, writes int64) {
	b := new(gated)
	return crowdOver(t, b, b, lines...), b.written.Load()
}

// crowdOver is like crowd for a backend that is or wraps a gated one.
func crowdOver(t *testing.T, b backend.Backend, at *gated, lines ...string) (replies []string) {
	inBubbleOver(t, func() backend.Backend {
		at.Backend, at.gate = mem.New(), make(chan struct{})
		return b
	}, options{}, func(t *testing.T, connect func() *testClient) {
		var talkers []*testClient
		for _, line := range lines {
			c := connect()
			talkers = append(talkers, c)
			c.send(line + "\r\n")
			synctest.Wait()
		}
		close(at.gate)
		for _, c := range talkers {
			replies = append(replies, c.readReply())
		}
	})
	return replies
}

// Commands on the same key run in arrival order and are batched into few state machine commands.
func TestRound(t *testing.T) {
	const script = `EVAL "local n = redis.call('incr', KEYS[1]) redis.call('pexpire', KEYS[1], 5000) return n" 1 k`
	lines := slices.Repeat([]string{script, "INCR k"}, 50)
	replies, writes := crowd(t, lines...)
	for i, got := range replies {
		if want := fmt.Sprint(":", i+1); got != want {
			t.Errorf("client %d: %s, not %s", i, got, want)
		}
	}
	if writes != 2 {
		t.Errorf("%d commands of the state machine, not one for the first client and one for the rest", writes)
	}
}

// Each reply matches what a Redis server would send for serial execution.
func TestRoundReplies(t *testing.T) {
	lock := func(who string) string { return "SET k " + who + " NX PX 30000" }
	unlock := func(who string) string {
		return `EVAL "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0" 1 k ` +
			who
	}
	read := func(command string) string { // a lone single-key read would bypass the queue
		return `EVAL "return redis.call('` + command + `', KEYS[1])" 1 k`
	}
	for _, c := range []struct{ name, lines, want string }{
		{"locks and releases", join(lock("a"), lock("b"), unlock("b"), unlock("a"), lock("c"), unlock("a"), read("get")),
			`+OK null :0 :1 +OK :0 "c"`},
		{"times", join("SET k a PX 30000", read("pttl"), "PEXPIRE k 20000", read("pttl"), "PERSIST k", read("pttl")),
			"+OK :30000 :1 :20000 :1 :-1"},
		{"an error changes nothing",
			join("SET k a", "INCR k", `EVAL "redis.call('set', KEYS[1], 'b') return redis.call('nonsense')" 1 k`, "GETSET k c",
				read("get")), `+OK -ERR -LOCKD "a" "c"`},
		{"several keys", join("SET k 1", "MSET k 2 l 3", "INCR l", "RENAME l m", "MGET k l m", "DEL k l m"),
			`+OK +OK :4 +OK *["2" null "4"] :2`},
		{"a token", join("SET k a", "LOCKD.FENCE k a", "SET k b", "LOCKD.FENCE k b", "SET k c", "LOCKD.FENCE k b"),
			`+OK t1 +OK t2 +OK null`},
		{"a list of keys", join("SET k a", "SET k2 b", "MSET k c k3 d",
			"EVAL \"redis.call('set', KEYS[1], 'x') return #redis.call('keys', 'k*')\" 1 k"), `+OK +OK +OK :3`},
	} {
		t.Run(c.name, func(t *testing.T) {
			replies, _ := crowd(t, strings.Split(c.lines, "\n")...)
			for i, got := range replies {
				if got[0] == '-' {
					replies[i] = strings.SplitN(got, " ", 2)[0]
				}
			}
			if got := countTokens(strings.Join(replies, " ")); got != c.want {
				t.Errorf("%s\nnot %s", got, c.want)
			}
		})
	}
}

// countTokens replaces the first token in replies with t1, the next number with t2, and so on.
func countTokens(replies string) string {
	var first int64
	return regexp.MustCompile(`"[0-9]{15,}"`).ReplaceAllStringFunc(replies, func(quoted string) string {
		token, _ := strconv.ParseInt(strings.Trim(quoted, `"`), 10, 64)
		first = cmp.Or(first, token)
		return fmt.Sprint("t", token-first+1)
	})
}

func join(lines ...string) string { return strings.Join(lines, "\n") }

// A command that the state machine rejects does not affect the rest of its round.
func TestRoundWithRejected(t *testing.T) {
	lines := []string{"SET k a"}
	for i := range 20 { // more than fits in one state machine command
		lines = append(lines,
			fmt.Sprintf("EVAL \"return redis.call('set', KEYS[1], string.rep('x', 20000) .. ARGV[1])\" 1 k %d", i))
	}
	replies, _ := crowd(t, append(lines, "MGET k k")...)
	for i, got := range replies[:len(lines)] {
		if got != "+OK" {
			t.Errorf("client %d: %s", i, got)
		}
	}
	if got := replies[len(lines)]; len(got) < 2*20000 || !strings.HasSuffix(got, `x19"]`) {
		t.Errorf("the last value is %.100s", got)
	}
}

// If a reply reports a key's TTL, the key must still expire then, even if an earlier command in the
// round changes its value.
func TestRoundWithTime(t *testing.T) {
	b := new(gated)
	inBubbleOver(t, func() backend.Backend {
		b.Backend, b.gate = mem.New(), make(chan struct{})
		return b
	}, options{}, func(t *testing.T, connect func() *testClient) {
		lines := []string{"SET k 1 PX 30000", "INCR k", `EVAL "return redis.call('pttl', KEYS[1])" 1 k`}
		var talkers []*testClient
		for _, line := range lines {
			c := connect()
			talkers = append(talkers, c)
			c.send(line + "\r\n")
			synctest.Wait()
		}
		close(b.gate)
		for i, want := range []string{"+OK", ":2", ":30000"} {
			if got := talkers[i].readReply(); got != want {
				t.Errorf("%s: %s, not %s", lines[i], got, want)
			}
		}
		if last := *b.last.Load(); len(last) != 1 || !last[0].Timed || last[0].Until == 0 {
			t.Errorf("the writes of the round have no condition for the end of the key: %+v", last)
		}
	})
}

// The next waiter gets a lock when its key is deleted, however many Redis clients want it.
func TestRoundBehindWaiter(t *testing.T) {
	b := new(gated)
	inBubbleOver(t, func() backend.Backend {
		b.Backend, b.gate = mem.New(), make(chan struct{})
		close(b.gate)
		return b
	}, options{}, func(t *testing.T, connect func() *testClient) {
		if got := connect().ask("SET k a"); got != "+OK" {
			t.Fatalf("got %v; want %v", got, "+OK")
		}
		native, err := lockapi.New(b.Backend.(*mem.Backend).Another(), lockapi.Options{})
		require.NoError(t, err)
		defer native.Close(context.Background())
		granted := make(chan error, 1)
		go func() {
			_, err := native.Mutex("k").Acquire(context.Background())
			granted <- err
		}()
		synctest.Wait()
		b.gate = make(chan struct{})
		var talkers []*testClient
		for _, line := range []string{"SET k b", "SET k c", "DEL k", "SET k d NX", "SET k e NX"} {
			c := connect()
			talkers = append(talkers, c)
			c.send(line + "\r\n")
			synctest.Wait()
		}
		close(b.gate)
		for i, want := range []string{"+OK", "+OK", ":1", "null", "null"} {
			if got := talkers[i].readReply(); got != want {
				t.Errorf("command %d: %s, not %s", i, got, want)
			}
		}
		assert.NoError(t, <-granted)
	})
}

// Scripts that move units between counters lose none, whatever declared or undeclared keys they
// share, and each reply reflects a consistent state.
func TestRoundsOfSeveralKeys(t *testing.T) {
	inBubble(t, options{}, roundsOfSeveralKeys) // in real time, a slow host would make commands overdue
}

func roundsOfSeveralKeys(t *testing.T, connect func() *testClient) {
	const keys, clients, moves = 5, 40, 50
	first := connect()
	for i := range keys {
		first.ask(fmt.Sprint("SET c", i, " 1000"))
	}
	var all sync.WaitGroup
	for range clients {
		c := connect()
		all.Go(func() {
			for range moves {
				from, to := rand.IntN(keys), rand.IntN(keys)
				line := fmt.Sprintf("EVAL \"redis.call('decr', KEYS[1]) redis.call('incr', KEYS[2]) return 1\" 2 c%d c%d", from, to)
				switch rand.IntN(4) {
				case 0: // undeclared keys
					line = fmt.Sprintf("EVAL \"redis.call('decr', 'c%d') redis.call('incr', 'c%d') return 1\" 0", from, to)
				case 1:
					line = "MGET c0 c1 c2 c3 c4"
				}
				got := c.ask(line)
				if line[0] == 'E' && got != ":1" {
					t.Errorf("%s: got %s; want :1", line, got)
				} else if sum := sumOf(got); line[0] == 'M' && sum != keys*1000 {
					t.Errorf("%s: got %d; want the sum %d", got, sum, keys*1000)
				}
			}
		})
	}
	all.Wait()
	if got := first.ask("MGET c0 c1 c2 c3 c4"); sumOf(got) != keys*1000 {
		t.Errorf("got %v; want the sum %d", got, keys*1000)
	}
}

func sumOf(reply string) (sum int) {
	for _, word := range strings.Fields(strings.Trim(reply, "*[]")) {
		n, _ := strconv.Atoi(strings.Trim(word, `"`))
		sum += n
	}
	return sum
}

// JavaScript clients pipeline all their tasks over one connection. Commands on one key are batched
// there too.
func TestPipelineForOneKey(t *testing.T) {
	b := new(gated)
	inBubbleOver(t, func() backend.Backend {
		b.Backend, b.gate = mem.New(), make(chan struct{})
		return b
	}, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		c.send(strings.Repeat("INCR k\r\nGET k\r\n", 15))
		synctest.Wait()
		close(b.gate)
		for i := range 15 {
			if n, read := c.readReply(), c.readReply(); n != fmt.Sprint(":", i+1) ||
				read != fmt.Sprintf("%q", strconv.Itoa(i+1)) {
				t.Errorf("command %d: %s, and then %s", i, n, read)
			}
		}
	})
	if n := b.written.Load(); n > 2 {
		t.Errorf("%d commands of the state machine, not one for the first command and one for the rest", n)
	}
}

// A command behind a blocked one does not run before it.
func TestPipelineBehindWaiter(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		c.send("BLPOP q 0\r\nRPUSH q mine\r\nLPOP q\r\n")
		synctest.Wait()
		connect().want("RPUSH q another", ":1")
		c.wantReplies(`*["q" "another"]`, ":1", `"mine"`)
	})
}

// Pipelined commands get the same replies as serial ones.
func TestPipelineInOrder(t *testing.T) {
	one := []string{
		"INCR %s", "GET %s", "SET %s 1", "DEL %s", "SETNX %s 5", "EXISTS %s", "GETSET %s 7",
		`EVAL "return redis.call('incrby', KEYS[1], 3)" 1 %s`,
		`EVAL "return redis.call('get', KEYS[1])" 1 %s`, "MGET %s a b", "MSET %s 2 b 3", "APPEND %s 0",
		`EVAL "if redis.call('get', 'a') == '1' then redis.call('incr', KEYS[1]) end return 1" 2 %s a`,
	}
	for range 5 {
		var lines []string
		for range 400 {
			lines = append(lines, fmt.Sprintf(one[rand.IntN(len(one))], string("abc"[rand.IntN(3)])))
		}
		patient, hasty := dial(t, startServer(t, options{})), dial(t, startServer(t, options{}))
		go func() { _, _ = hasty.Write([]byte(strings.Join(lines, "\r\n") + "\r\n")) }()
		for i, line := range lines {
			if want, got := patient.ask(line), hasty.readReply(); got != want {
				t.Fatalf("%s\n%s, not %s", strings.Join(lines[max(0, i-10):i+1], "\n"), got, want)
			}
		}
	}
}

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
func TestConflictingRounds(t *testing.T) { synctest.Test(t, conflictingRounds) }

func conflictingRounds(t *testing.T) {
	b := mem.New()
	defer b.Close()
	_, connect, stop := serveInBubble(t, conflicting{b}, options{})
	defer stop()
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
		c := connect()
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
	if got, want := connect().ask("GET c"), fmt.Sprintf("%q", fmt.Sprint(total.Load())); got != want {
		t.Errorf("the counter is %s after %s commands", got, want)
	}
}

// Commands with undeclared keys keep entering and leaving several key queues. Each takes effect
// exactly once, whichever round it is in.
func TestConflictingMultiKeyRounds(t *testing.T) {
	inBubbleOver(t, func() backend.Backend { return conflicting{mem.New()} }, options{}, conflictingMultiKeyRounds)
}

func conflictingMultiKeyRounds(t *testing.T, connect func() *testClient) {
	const keys, clients, batches, batch = 5, 8, 25, 6
	var (
		all   sync.WaitGroup
		given sync.Map // each value of each key
		total [keys]atomic.Int64
	)
	for range clients {
		c := connect()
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
		if got, want := connect().ask(fmt.Sprint("GET k", k)),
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

// longTime is below every limit for a single script.
const longTime = 40 * time.Millisecond

// scriptsTaking returns options for workers in which each script takes a fixed time, and a counter
// of runs. A script with arguments returns its first key's value.
func scriptsTaking(took time.Duration) (options, *atomic.Int64) {
	run := new(atomic.Int64)
	return options{StartWorker: func() (*script.Process, error) {
		return scripttest.Serve(func(in io.Reader, out io.Writer) {
			_, err := out.Write(frame.Append(nil, 0, new(frame.Ready)))
			for from := bufio.NewReader(in); err == nil; {
				id, m, broken := frame.Read(from)
				if broken != nil {
					return
				}
				time.Sleep(took)
				run.Add(1)
				result := &frame.Result{Took: took}
				if s, is := m.(*frame.Script); is && len(s.Arguments) > 0 {
					result.Reply = s.Known[0].Value
				}
				_, err = out.Write(frame.Append(nil, id, result))
			}
		}), nil
	}}, run
}

const longScript = `EVAL "return nil" 1 k` + "\r\n"

// An identity with long scripts that stay within the limits blocks a key only briefly, however many
// connections it uses.
func TestLongScriptsLeaveQueues(t *testing.T) {
	o, run := scriptsTaking(longTime)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		for range 20 {
			c := connect()
			go func() { _, _ = io.Copy(io.Discard, c.from) }()
			c.send(strings.Repeat(longScript, groupMax))
		}
		connect().want("SET k v NX", "+OK")
		if n := run.Load(); n > 60 {
			t.Errorf("a client has waited for %d scripts of another one", n)
		}
	})
}

// Long scripts do not delay the commit of a command that arrived before them.
func TestLongScriptsEndRound(t *testing.T) {
	o, run := scriptsTaking(longTime)
	b := new(gated)
	inBubbleOver(t, func() backend.Backend {
		b.Backend, b.gate = mem.New(), make(chan struct{})
		return b
	}, o, func(t *testing.T, connect func() *testClient) {
		first, second, long := connect(), connect(), connect()
		_, _ = first.Write([]byte("INCR k\r\n"))
		synctest.Wait()
		_, _ = second.Write([]byte("INCR k\r\n"))
		synctest.Wait()
		go func() { _, _ = io.Copy(io.Discard, long.from) }()
		_, _ = long.Write([]byte(strings.Repeat(longScript, groupMax)))
		synctest.Wait()
		close(b.gate)
		if one, two := first.readReply(), second.readReply(); one != ":1" || two != ":2" {
			t.Errorf("got %v, %v; want :1 and :2", one, two)
		}
		if n := run.Load(); n > 2 {
			t.Errorf("a command has waited for %d scripts behind it", n)
		}
	})
}

// Scripts on different keys run ahead together. They still hold up their pipeline's other keys for
// at most half a second.
func TestLongScriptsAheadEndRound(t *testing.T) {
	o, run := scriptsTaking(longTime)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		pipeline := strings.Repeat("INCR k\r\n", 63) // enough for the largest lookahead
		for i := range 64 {
			pipeline += fmt.Sprintf("EVAL \"return nil\" 1 k%d\r\n", i)
		}
		c := connect()
		go func() { _, _ = c.Write([]byte(pipeline)) }()
		for range 63 {
			c.readReply()
		}
		if n := run.Load(); time.Duration(n)*longTime > 500*time.Millisecond {
			t.Errorf("a command has waited for %d scripts behind it", n)
		}
	})
}

// A transaction blocks a key no longer than a single script can, however short its scripts are.
func TestLongTransactionsLeaveQueues(t *testing.T) {
	o, _ := scriptsTaking(1500 * time.Microsecond)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		for range 20 {
			c := connect()
			go func() { _, _ = io.Copy(io.Discard, c.from) }()
			c.send(strings.Repeat("MULTI\r\n"+strings.Repeat(longScript, 200)+"EXEC\r\n", 5))
		}
		connect().want("SET k v NX", "+OK")
	})
}

// Scripts without keys block no key queue, so however long they take, their identity's other
// scripts can still queue.
func TestKeylessScriptsCostNoQueueBudget(t *testing.T) {
	o, _ := scriptsTaking(longTime)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		monitor, c := connect(), connect()
		for range 100 {
			monitor.ask(`EVAL "return nil" 0`)
		}
		c.send(strings.Repeat(longScript, 5))
		for range 5 {
			c.wantReplies("null")
		}
	})
}

// A script that must leave its key queue, because its identity's scripts take too long, still runs
// if its connection has pipelined more for the same key. All take effect in order.
func TestPipelinedLongScripts(t *testing.T) {
	o, _ := scriptsTaking(longTime)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for range 24 { // each runs twice, which nearly exhausts the budget
			c.ask(strings.TrimSpace(longScript))
		}
		const pairs = 16
		go func() {
			_, _ = c.Write([]byte(strings.Repeat("INCR k\r\nEVAL \"return redis.call('get', KEYS[1])\" 1 k value\r\n", pairs)))
		}()
		for i := range pairs {
			if number, reply := c.readReply(), c.readReply(); number != fmt.Sprint(":", i+1) ||
				reply != fmt.Sprintf("%q", fmt.Sprint(i+1)) {
				t.Fatalf("pair %d: %s, %s", i, number, reply)
			}
		}
	})
}
