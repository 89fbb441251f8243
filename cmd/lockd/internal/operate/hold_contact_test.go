package operate

import (
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/mem"
)

func TestHoldAndFreeWaitForTheCluster(t *testing.T) {
	const outage = 3 * time.Second // longer than other commands accept refused connections
	term := serveBackend(t, mem.New())
	term.run("hold old", 0, "")
	proxy := &http.Server{Handler: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: term.endpoint})}
	defer proxy.Close()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	term.endpoint = port.Addr().String()
	require.NoError(t, port.Close())
	term.run("free old --connect-timeout 0", cli.ExitUsage, "must be positive")
	term.run("free old --connect-timeout 100ms", cli.ExitUnavailable, "")

	boot := time.AfterFunc(outage, func() {
		if port, err := net.Listen("tcp", term.endpoint); assert.NoError(t, err) {
			_ = proxy.Serve(port)
		}
	})
	defer boot.Stop()
	var commands sync.WaitGroup
	commands.Go(func() { term.run("hold new", 0, "^new is held") })
	commands.Go(func() { term.run("free old", 0, "^freed old") })
	commands.Wait()
}

func TestUntilPassesDuringAnOutage(t *testing.T) {
	h := holdCommand{end: time.Now().Add(-time.Second)}
	require.Equal(t, cli.ExitUnavailable, cli.ExitCode(h.shortenToEnd()))
}
