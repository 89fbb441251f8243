package kubelockd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/lockd-io/lockd/lockapi"
)

// A Lock is one candidate's handle on an election. Like client-go's own locks, it serves one
// elector: Get, Create and Update must not be called concurrently.
type Lock struct {
	client   *lockapi.Client
	name     string
	identity string
	token    atomic.Uint64

	grant    *lockapi.Grant // set only once the previous leader's term has ended
	seen     observation
	pace     pace
	renewals uint64
	renewed  bool      // the latest renewal that was not canceled has succeeded
	termEnd  time.Time // until then, no other candidate can change the record
}

var _ resourcelock.Interface = (*Lock)(nil)

// New returns a new candidate for the named election. It sends nothing.
func New(client *lockapi.Client, name string) *Lock {
	host, _ := os.Hostname() // only for listings
	return &Lock{client: client, name: name, identity: fmt.Sprintf("%.64s_%s", host, rand.Text())}
}

// Identity returns the candidate's unique name, which listings show as the mutex's owner.
func (l *Lock) Identity() string { return l.identity }

// Describe returns the election's name.
func (l *Lock) Describe() string { return l.name }

// RecordEvent does nothing, because the election has no Kubernetes object.
func (l *Lock) RecordEvent(string) {}

// Token returns the fencing token with which the candidate last led, or 0 if it never did. Every
// later leader has a higher one. It is safe for concurrent use.
func (l *Lock) Token() lockapi.Token { return lockapi.Token(l.token.Load()) }

// Get returns the election's record, which is empty before the first leader. It fails if the
// stored value is not a record, or with the errors of lockapi.Client.Load.
func (l *Lock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	l.pace.observe(ctx)
	// A leader must not wait for the service here. With ReleaseOnCancel, client-go calls Get after
	// it has failed to renew, and stops the leader's work only afterwards.
	if !time.Now().Before(l.termEnd) {
		if err := l.load(ctx); err != nil {
			l.pace.forget()
			return nil, nil, err
		}
	}
	return new(l.seen.LeaderElectionRecord), []byte(l.seen.raw), nil
}

// Create is the same as Update.
func (l *Lock) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.Update(ctx, r)
}

// Update starts or renews the candidate's term, or ends it if r names no holder. The error is
// lockapi.ErrNotAcquired if another candidate might still lead. After other errors the record might
// have been stored; the other candidates then wait for at most one term.
func (l *Lock) Update(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	if r.HolderIdentity == "" {
		l.pace.forget()
		return l.stepDown(ctx, r)
	}
	l.pace.observe(ctx)
	err := l.renew(ctx, r)
	if err != nil {
		l.pace.forget()
	}
	// A shutdown cancels ctx, and must still be able to step down. RenewDeadline makes it expire.
	if err == nil || !errors.Is(ctx.Err(), context.Canceled) {
		l.renewed = err == nil
	}
	return err
}

func (l *Lock) renew(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	term, grace := l.pace.term(r), l.pace.grace(r)
	if err := l.hold(ctx, term); err != nil {
		return err
	}
	r.LeaseDurationSeconds = int(term / time.Second)
	started := time.Now()
	if err := l.store(ctx, r); err != nil {
		return err
	}
	l.pace.store = time.Since(started)
	if l.pace.store+grace > usable(term) {
		return fmt.Errorf("kubelockd: renewing %q took %v, so the next attempt asks for a term of over %v",
			l.name, l.pace.store, term)
	}
	l.pace.renewed = time.Now()
	l.termEnd = started.Add(usable(term))
	l.token.Store(uint64(l.grant.Token))
	return nil
}

// hold holds the mutex for one term from now. Without that limit, a process that outlives its
// elector would keep the mutex forever.
func (l *Lock) hold(ctx context.Context, term time.Duration) error {
	if l.grant != nil && l.grant.Valid() {
		return l.grant.Extend(ctx, term)
	}
	if l.grant != nil {
		_ = l.grant.Release(ctx) // the client retains a lost grant until then
	}
	grant, err := l.client.Mutex(l.name).WithReentrantOwner(l.identity).WithMaxHold(term).TryAcquire(ctx)
	if err != nil {
		return err
	}
	err = l.load(ctx) // the record might have changed since Get
	if err == nil && l.seen.HolderIdentity != l.identity && l.seen.inTerm() {
		err = fmt.Errorf("kubelockd: %s might still lead %q: %w", l.seen.HolderIdentity, l.name, lockapi.ErrNotAcquired)
	}
	if err != nil {
		_ = grant.Release(ctx) // continues in the background
		return err
	}
	l.grant = grant
	return nil
}

func (l *Lock) stepDown(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	// client-go also steps down after a failed renewal, while the leader's work is still running.
	if !l.renewed {
		return fmt.Errorf("kubelockd: %q was not renewed, so the next leader waits until the term ends", l.name)
	}
	l.renewed = false
	l.termEnd = time.Time{}
	err := l.store(ctx, r)
	return errors.Join(err, l.grant.Release(ctx))
}

func (l *Lock) load(ctx context.Context) error {
	stored, err := l.client.Load(ctx, l.name)
	if err != nil || stored.Value == l.seen.raw {
		return err
	}
	seen := observation{raw: stored.Value, since: time.Now()}
	if seen.raw != "" {
		if err := json.Unmarshal([]byte(seen.raw), &seen.record); err != nil {
			return fmt.Errorf("kubelockd: the value of %q is not an election record; use another name: %w", l.name, err)
		}
	}
	l.seen = seen
	return nil
}

func (l *Lock) store(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	l.renewals++
	next := record{r, l.renewals}
	raw, err := json.Marshal(next)
	if err != nil {
		return err
	}
	if err := l.grant.StoreEphemeral(ctx, string(raw)); err != nil {
		return err
	}
	l.seen = observation{next, string(raw), time.Now()}
	return nil
}
