package service

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// An interrupting backend runs a hook before the next key write.
type interrupting struct {
	*mem.Backend
	before  atomic.Pointer[func()]
	timeout api.Duration // request timeout; 0 means none
	reject  api.Status   // if not 0, the status of every write
}

// Expiry behaves like a node's.
func (b *interrupting) Expiry() api.Instant {
	if b.timeout == 0 {
		return 0
	}
	view, _ := b.Inspect(context.Background(), backend.Query{Name: "x"})
	return view.At.Add(b.timeout)
}

func (b *interrupting) interrupt(f func()) { b.before.Store(&f) }

func (b *interrupting) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite || c.Manual != nil {
		if before := b.before.Swap(nil); before != nil {
			(*before)()
		}
		if b.reject != 0 {
			return api.Result{Status: b.reject}, nil
		}
	}
	return b.Backend.Do(ctx, c)
}

// people acquire and release locks manually.
type people struct {
	*testing.T
	*Service
	backend    *interrupting
	authorizer *access.Authorizer
}

func newPeople(t *testing.T, authorizer *access.Authorizer) *people {
	b := &interrupting{Backend: mem.New()}
	t.Cleanup(func() { _ = b.Close() })
	s, err := New(b, Options{Node: servingtest.FuncsOf(b), Authorizer: authorizer})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return &people{t, s, b, s.Authorizer}
}

func (p *people) as(token string) *access.Caller {
	return p.authorizer.Caller("gRPC", nil, nil).With(token)
}

// hold returns the holder of x afterward.
func (p *people) hold(who, why string, life api.Duration, wait time.Duration) string {
	_, lock, err := p.Hold(p.Context(), p.as(who), admin.HoldRequest{
		Name: "x", By: admin.Person{User: who}, Why: why, Life: life, Wait: wait,
	})
	return p.say(&lock, err)
}

func (p *people) free(who string, force bool) string {
	freed, lock, err := p.Free(p.Context(), p.as(who), admin.Free{Name: "x", By: admin.Person{User: who}, Force: force})
	return fmt.Sprint(freed, " ", p.say(&lock, err))
}

func (p *people) say(lock *api.LockView, err error) string {
	if err != nil {
		return err.Error()
	}
	if len(lock.Holders) == 0 {
		return "no holder"
	}
	h := &lock.Holders[0]
	note, ok := admin.NoteOf(h)
	if !ok {
		return h.Label + h.Owner
	}
	left := ""
	if h.Expires < api.MaxHoldMax {
		left = fmt.Sprint(" for ", time.Duration(h.Expires).Round(time.Minute))
	}
	return fmt.Sprintf("%s%s: %s, since %v",
		note.Holder(), left, note.Why(), (time.Duration(h.Held) + note.Before).Round(time.Minute))
}

func (p *people) want(got, want string) {
	p.Helper()
	if !strings.Contains(got, want) {
		p.Errorf("%q, not %q", got, want)
	}
}

// One person holds a lock for a while, changes the expiry, and frees it. Another learns who holds
// it.
func TestHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.want(p.free("anna", false), "false no holder")
		p.want(p.hold("anna", "freeze", api.Duration(2*time.Hour), 0), "anna for 2h0m0s: freeze")
		time.Sleep(time.Hour)
		p.want(p.hold("ben", "", 0, 0), "anna for 1h0m0s: freeze, since 1h0m0s")
		p.want(p.free("ben", false), "false anna")
		p.want(p.hold("anna", "release", api.KeepTTL, 0), "anna for 1h0m0s: release, since 1h0m0s")
		p.want(p.hold("anna", "", api.Duration(3*time.Hour), 0), "anna for 3h0m0s: release, since 1h0m0s")
		p.want(p.hold("anna", "", 0, 0), "anna: release, since 1h0m0s")
		time.Sleep(4 * time.Hour) // past the previous expiry
		p.want(p.free("anna", false), "true anna: release")
		p.want(p.hold("ben", "", api.KeepTTL, 0), "ben: , since 0s")
		p.want(p.free("anna", true), "true ben")
		p.want(p.free("anna", true), "false no holder")
		p.want(p.hold("", "", 0, 0), "needs a name")
		p.want(p.hold("anna", strings.Repeat("x", noteTextMax+1), 0, 0), "at most 1024")
		p.hold("anna", strings.Repeat("\x01", noteTextMax), 0, 0) // six times as long in JSON: lists show a part
		p.want(p.free("ben", false), "false")
		p.want(p.free("anna", false), "true")
	})
}

// Only the key identifies a hold: not the same name, and not the hash that listings show.
func TestHoldKey(t *testing.T) {
	p := newPeople(t, nil)
	holds := func(user, key string) bool {
		held, _, err := p.Hold(t.Context(), p.as(""), admin.HoldRequest{Name: "x", By: admin.Person{User: user, Key: key}})
		require.NoError(t, err)
		return held
	}
	frees := func(user, key string) bool {
		freed, _, err := p.Free(t.Context(), p.as(""), admin.Free{Name: "x", By: admin.Person{User: user, Key: key}})
		require.NoError(t, err)
		return freed
	}
	if !holds("ci", "one") || !holds("anna", "one") {
		t.Fatal("the key does not identify its hold")
	}
	for _, key := range []string{"two", "", api.HashHoldKey("one")} {
		if holds("ci", key) || frees("ci", key) {
			t.Errorf("the key %q is accepted", key)
		}
	}
	client, err := lockapi.New(p.backend.Another(), lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	defer client.Close(t.Context())
	guest, err := client.Mutex("x").WithHoldKey("one").TryAcquire(t.Context())
	require.NoError(t, err)
	if !frees("ben", "one") || holds("ci", "one") {
		t.Error("the hold is not freed, or its guest is overtaken")
	}
	require.NoError(t, guest.Release(t.Context()))
}

// A waiter keeps its queue position ahead of later arrivals, and leaves the queue when it gives up.
func TestHoldWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		client, err := lockapi.New(p.backend.Another(), lockapi.Options{Label: "job", TTL: time.Hour})
		require.NoError(t, err)
		defer client.Close(t.Context())
		job, err := client.Mutex("x").Acquire(t.Context())
		require.NoError(t, err)
		p.want(p.hold("anna", "", 0, time.Second), "job")
		got := make(chan string)
		go func() { got <- p.hold("anna", "", 0, time.Hour) }()
		synctest.Wait()
		next := client.Mutex("x").AcquireAsync(t.Context())
		synctest.Wait()
		require.NoError(t, job.Release(t.Context()))
		p.want(<-got, "anna: ")
		p.want(p.free("anna", false), "true anna")
		<-next.Done()
		later, err := next.Result()
		require.NoError(t, err)
		p.want(p.free("anna", true), "false job") // not a manual hold
		assert.NoError(t, later.Release(t.Context()))
	})
}

// Freeing a lock does not affect a holder that acquired it in the meantime, by whatever means.
func TestLateFree(t *testing.T) {
	for _, force := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := newPeople(t, nil)
			p.want(p.hold("anna", "", api.Duration(time.Minute), 0), "anna")
			p.backend.interrupt(func() {
				time.Sleep(2 * time.Minute)
				p.want(p.hold("ben", "", 0, 0), "ben")
			})
			who := map[bool]string{false: "anna", true: "carl"}[force]
			p.want(p.free(who, force), "false ben")
			p.want(p.hold("carl", "", 0, 0), "ben")
		})
	}
}

// A delayed expiry change has no effect once its sender has given up and sent another.
func TestLateHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.backend.timeout = api.Duration(time.Minute)
		p.want(p.hold("anna", "", api.Duration(time.Hour), 0), "anna for 1h0m0s")
		p.backend.interrupt(func() {
			time.Sleep(2 * time.Minute)
			p.want(p.hold("anna", "", api.Duration(10*time.Minute), 0), "anna for 10m0s")
		})
		p.want(p.hold("anna", "", api.Duration(4*time.Hour), 0), "expired before it was executed")
		p.want(p.hold("ben", "", 0, 0), "anna for 10m0s")
	})
}

// If a lock is freed while its holder changes the reason, the holder reacquires it rather than
// holding it unknowingly.
func TestHoldOfAFreedLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.want(p.hold("anna", "", 0, 0), "anna")
		p.backend.interrupt(func() { p.want(p.free("ben", true), "true anna") })
		p.want(p.hold("anna", "again", 0, 0), "anna: again")
		p.backend.interrupt(func() {
			p.want(p.free("ben", true), "true anna")
			p.want(p.hold("ben", "mine", 0, 0), "ben")
		})
		p.want(p.hold("anna", "", 0, 0), "ben: mine")
	})
}

// The policy determines a person's identity, and who may free another person's lock. A
// self-declared name is not an identity.
func TestRightsToHold(t *testing.T) {
	identity := func(name, right string) string {
		return fmt.Sprintf("- {name: %s, auth-tokens: [%s], rules: [{prefix: x, rights: [%s]}]}\n",
			name, access.HashAuthToken(name), right)
	}
	p := newPeople(t, accesstest.Open(t, "identities:\n"+identity("anna", "acquire")+identity("ben", "acquire")+
		identity("root", "acquire, release")))
	p.want(p.hold("anna", "", 0, 0), "anna: ")
	p.want(p.free("ben", true), "needs the right to")
	by := admin.Free{Name: "x", By: admin.Person{Who: "anna"}}
	if freed, _, err := p.Free(t.Context(), p.as("ben"), by); freed || err != nil {
		t.Errorf("ben calls himself anna, and frees the lock: %t, %v", freed, err)
	}
	p.want(p.free("root", true), "true anna")
	_, lock, err := p.Hold(t.Context(), p.as("ben"), admin.HoldRequest{Name: "x", By: admin.Person{Who: "anna"}})
	p.want(p.say(&lock, err), "anna (ben)")
	p.want(p.free("anna", false), "false anna (ben)")
	p.want(p.free("ben", false), "false anna (ben)") // under ben's current name
	p.want(p.free("ben", true), "true anna (ben)")   // but ben owns it

	// A forced free of anna's lock does not free the lock that ben acquires in the meantime, even
	// under the name anna.
	p.want(p.hold("anna", "", 0, 0), "anna: ")
	p.backend.interrupt(func() {
		p.want(p.free("anna", false), "true anna: ")
		_, lock, err := p.Hold(t.Context(), p.as("ben"), admin.HoldRequest{Name: "x", By: admin.Person{Who: "anna"}})
		p.want(p.say(&lock, err), "anna (ben)")
	})
	p.want(p.free("root", true), "false anna (ben)")
}

// A permit keeps a manual hold out like any other holder.
func TestHoldOfASemaphore(t *testing.T) {
	p := newPeople(t, nil)
	client, err := lockapi.New(p.backend.Another(), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	_, err = client.Semaphore("x", 3).Acquire(t.Context(), 1)
	require.NoError(t, err)
	held, lock, err := p.Hold(t.Context(), p.as(""), admin.HoldRequest{Name: "x", By: admin.Person{User: "anna"}})
	require.NoError(t, err)
	require.False(t, held)
	require.Len(t, lock.Holders, 1)
}

// A person who may hold a lock does not learn the other names that its holder is waiting for.
func TestHoldShowsNoOtherNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authorizer := accesstest.Open(t, "identities:\n  - {name: ben, auth-tokens: ["+access.HashAuthToken("ben")+
			"], rules: [{prefix: x, rights: [acquire]}]}\n")
		p := newPeople(t, authorizer)
		job := func() *lockapi.Client {
			c, err := lockapi.New(p.backend.Another(), lockapi.Options{TTL: time.Hour})
			require.NoError(t, err)
			return c
		}
		first, second := job(), job()
		defer first.Close(t.Context())
		defer second.Close(t.Context())
		has, err := first.Mutex("x").Acquire(t.Context())
		if err == nil {
			_, err = second.Mutex("secret").Acquire(t.Context())
		}
		require.NoError(t, err)
		first.Mutex("secret").AcquireAsync(kit.GrantContext(has))
		synctest.Wait()
		_, lock, err := p.Hold(t.Context(), p.as("ben"),
			admin.HoldRequest{Name: "x", By: admin.Person{User: "ben"}, Life: api.KeepTTL})
		if err != nil || len(lock.WaitChain) == 0 || strings.Contains(fmt.Sprint(lock.WaitChain), "secret") {
			t.Errorf("got %+v, %v; want a wait chain without the secret name", lock.WaitChain, err)
		}
	})
}

// A rejected request takes no lock, and an existing hold stays.
func TestRejectedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.backend.reject = api.StatusInvalid
		p.want(p.hold("anna", "", 0, 0), "invalid")
		p.backend.reject = 0
		p.want(p.hold("ben", "first", 0, 0), "ben: first")
		p.backend.reject = api.StatusInvalid
		p.want(p.hold("ben", "second", 0, 0), "invalid")
		p.want(p.free("ben", false), "invalid")
		p.backend.reject = 0
		p.want(p.hold("anna", "", 0, 0), "ben: first")
	})
}

func TestHolderNameIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		longest := strings.Repeat("a", personSizeMax)
		p.want(p.hold(longest+"a", "", 0, 0), "needs a name")
		p.want(p.hold(longest, "", 0, 0), longest)
	})
}
