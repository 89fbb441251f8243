package server

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/transport"
)

func TestFloodIsAFinding(t *testing.T) {
	config := cluster.Config{
		ID: "a", DataDir: t.TempDir(), Listen: porttest.Address(t), BootstrapExpect: 1, ClusterKey: porttest.ClusterKey(),
		BootstrapWait: time.Millisecond,
	}
	s, err := Open(Config{PublicHandler: true, Node: config})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Abort() })
	kit.WaitFor(t, "a healthy node", func() bool { return s.Health() == nil })
	isReported := func() bool {
		s.monitor.Survey(0, 0) // a scrape accepts an older one
		page := httptest.NewRecorder()
		s.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "http://localhost/metrics", nil))
		return strings.Contains(page.Body.String(), `lockd_findings{check="overload",severity="warning"} 1`)
	}
	require.False(t, isReported())
	kit.WaitFor(t, "the finding", func() bool {
		for range transport.PendingMax / 8 {
			silent, err := net.Dial("tcp", config.Listen)
			require.NoError(t, err)
			t.Cleanup(func() { _ = silent.Close() })
		}
		return isReported()
	})
}
