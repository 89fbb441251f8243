package redis

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// Redlock shows a lock as held only if a quorum of the servers has it.
func TestInspectNeedsQuorum(t *testing.T) {
	var m masters
	for _, values := range []map[string]string{{"most": "mine", "one": "mine"}, {"most": "mine"}, {"most": "another's"}} {
		m = append(m, newHooked(t, func(c redis.Cmder) any {
			if get, ok := c.(*redis.StringCmd); ok {
				value := values[get.Args()[1].(string)]
				get.SetVal(value)
				if value == "" {
					return redis.Nil
				}
			}
			return nil
		}))
	}
	all, err := m.readHolders(t.Context(), []string{"most", "one", "none"})
	if err != nil || len(all) != 1 || len(all["most"]) != 1 || all["most"][0].id != "mine" {
		t.Errorf("got %+v, %v; want only the lock that most servers have", all, err)
	}
}

// A session ends while its acquire is in flight. The keys that Redis sets for it are released.
func TestSessionEndsDuringAcquire(t *testing.T) {
	asked, answered, released := make(chan any), make(chan struct{}), make(chan any, 10)
	var s *server
	s = newScripted(t, func(script *redis.Script, _, arguments []any) any {
		switch script {
		case s.acquiring:
			asked <- arguments[0]
			<-answered
			return []any{int64(0), int64(5)}
		case s.releasing:
			for _, id := range arguments {
				released <- id
			}
		}
		return []any{}
	})
	b := backendOf(masters{s})
	defer b.Close()
	do := func(c api.Command) api.Result {
		r, err := b.Do(context.Background(), c)
		assert.NoError(t, err)
		return r
	}
	id := do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour}).Session
	acquired := make(chan api.Result)
	go func() {
		acquired <- do(api.Command{
			Op: api.OpAcquire, Session: id, Seq: 1, Mark: 1, Owner: "o",
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}()
	held := <-asked
	do(api.Command{Op: api.OpClose, Session: id, Seq: 2, Mark: 2})
	close(answered)
	if r := <-acquired; r.Status == api.StatusOK {
		t.Errorf("a session that has ended was granted a lock: %+v", r)
	}
	for late := time.After(time.Minute); ; {
		select {
		case got := <-released:
			if got == held {
				return
			}
		case <-late:
			t.Fatal("the lock is held without an owner")
		}
	}
}

// A client gets one of three servers, releases it, and retries successfully. The release then
// reaches that slow server. It must not delete the second attempt's key.
func TestLateRelease(t *testing.T) {
	var m masters
	var mu sync.Mutex
	var keys [3]any
	var released [3][]any // the arguments of the first release
	for i := range keys {
		m = append(m, newScripted(t, func(script *redis.Script, _, arguments []any) any {
			mu.Lock()
			defer mu.Unlock()
			switch {
			case script == m[i].releasing:
				if released[i] == nil {
					released[i] = arguments
				}
			case i > 0 && released[i] == nil: // another client holds the key, then leaves
				return []any{int64(1), "busy", int64(0), "0"}
			default:
				keys[i] = arguments[0]
			}
			return []any{int64(0), int64(5)}
		}))
	}
	b := backendOf(m)
	defer b.Close()
	own, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	r, err := b.Do(t.Context(), api.Command{
		Op: api.OpAcquire, Session: own.Session, Seq: 1, Mark: 1, Owner: "o",
		Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
	})
	if err != nil || r.Status != api.StatusOK {
		t.Fatalf("got %+v, %v; want StatusOK", r, err)
	}
	mu.Lock()
	defer mu.Unlock()
	if released[0] == nil || slices.Contains(released[0], keys[0]) {
		t.Errorf("the key %q ends with the release of %q", keys[0], released[0])
	}
}

// The second round claims its token for longer than two overlapping acquires can take.
//
//fault:redlock-readers-share-token
func TestSecondRoundClaimsToken(t *testing.T) {
	var m masters
	for range 3 {
		m = append(m, newScripted(t, func(script *redis.Script, _, arguments []any) any {
			if script.Hash() != m[0].acquiring.Hash() {
				return nil
			}
			first, claim := arguments[2].(int64), time.Duration(arguments[5].(int64))*time.Millisecond
			if first != 0 && claim <= 2*acquireTimeout {
				return []any{int64(1), "busy", int64(0), "0"}
			}
			return []any{int64(0), int64(5)}
		}))
	}
	reader := []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Shared}}
	if got, err := m.acquire(t.Context(), "id", reader, time.Minute, asker{}, ""); err != nil || got.refusal.Status != 0 {
		t.Errorf("got %+v, %v; want a grant from servers that insist on a lasting claim", got, err)
	}
}
