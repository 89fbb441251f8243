package operator

import (
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
	"github.com/lockd-io/lockd/transport/web"
)

// Clients have used up an address's connection quota. An operator at that address can still act.
func TestOperatorWithoutAFreeConnection(t *testing.T) {
	machine := mem.New()
	t.Cleanup(func() { _ = machine.Close() })
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = port.Close() })
	port.Usage().WithLimit(usage.Connections, 4) // two of them for the first identity
	s, err := service.New(machine, service.Options{Node: servingtest.FuncsOf(machine), Usage: port.Usage()})
	require.NoError(t, err)
	server, err := web.New(&host.Host{Service: s}, web.Options{})
	require.NoError(t, err)
	l, served := port.Listener(transport.HTTP), make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		_ = s.Close(context.Background())
		_ = server.Shutdown(context.Background())
		<-served
	})
	address := port.Addr().String()
	for _, want := range []int{http.StatusOK, http.StatusOK, http.StatusTooManyRequests} {
		client := &http.Client{Transport: new(http.Transport)} // keeps its connection
		t.Cleanup(client.CloseIdleConnections)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/v1/locks/x", nil)
		require.NoError(t, err)
		response, err := client.Do(r)
		require.NoError(t, err)
		_, _ = io.Copy(io.Discard, response.Body)
		require.NoError(t, response.Body.Close())
		assert.Equal(t, want, response.StatusCode)
	}
	c, err := Open([]string{address}, remote.Options{})
	require.NoError(t, err)
	defer c.Close()
	// This server is no cluster, so the error proves that it has admitted the request.
	_, err = c.ForceRelease(t.Context(), "x", 0, 0)
	wantOutcome(t, err, backend.ErrUnsupported)
	_, _, err = c.Free(t.Context(), admin.Free{Name: "x", Force: true})
	require.NoError(t, err, "free")
}
