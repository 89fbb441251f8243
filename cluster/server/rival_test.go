package server

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// Two nodes have each formed a cluster. Only a then lists the other, and each of them restarts.
func TestRivalsReportEachOther(t *testing.T) {
	t.Parallel()
	key := porttest.ClusterKey()
	configs := make(map[string]*cluster.Config)
	servers := make(map[string]*Server)
	open := func(id string) {
		s, err := Open(Config{PublicHandler: true, Node: *configs[id]})
		require.NoError(t, err)
		t.Cleanup(func() { _ = s.Abort() })
		kit.WaitFor(t, id+" to be healthy", func() bool { return s.Health() == nil })
		servers[id] = s
	}
	awaitFindings := func(count string) {
		for id, s := range servers {
			kit.WaitFor(t, count+" findings on "+id, func() bool {
				s.monitor.Survey(0, 0) // a scrape accepts an older one
				page := httptest.NewRecorder()
				s.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "http://localhost/metrics", nil))
				return strings.Contains(page.Body.String(), `lockd_findings{check="rival",severity="critical"} `+count)
			})
		}
	}
	for _, id := range []string{"a", "b"} {
		configs[id] = &cluster.Config{
			ID: id, DataDir: t.TempDir(), Listen: porttest.Address(t), BootstrapExpect: 1, ClusterKey: key,
			BootstrapWait: time.Millisecond,
		}
		open(id)
	}
	awaitFindings("0")
	configs["a"].Join = []string{configs["b"].Listen}
	for _, id := range []string{"a", "b"} {
		require.NoError(t, servers[id].Abort())
		open(id)
		awaitFindings("1")
	}
}
