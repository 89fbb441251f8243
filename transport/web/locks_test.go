package web

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestBriefReadsListOneWaiter(t *testing.T) {
	s, address := serveStreams(t, newBackend(t))
	c := dialStream(t, address)
	c.send(openLine(1, ""))
	c.expect(`{"event":"opened","brief":true}`)
	c.call(1, waitForA, "ok")
	c.call(2, waitForA, "queued")
	c.call(3, waitForA, "queued")
	for id, brief := range map[int]bool{4: false, 5: true} {
		lock := c.call(id, fmt.Sprintf(`"op":"inspect","name":"a","brief":%t`, brief), "ok")["lock"].(map[string]any)
		assert.InDelta(t, 2, lock["waiter_count"], 0)
		assert.Equal(t, brief, len(lock["waiters"].([]any)) == 1, "%v", lock)
	}
	assert.Contains(t, get(s.Handler(), "/v1/locks/a").Body.String(), `"position":2`)
	body := get(s.Handler(), "/v1/locks/a?brief=true").Body.String()
	assert.Contains(t, body, `"waiter_count":2`)
	assert.NotContains(t, body, `"position":2`)
}
