//go:build root

package system

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// A refusal is an input that must be rejected, with the expected outcome and message.
type refusal struct {
	name    string
	try     func(t *testing.T) (outcome, message string)
	outcome string
	says    string // part of the message: the problem or the remedy
}

// check tries the input, and returns its outcome and message.
func (r refusal) check(t *testing.T) (outcome, message string) {
	t.Helper()
	outcome, message = r.try(t)
	message = plain(message)
	if outcome != r.outcome || r.says == "" || !strings.Contains(message, r.says) {
		t.Errorf("%s: %s: %s\nwanted %s: ...%s...", r.name, outcome, message, r.outcome, r.says)
	}
	return outcome, message
}

// TestBadInput sends invalid input to a cluster and its ports. Each must be rejected with a
// helpful message and change nothing. The test prints a table of all inputs.
func TestBadInput(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "secret")
	writeFile(t, key, "this cluster's, 0123456789")
	c := startCluster(t, "--cluster-key-file", key)
	h := c.holdBefore(t)
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "INPUT\tOUTCOME\tHELD AS BEFORE\tMESSAGE")
	for _, part := range []struct {
		of       string
		refusals []refusal
	}{
		{"command", badCommands(c)}, {"HTTP", badHTTP(c)}, {"gRPC", badGRPC(c)},
		{"grant", badGrants(c)}, {"port", badBytes(t, c)}, {"members", badMembers(t, c, key)},
	} {
		for i, r := range part.refusals {
			t.Run(part.of+"/"+strings.ReplaceAll(r.name, " ", "_"), func(t *testing.T) {
				outcome, message := r.check(t)
				held := "see below"
				if !testing.Short() || i == len(part.refusals)-1 { // each check starts five processes
					held = h.check(t)
				}
				fmt.Fprintf(w, "%s: %s\t%s\t%s\t%s\n", part.of, r.name, outcome, held, shortened(message))
			})
		}
	}
	_ = w.Flush()
	t.Logf("after each, all nodes run, take a lock and give it back, and hold what they held:\n%s", &table)
	h.end(t)
}

// plain puts a message on one line and removes temporary directories, whose names contain the
// input's name and could match by accident.
func plain(message string) string {
	message = strings.Join(strings.Fields(message), " ")
	return regexp.MustCompile(regexp.QuoteMeta(os.TempDir())+`/[^ :]*/`).ReplaceAllString(message, "DIR/")
}

// shortened truncates a message for the table. On a slow host, a log can have extra lines.
func shortened(message string) string {
	const lengthMax = 330
	message = regexp.MustCompile(`n{100,}`).ReplaceAllString(message, "nnn...")
	return message[:min(len(message), lengthMax)]
}

// heldBefore tracks the locks that are held while the input is sent: a mutex, and one of a
// semaphore's three permits.
type heldBefore struct {
	c       *cluster
	holders []*process
	release []func()
	before  map[string]lockState
}

func (c *cluster) holdBefore(t *testing.T) *heldBefore {
	t.Helper()
	h := &heldBefore{c: c, before: map[string]lockState{}}
	for name, flags := range map[string][]string{"before": nil, "rooms": {"--permits", "1", "--limit", "3"}} {
		done := filepath.Join(t.TempDir(), "done")
		args := append([]string{"--ttl", "30s"}, flags...)
		args = append(args, name, "--", "sh", "-c", fmt.Sprintf("while [ ! -e %s ]; do sleep 0.1; done", done))
		h.holders = append(h.holders, c.run(args...))
		h.release = append(h.release, func() { writeFile(t, done, "") })
		c.awaitHolders(name, 1)
		h.before[name] = c.show(name)
	}
	return h
}

// check verifies that every node is running and grants locks, and that the held locks have the same
// holders and tokens. It returns the tokens.
func (h *heldBefore) check(t *testing.T) string {
	t.Helper()
	var probes []*process
	for _, n := range h.c.nodes {
		if !n.Running() {
			t.Fatalf("%s is no longer running:\n%s", n.ID, tail(n.Stderr.String(), 20))
		}
		probes = append(probes,
			start(t, exec.Command(binary, "run", "--wait", "30s", "--endpoints", n.Address, "probe/"+n.ID, "--", "true")))
	}
	for _, p := range probes {
		p.assertExit(t, 0)
	}
	var tokens []string
	for _, name := range slices.Sorted(maps.Keys(h.before)) {
		was, is := h.before[name], h.c.show(name)
		if !slices.Equal(is.Holders, was.Holders) || len(is.Waiters) > 0 || is.Kind != was.Kind {
			t.Errorf("%+v is %+v now", was, is)
		}
		tokens = append(tokens, name+" "+was.Holders[0].Token)
	}
	return strings.Join(tokens, ", ")
}

// end releases the locks and checks that their holders never lost them.
func (h *heldBefore) end(t *testing.T) {
	t.Helper()
	for i, p := range h.holders {
		h.release[i]()
		p.assertExit(t, 0)
	}
}

// command runs lockd until it exits.
func command(args ...string) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) {
		t.Helper()
		p := start(t, exec.Command(binary, args...))
		return fmt.Sprintf("exit %d", p.wait(t)), p.Stderr.String()
	}
}

// badCommands returns invalid command lines.
func badCommands(c *cluster) []refusal {
	run := func(args ...string) func(*testing.T) (string, string) {
		return command(append(append([]string{"run", "--endpoints", c.endpoints()}, args...), "--", "true")...)
	}
	many := make([]string, 65)
	for i := range many {
		many[i] = fmt.Sprint(i)
	}
	return []refusal{
		{"an empty name", run(""), "exit 64", "1..512 bytes"},
		{"a long name", run(strings.Repeat("n", 513)), "exit 64", "1..512 bytes"},
		{"a name that is not UTF-8", run("\xff"), "exit 64", "UTF-8"},
		{"a TTL too short", run("--ttl", "100ms", "a"), "exit 64", "500ms..24h"},
		{"a TTL too long", run("--ttl", "25h", "a"), "exit 64", "500ms..24h"},
		{"more names than there are", run("--need", "3", "a", "b"), "exit 64", "only 2 names"},
		{"a semaphore as a lock", run("rooms"), "exit 64", "use another name"},
		{"a semaphore as a lock to share", run("--shared", "rooms"), "exit 64", "use another name"},
		{"a lock as a semaphore", run("--permits", "1", "--limit", "2", "before"), "exit 64", "use another name"},
		{"one name of two is a semaphore", run("a", "rooms"), "exit 64", `"rooms" is currently a semaphore`},
		{"a name twice", run("a", "b", "a"), "exit 64", "twice"},
		{"too many names", run(many...), "exit 64", "1..64"},
		{"permits that are shared", run("--shared", "--permits", "1", "--limit", "3", "rooms"), "exit 64",
			"one or the other"},
		{"permits of no limit", run("--permits", "1", "rooms"), "exit 64", "--limit"},
		{"a limit of no permits", run("--limit", "3", "rooms"), "exit 64", "--permits"},
		{"no permits", run("--permits", "0", "--limit", "3", "rooms"), "exit 64", "at least 1"},
		{"more permits than there are", run("--permits", "4", "--limit", "3", "rooms"), "exit 64", "could never be held"},
		{"an unknown flag", run("--exclusive", "a"), "exit 64", "unknown flag: --exclusive"},
		{"no node is listening", command("run", "--connect-timeout", "1s", "--endpoints", "127.0.0.1:1", "a", "--", "true"),
			"exit 69", "is it running?"},
	}
}

// badHTTP returns well-formed HTTP requests that must be rejected.
func badHTTP(c *cluster) []refusal {
	post := func(path, body string, headers ...string) func(*testing.T) (string, string) {
		return func(t *testing.T) (string, string) {
			status, answer := curl(t, c.nodes[0], path, body, headers...)
			return fmt.Sprintf("HTTP %s %v", status, answer["code"]), fmt.Sprint(answer["error"])
		}
	}
	const secret = "Lockd-Session-Secret: 00000000000000000000000000000000000000000000000000000000000000ff"
	return []refusal{
		{"an empty name", post("/v1/locks//acquire", `{"max_hold_ms":1000}`), "HTTP 400 invalid", "1..512 bytes"},
		{"a long name", post("/v1/locks/"+strings.Repeat("n", 513)+"/acquire", `{"max_hold_ms":1000}`), "HTTP 400 invalid",
			"1..512 bytes"},
		{"a name that is not UTF-8", post("/v1/locks/%ff/acquire", `{"max_hold_ms":1000}`), "HTTP 400 invalid", "UTF-8"},
		{"a TTL out of range", post("/v1/sessions", `{"ttl_ms":1}`), "HTTP 400 invalid", "500ms..24h"},
		{"an unknown field", post("/v1/sessions", `{"ttl":10}`), "HTTP 400 invalid", `"ttl"`},
		{"converting what is not held", post("/v1/locks/rooms/acquire", `{"converts":"99999900000000000000000001"}`),
			"HTTP 404 not_held", "nothing was changed"},
		{"a lock as a semaphore",
			post("/v1/locks/before/acquire", `{"mode":"permits","permits":1,"limit":4,"max_hold_ms":1000}`),
			"HTTP 409 kind_conflict", "use another name"},
		{"releasing what is not held", post("/v1/locks/before/release", `{"grant":"99999900000000000000000001"}`),
			"HTTP 404 not_held", "nothing was changed"},
		{"an unknown session", post("/v1/sessions/999999/renew", "{}", secret), "HTTP 404 no_session", "open a new one"},
		{"an acquire for an unknown session", post("/v1/locks/a/acquire", `{"session":"999999"}`, secret),
			"HTTP 404 no_session", "open a new one"},
	}
}

// badGrants returns uses of grants that have ended.
func badGrants(c *cluster) []refusal {
	return []refusal{
		{"releasing one that was lost", c.releaseEnded, "lost", "check the token at the resource"},
		{"releasing one a second time", c.releaseTwice, "nil", "done before"},
		{"a token of an earlier holder", c.staleToken, "exit 1, from the resource", "is older than"},
	}
}

// ended returns a grant whose MaxHold has passed. Its local lease lasts only half a second. If the
// response takes longer, as on a busy host or during an election, the grant is lost immediately and
// ended tries again.
func (c *cluster) ended(t *testing.T) *lockapi.Grant {
	t.Helper()
	m := c.client(t, lockapi.Options{}).Mutex("fenced").WithMaxHold(1500 * time.Millisecond)
	var g *lockapi.Grant
	kit.WaitFor(t, "a grant whose response arrives in time", func() (inTime bool) {
		var err error
		if g, err = m.Acquire(t.Context()); err != nil && !errors.Is(err, lockapi.ErrLost) {
			t.Fatalf("got %v; want a grant or ErrLost", err)
		}
		return err == nil
	})
	<-g.Done()
	return g
}

func (c *cluster) releaseEnded(t *testing.T) (string, string) {
	err := c.ended(t).Release(t.Context())
	if errors.Is(err, lockapi.ErrLost) {
		return "lost", err.Error()
	}
	return "?", fmt.Sprint(err)
}

func (c *cluster) releaseTwice(t *testing.T) (string, string) {
	g, err := c.client(t, lockapi.Options{}).Mutex("twice").Acquire(t.Context())
	require.NoError(t, err)
	require.NoError(t, g.Release(t.Context()))
	if err := g.Release(t.Context()); err != nil {
		return "?", err.Error()
	}
	return "nil", "it was done before, so nothing is left to be done"
}

// resource is a script that remembers the highest token it has seen, as in
// docs/guide/fencing.md.
const resource = `seen=$(cat "$SEEN" 2>/dev/null || echo 0)
if [ "$LOCKD_TOKEN" -lt "$seen" ]; then echo "resource: token $LOCKD_TOKEN is older than $seen: not written" >&2; exit 1; fi
echo "$LOCKD_TOKEN" > "$SEEN"`

// A former holder writes after its successor. lockd is not involved and cannot stop it, but the
// resource rejects the write.
func (c *cluster) staleToken(t *testing.T) (string, string) {
	seen := filepath.Join(t.TempDir(), "seen")
	early := c.ended(t)
	successor := exec.Command(binary, "run", "--endpoints", c.endpoints(), "fenced", "--", "sh", "-c", resource)
	successor.Env = append(os.Environ(), "SEEN="+seen)
	start(t, successor).requireExit(t, 0)
	written := readFile(t, seen)
	late := exec.Command("sh", "-c", resource)
	late.Env = append(os.Environ(), "SEEN="+seen, "LOCKD_TOKEN="+early.Token.String())
	p := start(t, late)
	code := p.wait(t)
	if readFile(t, seen) != written {
		t.Error("the resource was written to with a token of an earlier holder")
	}
	return fmt.Sprintf("exit %d, from the resource", code), p.Stderr.String()
}
