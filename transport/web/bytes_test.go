package web

import (
	"strings"
	"testing"

	"github.com/lockd-io/lockd/transport/serving/usage"
)

func TestLargeBodiesAreCharged(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	padded := "{}" + strings.Repeat(" ", 2*usage.SmallRequest)
	ts.expect(200, "", "POST", "/v1/sessions", padded)
	if left := ts.service.Usage.Total(usage.RequestBytes); left != 0 {
		t.Errorf("%d bytes are counted after the response", left)
	}
	ts.account().Add(usage.RequestBytes, usage.RequestBytesMax)
	ts.expect(429, "limit", "POST", "/v1/sessions", padded)
	ts.expect(200, "", "POST", "/v1/sessions", "{}")
}
