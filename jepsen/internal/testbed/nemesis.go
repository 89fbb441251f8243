//go:build linux

package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// An Event is an injected fault.
type Event struct {
	Fault      string
	Target     string
	Begin, End time.Time
	Serves     time.Time // when the cluster must serve despite the fault; zero if only after End
	// NoElection means that the fault isolated the leader of a healthy cluster for a long time, and
	// that no other node took over.
	NoElection bool
	// NoGrant means that the fault stalled the leader of a healthy cluster for a long time, and
	// that the acquire which it had blocked was not granted meanwhile.
	NoGrant bool
}

// A Nemesis injects faults into a cluster.
type Nemesis struct {
	Rig      *Rig
	Faults   []Fault
	Seed     uint64
	Skip     int           // faults to skip at first, so that runs with one seed cover all faults
	First    []string      // faults that begin the run, in this order, if they are among Faults
	FaultMin time.Duration // minimum duration of a fault; 0 means a quarter of FaultMax
	FaultMax time.Duration // maximum duration of a fault
	PauseMax time.Duration // maximum time between faults
	Single   bool          // never inject several faults together
	Log      func(string)  // called for each fault; may be nil

	rng    *rand.Rand
	start  time.Time
	queue  []Fault
	events []Event
}

// Run injects and undoes faults, each equally often, until ctx ends. It injects one at a time in
// the first third of the run, two in the second, and one to three in the last. The seed determines
// the order. An error means that injecting or undoing failed: Run does not check the cluster.
func (n *Nemesis) Run(ctx context.Context, lasts time.Duration) ([]Event, error) {
	n.rng, n.start = rand.New(rand.NewPCG(n.Seed, 2)), time.Now()
	n.queue = n.shuffled()
	n.queue = append(n.queue[n.Skip%len(n.queue):], n.queue[:n.Skip%len(n.queue)]...)
	slices.SortStableFunc(n.queue, func(a, b Fault) int { return n.rank(a) - n.rank(b) })
	for {
		wait.For(ctx, nil, n.PauseMax/2+time.Duration(n.rng.Int64N(int64(n.PauseMax/2)+1)))
		if ctx.Err() != nil {
			return n.events, nil
		}
		together := 1 + n.rng.IntN(3)
		switch gone := time.Since(n.start); {
		case n.Single || gone < lasts/3:
			together = 1
		case gone < lasts*2/3:
			together = 2
		}
		if err := n.inject(ctx, n.next(together)); err != nil {
			return n.events, err
		}
	}
}

// rank returns a fault's position in First. All other faults share the position after that.
func (n *Nemesis) rank(f Fault) int {
	if i := slices.Index(n.First, f.Name); i >= 0 {
		return i
	}
	return len(n.First)
}

// shuffled returns all faults in an order determined by the seed.
func (n *Nemesis) shuffled() []Fault {
	all := slices.Clone(n.Faults)
	n.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// next takes the next compatible faults from the queue, in the order in which they must begin.
// Skipped faults stay at the front.
func (n *Nemesis) next(together int) (chosen []Fault) {
	var later []Fault
	for len(chosen) < together {
		if len(n.queue) == 0 {
			n.queue = n.shuffled()
			if len(later) >= len(n.queue) {
				n.queue, later = nil, nil
				break // no other fault can be added
			}
		}
		f := n.queue[0]
		n.queue = n.queue[1:]
		if slices.ContainsFunc(chosen, func(d Fault) bool { return d.Name == f.Name || d.takesDisk() && f.takesDisk() }) {
			later = append(later, f)
			continue
		}
		chosen = append(chosen, f)
	}
	n.queue = append(later, n.queue...)
	slices.SortStableFunc(chosen, func(a, b Fault) int { return int(a.target) - int(b.target) })
	return chosen
}

// inject begins the faults in order, waits, and undoes them in reverse, even after an error. It
// skips a fault that cannot act, which is then no event.
func (n *Nemesis) inject(ctx context.Context, faults []Fault) (err error) {
	var undo []func() error
	first := len(n.events)
	defer func() {
		for i := len(undo) - 1; i >= 0; i-- {
			if failed := undo[i](); failed != nil {
				err = errors.Join(err, fmt.Errorf("undo %s: %w", n.events[first+i].Fault, failed))
			}
			n.events[first+i].End = time.Now()
		}
	}()
	// An election shows that partitions take effect. A second fault could cause or prevent one.
	stalls := faults[0].stallsLeader()
	mustElect := len(faults) == 1 && (stalls || faults[0].isolatesLeader()) && n.Rig.canSpareLeader(ctx)
	for i, f := range faults {
		if i > 0 { // stagger them
			wait.For(ctx, nil, time.Duration(n.rng.Int64N(int64(n.FaultMax/4)+1)))
		}
		e := Event{Fault: f.Name, Begin: time.Now()}
		u, hit, err := f.begin(context.WithoutCancel(ctx), n.Rig, n.rng)
		if errors.Is(err, errCannotAct) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
		e.Target = hit
		if f.serves {
			e.Serves = time.Now()
		}
		undo, n.events = append(undo, u), append(n.events, e)
		if n.Log != nil {
			also := strings.Repeat("  + ", min(len(undo)-1, 1))
			n.Log(fmt.Sprintf("%6.1fs %s%s: %s", e.Begin.Sub(n.start).Seconds(), also, f.Name, hit))
		}
	}
	if len(undo) == 0 {
		return nil
	}
	shortest := cmp.Or(n.FaultMin, n.FaultMax/4)
	lasts := shortest + time.Duration(n.rng.Int64N(int64(n.FaultMax-shortest)+1))
	if len(faults) == 1 && faults[0].serves {
		lasts = servesFor
	}
	wait.For(ctx, nil, lasts)
	if mustElect {
		e := &n.events[first]
		e.NoGrant = stalls && !n.Rig.awaitLargeGrant()
		e.NoElection = !e.NoGrant && !n.Rig.awaitSuccessor(ctx, e.Target)
	}
	return nil
}
