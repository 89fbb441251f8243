package web

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

func TestBadFieldDoesNotHideALaterID(t *testing.T) {
	const decimals = "must be decimal strings"
	for fields, want := range map[string]string{
		`"grant":7`:             decimals,
		`"grant":""`:            decimals,
		`"token":[]`:            decimals,
		`"grant":"-1"`:          decimals,
		`"grant":"7","other":1`: "unknown field",
		`"session":7`:           "unknown field", // a decimal string only in the first line
	} {
		var q streamRequest
		assert.ErrorContains(t, decodeLine([]byte(`{`+fields+`,"id":5}`), &q), want, fields)
		assert.Equal(t, api.Seq(5), q.ID, fields)
	}
}

func TestErrorForALargeNumberNamesTheLimit(t *testing.T) {
	line := []byte(`{"locks":[{"name":"memory","permits":25769803776}]}`)
	assert.ErrorContains(t, decodeLine(line, new(streamRequest)), "permits must be a whole number from 0 to 4294967295")
}

func TestSyntaxErrorIsNotABadDecimal(t *testing.T) {
	assert.ErrorContains(t, decodeLine([]byte(`{"grant":"7",}`), new(streamRequest)), "invalid character")
}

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
