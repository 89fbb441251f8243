//go:build linux

package examples_test

import (
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// The service runs alone, serves only its own routes, and exits cleanly on SIGTERM.
func TestFleet(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	address := porttest.Address(t)
	service := start(t, "fleet", "-alone", address)
	responds := func(method, path, want string) func() bool {
		return func() bool {
			request, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, nil)
			require.NoError(t, err)
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return false
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return strings.HasPrefix(string(body), want)
		}
	}
	kit.WaitFor(t, "readiness", responds(http.MethodGet, "/debug/lockd/readyz", "ready"))
	kit.WaitFor(t, "an invoice", responds(http.MethodPost, "/invoices/17", "billed"))
	kit.WaitFor(t, "the prices", responds(http.MethodGet, "/prices", "10 EUR"))
	require.True(t, responds(http.MethodGet, "/debug/vars", "404")(), "the service shows its command line")
	service.signal(syscall.SIGTERM)
	service.success()
	if log := service.stderr.String(); strings.Contains(log, " WARN ") || strings.Contains(log, " ERROR ") {
		t.Errorf("got\n%s\nwant no warning and no error", log)
	}
}
