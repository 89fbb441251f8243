package serve

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// The flags reach a running server, which --probe then finds at its listen address.
func TestServeWithFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("key", []byte("a key of enough bytes"), 0o600))
	require.NoError(t, os.WriteFile("policy", []byte("identities: []\n"), 0o600))
	output, stdout := io.Pipe()
	command := Command()
	command.SetArgs(strings.Fields(`--node-id a --data-dir d --listen 127.0.0.1:0 --advertise a.example:1 --insecure
		--bootstrap-expect 1 --bootstrap-wait 1ms --cluster-key-file key
		--external-url https://proxy.example --journal journal
		--policy policy --audit-log audit`))
	command.SetOut(stdout)
	command.SetErr(io.Discard)
	command.SilenceUsage = true
	var serving sync.WaitGroup
	serving.Go(func() { _ = stdout.CloseWithError(command.ExecuteContext(t.Context())) })
	t.Cleanup(serving.Wait)
	var address string
	_, err := fmt.Fscanf(output, "ready node=a listen=%s\n", &address)
	require.NoError(t, err)
	kit.WaitFor(t, "the probe succeeds", func() bool {
		return parsed(t, "--advertise localhost:1 --listen "+address).probe(t.Context(), io.Discard) == nil
	})
	for name, want := range map[string]int{
		"proxy.example": http.StatusUnauthorized, "b.example": http.StatusMisdirectedRequest,
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/v1/locks/x", nil)
		require.NoError(t, err)
		r.Host, r.Close = name, true
		r.Header.Set("User-Agent", "Mozilla/5.0")
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, want, response.StatusCode, name+": "+response.Status)
	}
	for _, file := range []string{"journal", "audit"} {
		kit.WaitFor(t, file+" is written", func() bool {
			text, _ := os.ReadFile(file)
			return len(text) > 0
		})
	}
}
