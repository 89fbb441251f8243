package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// A node that has run for longer than its samples reach keeps the latest ones.
func TestTokenSamplesWrapAround(t *testing.T) {
	var a requestDeadlines
	const last = 3 * tokenSamplesMax
	for i := range last + 1 {
		a.sampleToken(api.Token(i), time.Duration(i)*settleTime)
	}
	const oldest = last - tokenSamplesMax + 1
	require.Len(t, a.tokens, tokenSamplesMax, "the samples are not bounded")
	require.EqualValues(t, oldest, a.lastTokenAt(oldest*settleTime), "a recent sample is missing")
	require.Zero(t, a.lastTokenAt(oldest*settleTime-1), "a token counts as older than it is")
}
