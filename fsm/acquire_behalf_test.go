package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

// A busy client uses a thousand idempotency keys per second. Each is remembered for the full TTL,
// and they are removed incrementally, so that no command waits for the cleanup.
func TestManyTombstones(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	s := New()
	of := func(i uint64) idempotencyKey {
		return idempotencyKey{api.ReservedSession, api.Nonce{Lo: i}.Remembered()}
	}
	const requests = 299_000
	for i := range uint64(requests) {
		s.now = api.Instant(i) * api.Instant(api.Millisecond)
		s.remember(of(i))
	}
	if s.remembered(of(0)) == nil {
		t.Error("the first is forgotten before its time")
	}
	s.now = s.now.Add(2 * TombstoneTTL)
	s.remember(of(requests))
	if left := len(s.tombstones); left < requests-10 {
		t.Errorf("one command has removed %d memories", requests-left)
	}
	for i := range uint64(requests) {
		s.now = s.now.Add(api.Second)
		s.remember(of(requests + 1 + i))
	}
	if left := len(s.tombstones); left > int(TombstoneTTL/api.Second)+1 {
		t.Errorf("%d are left of those that are over", left)
	}
}
