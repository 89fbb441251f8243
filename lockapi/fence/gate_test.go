package fence

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// Requests with the tokens 6 and 7 have waited for one with 5, and 7 was faster. Then 6 is late.
func TestLateRequest(t *testing.T) {
	g := &gate{seen: 5}
	g.raise(7)
	g.raise(6)
	if err := g.enter(6); err == nil {
		t.Fatal("a request with token 6 comes after one with 7") // the next request would wait for it
	}
	assert.NoError(t, g.enter(7))
}
