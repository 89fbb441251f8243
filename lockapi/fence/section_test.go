package fence

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// Requests with the tokens 6 and 7 have waited for one with 5, and 7 was faster. Then 6 is late.
func TestLateRequest(t *testing.T) {
	s := &section{seen: 5}
	s.raise(7)
	s.raise(6)
	if err := s.enter(6); err == nil {
		t.Fatal("a request with token 6 comes after one with 7") // the next request would wait for it
	}
	assert.NoError(t, s.enter(7))
}
