package serve

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// The command serves every standard metric, and none of the routes that its imports have added to
// http.DefaultServeMux.
func TestRuntimeMetrics(t *testing.T) {
	t.Chdir(t.TempDir())
	output, stdout := io.Pipe()
	command := Command()
	command.SetArgs(strings.Fields(
		"--node-id a --data-dir d --listen 127.0.0.1:0 --bootstrap-expect 1 --bootstrap-wait 1ms"))
	command.SetOut(stdout)
	command.SetErr(io.Discard)
	var serving sync.WaitGroup
	serving.Go(func() { _ = stdout.CloseWithError(command.ExecuteContext(t.Context())) })
	t.Cleanup(serving.Wait)
	var address string
	_, err := fmt.Fscanf(output, "ready node=a listen=%s\n", &address)
	require.NoError(t, err)
	get := func(path string) (code int, text string) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+path, nil)
		require.NoError(t, err)
		r.Close = true
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return response.StatusCode, string(body)
	}

	standard, err := prometheus.DefaultGatherer.Gather()
	require.NoError(t, err)
	require.NotEmpty(t, standard)
	_, metrics := get("/metrics")
	for _, family := range standard {
		require.Equal(t, 1, strings.Count(metrics, "# TYPE "+family.GetName()+" "), family.GetName())
	}
	for _, path := range []string{"/debug/vars", "/debug/pprof/cmdline", "/debug/requests"} {
		code, _ := get(path)
		require.Equal(t, http.StatusNotFound, code, path)
	}
}
