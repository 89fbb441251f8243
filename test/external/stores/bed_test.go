//go:build external

package stores

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/etcd"
	_ "github.com/lockd-io/lockd/lockapi/local"
	_ "github.com/lockd-io/lockd/lockapi/mem"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

const password = "secret"

// A counter is one kind of activity.
type counter string

const (
	entries     counter = "entries"  // in lockd's log, or etcd's revisions
	commands    counter = "commands" // in lockd's log: the requests of clients and of the mirror
	requests    counter = "requests" // to Redis or etcd
	logins      counter = "logins"   // to Redis or etcd
	nodeLines   counter = "node log lines"
	clientLines counter = "client log lines"
)

type counts map[counter]int

func (c counts) add(more counts) counts {
	for name, n := range more {
		c[name] += n
	}
	return c
}

func (c counts) since(before counts) counts {
	for name, n := range before {
		c[name] -= n
	}
	return c
}

// A store is a backend's running servers, and what time and operators do to them.
type store interface {
	url() string
	// count returns the totals since the first start.
	count() counts
	// expire returns once the clients' current logins or auth tokens have stopped working.
	expire()
	// restart stops the servers with a signal and starts them again, one at a time.
	restart(os.Signal)
	// reload changes the TLS files, and returns once all servers use the new ones.
	reload(change func())
}

// A setup starts a store for the duration of a test.
type setup func(*testing.T, *authority) store

// serverless is a store without servers or credentials.
type serverless struct {
	t        *testing.T
	address  string
	observer backend.Backend
	reads    int // by the observer; each is an entry
}

func startMem(t *testing.T, _ *authority) store { return openServerless(t, "mem://stores") }

func startLocal(t *testing.T, _ *authority) store { return openServerless(t, "local://"+t.TempDir()) }

func openServerless(t *testing.T, url string) store {
	return &serverless{t: t, address: url, observer: storetest.Open(t, url)}
}

func (s *serverless) url() string        { return s.address }
func (*serverless) expire()              {}
func (*serverless) restart(os.Signal)    {}
func (*serverless) reload(change func()) { change() }

func (s *serverless) count() counts {
	view, err := s.observer.Inspect(s.t.Context(), backend.Query{Name: "any"})
	require.NoError(s.t, err)
	s.reads++
	return counts{entries: int(view.Index) - s.reads}
}

func restartNode(t *testing.T, c *servers.Cluster, n *launcher.Node, signal os.Signal) {
	t.Helper()
	n.Signal(signal)
	select {
	case <-n.Latest().Exited():
	case <-time.After(time.Minute):
		t.Fatalf("%s does not stop:\n%s", n.ID, n.Latest().Output())
	}
	c.Restart(t, n)
}

// metrics returns a function that sums a node's series that begin with a pattern. There must be
// one, so that a renamed metric cannot pass for an idle server.
func metrics(t *testing.T, n *launcher.Node) func(pattern string) int {
	t.Helper()
	page, err := n.Get(storetest.Context(t), "/metrics")
	require.NoError(t, err)
	return func(pattern string) int { return sum(t, string(page), `(?m)^`+pattern+`.* (\S+)$`) }
}

// sum adds the numbers that a pattern captures. It must match at least once.
func sum(t *testing.T, text, pattern string) (total int) {
	t.Helper()
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
	require.NotEmpty(t, matches, pattern)
	for _, match := range matches {
		n, err := strconv.ParseFloat(match[1], 64)
		require.NoError(t, err)
		total += int(n)
	}
	return total
}

func lines(text string) int { return strings.Count(text, "\n") }

// writeFile replaces a file atomically.
func writeFile(t *testing.T, path string, text []byte) {
	t.Helper()
	require.NoError(t, os.WriteFile(path+".new", text, 0o600))
	require.NoError(t, os.Rename(path+".new", path))
}
