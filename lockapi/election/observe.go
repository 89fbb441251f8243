package election

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
)

// DefaultInterval is how often Observe asks the service by default. Each question is a read
// that the leader of the cluster answers.
const DefaultInterval = time.Second

// A Leader is who leads, or nobody.
type Leader struct {
	// Candidate is the leader's name; "" if nobody leads. It is also "" if a program holds
	// the mutex without an owner.
	Candidate string
	// Token is that of the leadership; 0 if nobody leads. It is another one if the same
	// candidate leads again.
	Token lockapi.Token
	// Value is what the leader has stored (Leadership.Store), such as its address; "" if it has not yet.
	Value string
	// Since is a time since when this is so, by the clock of this process. A leadership
	// may have begun a little earlier. That nobody leads is only known since it was seen.
	Since time.Time
}

// Observe yields who leads, and then each change of that or of its value, until ctx ends or the loop does. It asks the
// service at the given interval; 0 is DefaultInterval.
//
//	for leader, err := range election.Observe(ctx, client, "scheduler", 5*time.Second) {
//		if err != nil {
//			return err
//		}
//		log.Print("leader: ", leader.Candidate)
//	}
//
// If the leader has changed more than once since the last question, only the latest is
// yielded. A leadership that has ended between two questions is not missed if the same
// candidate leads again, since the token is another one. It is missed if nobody led before and
// after it.
//
// While the service does not answer, nothing is yielded. The last pair has the error that ended
// the observation, and no leader: that of ctx, lockapi.ErrInvalid, or another one of
// lockapi.Client.Inspect.
func Observe(ctx context.Context, client *lockapi.Client, name string, interval time.Duration) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		if err := observe(ctx, client, name, interval, yield); err != nil {
			yield(Leader{}, fmt.Errorf("election %q: observe: %w", name, err))
		}
	}
}

// observe returns nil if the loop has ended, or the error that ended the observation.
func observe(ctx context.Context, client *lockapi.Client, name string, interval time.Duration, yield func(Leader, error) bool) error {
	switch {
	case !fsm.ValidName(name): // an empty name would ask for all locks
		return fmt.Errorf("%w (%s)", lockapi.ErrInvalid, fsm.LimitName)
	case interval < 0:
		return fmt.Errorf("%w: the interval is %v; it must be positive, or 0 for %v", lockapi.ErrInvalid, interval, DefaultInterval)
	case interval == 0:
		interval = DefaultInterval
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	var last Leader
	for first := true; ; first = false {
		now, err := ask(ctx, client, name)
		if err != nil {
			return err
		}
		if first || now.Token != last.Token || now.Value != last.Value {
			if !yield(now, nil) {
				return nil
			}
			last = now
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ask asks the service who leads now.
func ask(ctx context.Context, client *lockapi.Client, name string) (Leader, error) {
	lock, err := client.Inspect(ctx, name)
	if err != nil {
		return Leader{}, err
	}
	leader := Leader{Since: time.Now()}
	for _, h := range lock.Holders {
		if h.Mode == lockapi.ModeExclusive { // a reader of an RWMutex is not a leader
			leader.Candidate, leader.Token = h.Owner, h.Token
			leader.Since = leader.Since.Add(-h.Held)
		}
	}
	if lock.Stored.Token == leader.Token { // otherwise an earlier leader stored it
		leader.Value = lock.Stored.Value
	}
	return leader, nil
}
