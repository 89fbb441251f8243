package election

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
)

// pollInterval is how often Observe reads the lock without an event. Storing a value causes none.
const pollInterval = time.Second

// A Leader describes the current leader, if there is one.
type Leader struct {
	// Candidate is the leader's name. It is "" if there is no leader, or if a program holds the
	// mutex without an owner or a note.
	Candidate string
	// Token is the leadership's token, or 0 if there is no leader. It changes when the same
	// candidate is reelected.
	Token lockapi.Token
	// Value is what the leader has stored with Leadership.Store, or "".
	Value string
	// Since is when this state began, by the local clock. A leadership may have begun slightly
	// earlier. If there is no leader, or with Redis or etcd, which do not record that time, it is
	// when the state was first observed.
	Since time.Time
}

// Observe yields the current leader and then each change of the leader or its value, until ctx is
// done or the loop exits. It notices a change of leader immediately if the backend and the client's
// rights allow lockapi.Client.Watch, with name as the prefix. Otherwise, and for a new value, that
// takes up to a second.
//
//	for leader, err := range election.Observe(ctx, client, "scheduler") {
//		if err != nil {
//			return err
//		}
//		log.Print("leader: ", leader.Candidate)
//	}
//
// If the leader changes several times between two reads, only the latest is yielded. The reelection
// of the same candidate is detected by its new token. A leadership is missed entirely if there was
// no leader before and after it.
//
// Nothing is yielded while the service is unreachable. The final pair has no leader and the error
// that ended the observation: ctx's error, lockapi.ErrInvalid, or another error from
// lockapi.Client.Inspect.
func Observe(ctx context.Context, client *lockapi.Client, name string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		if err := observe(ctx, client, name, yield); err != nil {
			yield(Leader{}, fmt.Errorf("election %s: observe: %w", usertext.Quote(name), err))
		}
	}
}

// observe returns the error that ended the observation, or nil if the loop exited.
func observe(ctx context.Context, client *lockapi.Client, name string, yield func(Leader, error) bool) error {
	if !api.ValidName(name) { // an empty name would list all locks
		return fmt.Errorf("%w (%s)", lockapi.ErrInvalid, api.LimitName)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changed := make(chan struct{}, 1)
	go watch(ctx, client, name, changed)
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	var last Leader
	for first := true; ; first = false {
		now, err := currentLeader(ctx, client, name)
		if err != nil {
			return cmp.Or(ctx.Err(), err) // a canceled read is no outage
		}
		if first || now.Token != last.Token || now.Candidate != last.Candidate || now.Value != last.Value {
			if !yield(now, nil) {
				return nil
			}
			last = now
		}
		select {
		case <-changed:
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// watch signals whenever the leader might have changed. It reports no errors, because the poll
// finds what it misses.
func watch(ctx context.Context, client *lockapi.Client, name string, changed chan<- struct{}) {
	changesLeader := func(e lockapi.Event) bool {
		return e.Name == name && (e.Kind == lockapi.EventGranted || e.Kind == lockapi.EventEnded)
	}
	for {
		first := true // a change can come between the last read and the start of the watch
		for events, err := range client.Watch(ctx, name, 0) {
			if errors.Is(err, lockapi.ErrUnsupported) || errors.Is(err, lockapi.ErrForbidden) {
				return
			}
			if err == nil && (first || slices.ContainsFunc(events.All, changesLeader)) {
				wait.Wake(changed)
			}
			first = false
		}
		if !wait.For(ctx, nil, pollInterval) {
			return
		}
	}
}

// currentLeader reads the current leader from the service.
func currentLeader(ctx context.Context, client *lockapi.Client, name string) (Leader, error) {
	lock, err := client.Inspect(ctx, name)
	if err != nil {
		return Leader{}, err
	}
	leader := Leader{Since: time.Now()}
	for _, h := range lock.Holders {
		if h.Mode == lockapi.ModeExclusive { // a reader of an RWMutex is not a leader
			leader.Candidate, leader.Token = cmp.Or(h.Owner, h.Who), h.Token
			leader.Since = leader.Since.Add(-h.Held)
		}
	}
	if lock.Stored.Token == leader.Token { // otherwise an earlier leader stored it
		leader.Value = lock.Stored.Value
	}
	return leader, nil
}
