package election

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

const (
	// pollInterval is how often Observe reads the lock, unless a watch reports every change.
	pollInterval = time.Second
	// checkInterval is how often it does so otherwise, since the watch's node might be cut off.
	checkInterval = 10 * time.Second
	// checkEarliest is from when a heartbeat brings that read forward. A node sends heartbeats in
	// groups, and reads that arrive together share the round that confirms its leader.
	checkEarliest = 7 * time.Second
)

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
// done or the loop exits. It notices either immediately if the backend and the client's rights
// allow lockapi.Client.Watch, with name as the prefix. Otherwise that takes up to a second. If the
// client's node is cut off from the others, it can take ten.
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
	n := &notifier{changed: make(chan struct{}, 1), heartbeat: make(chan struct{}, 1)}
	go n.watch(ctx, client, name)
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
		if err := n.wait(ctx); err != nil {
			return err
		}
	}
}

// A notifier tells an observer when to read the lock again.
type notifier struct {
	changed   chan struct{} // the leader or its value might have changed
	heartbeat chan struct{} // the watch has yielded something else
	watching  atomic.Bool   // a watch is running
}

// wait returns when the next read is due. The error is ctx's.
func (n *notifier) wait(ctx context.Context) error {
	interval, began := pollInterval, time.Now()
	//fault:observe-trusts-interrupted-watch true
	if n.watching.Load() {
		interval = checkInterval
	}
	poll := time.NewTimer(interval)
	defer poll.Stop()
	for {
		select {
		case <-n.changed:
		case <-poll.C:
		case <-n.heartbeat:
			if time.Since(began) < checkEarliest {
				continue
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		return nil
	}
}

// watch follows the lock's events. It reports no errors, because the poll finds what it misses.
func (n *notifier) watch(ctx context.Context, client *lockapi.Client, name string) {
	matters := func(e lockapi.Event) bool {
		stored := e.Kind == lockapi.EventKind(api.ChangeStored.String())
		return e.Name == name && (e.Kind == lockapi.EventGranted || e.Kind == lockapi.EventEnded || stored)
	}
	ctx = session.WithStores(ctx, func(running bool) {
		if n.watching.Swap(running) != running { // a store might have come since the last read
			wait.Wake(n.changed)
		}
	})
	for {
		first := true // a change can come between the last read and the start of the watch
		for events, err := range client.Watch(ctx, name, 0) {
			switch {
			case errors.Is(err, lockapi.ErrUnsupported) || errors.Is(err, lockapi.ErrForbidden):
				return
			case err != nil:
			case first || slices.ContainsFunc(events.All, matters):
				wait.Wake(n.changed)
			default:
				wait.Wake(n.heartbeat)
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
	lock, err := client.Inspect(session.Briefly(ctx), name)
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
