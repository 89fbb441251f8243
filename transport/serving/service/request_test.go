package service

import (
	"context"
	"testing"
)

// Behind a gateway, a request can still be running after its client has disconnected. Whatever was
// reserved for its reply must be released.
func TestUntilReplied(t *testing.T) {
	s, _ := newService(t)
	ctx, replied := s.Arrived(t.Context())
	ctx = Forward(context.Background(), ctx)
	var used [3]bool
	use := func(i int) {
		used[i] = true
		UntilReplied(ctx, func() { used[i] = false })
	}
	use(0)
	use(1)
	if used != [3]bool{1: true} {
		t.Errorf("in use before the reply: %v", used)
	}
	replied()
	use(2)
	if used != [3]bool{} {
		t.Errorf("in use after the reply: %v", used)
	}
}
