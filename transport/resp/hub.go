package resp

import (
	"context"
	"crypto/rand"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// A hub turns lock changes into notifications. Connections register in four independent tables, in
// which the hub looks up each change. It guarantees the following:
//
//   - No change after a registration goes unnoticed. A registration retains the follower before it
//     returns, and only then does the client read the key. For a gap in the changes, see missed.
//   - Changes are announced in log order, because one goroutine delivers them at a time.
//   - No push follows the reply to UNSUBSCRIBE or CLIENT TRACKING OFF. A table checks the
//     registration and pushes in one critical section.
//   - No command waits for another's fan-out. Commands take only the tables' mutexes, which are
//     held for one entry at a time (see tableMutex), and a push never blocks. Commands on lists
//     also share popTable.mu with the hub.
//
// The lock order is announcing, then one table's mutex, then follower.mu or conn.mu. The hub holds
// no table's mutex when it takes popTable.mu.
type hub struct {
	server     *server
	panics     *contain.Panics
	ownChannel string // see unblockedChannel
	follower   *follower
	announcing sync.Mutex // held by deliver and missed

	subscriptions *subscriptionTable
	tracking      *trackingTable
	waiters       *waiterTable
	blockedNames  *blockedTable
}

func newHub(s *server, follow func() (changeStream, error), panics *contain.Panics) *hub {
	h := &hub{server: s, panics: panics, ownChannel: unblockedChannel + rand.Text()}
	h.follower = &follower{follow: follow, onChanges: h.deliver, onGap: h.missed, panics: panics}
	h.subscriptions = newSubscriptionTable(h.follower)
	h.tracking = newTrackingTable(h.follower)
	h.waiters = newWaiterTable(h.follower)
	h.blockedNames = newBlockedTable(h.follower)
	return h
}

// deliver announces a batch of changes. It stops early if ctx is done, because a newer stream might
// have delivered later changes already.
func (h *hub) deliver(ctx context.Context, changes []api.Change) {
	defer h.panics.Contain(protocolName, h.missed)
	h.announcing.Lock()
	defer h.announcing.Unlock()
	var flipped []string
	var flippedAt api.Index
	for i := 0; i < len(changes) && ctx.Err() == nil; i++ {
		change := &changes[i]
		if name, found := h.flippedBy(change); found {
			flipped, flippedAt = append(flipped, name), change.Index
		}
		switch change.Kind {
		case api.ChangeGranted, api.ChangeEnded, api.ChangeExtended:
			h.announceHold(change)
		case api.ChangeMessage:
			if !data.IsNodeChannel(change.Name) {
				h.subscriptions.publish(publication{channel: change.Name, text: change.Message})
			} else if strings.HasPrefix(change.Name, leaveChannel) { // it might be the next pop's turn
				h.waiters.wake(change.Message)
			}
		case api.ChangeQueued, api.ChangeLeft, api.ChangeLine, api.ChangeStored:
			// Redis clients notice a queue only if it blocks the name, and never a lock's value.
		}
	}
	slices.Sort(flipped)
	h.review(slices.Compact(flipped), flippedAt)
}

// announceHold announces that a hold has begun, ended or been extended.
func (h *hub) announceHold(change *api.Change) {
	h.notifyReaders(change.Name, change.Index)
	if h.subscriptions.wantsKeyEvents() {
		h.subscriptions.publishKeyEvents(change.Name, keyEvents(change)...)
	}
	if change.Kind == api.ChangeEnded && !clientPublishes(change) {
		value := change.Owner
		if !change.ByValue {
			value, _ = admin.OwnerOf(&api.HolderView{Session: change.Session, Label: change.Label, Owner: value})
		}
		h.subscriptions.publishRelease(change.Name, value)
	}
}

// clientPublishes reports whether a Redis client has ended a hold, and so announces that itself. A
// change does not tell a manual hold or a Terraform lock from a Redis key that holds JSON. A
// message too many only causes a retry, whereas Redisson waits forever for a missing one.
func clientPublishes(end *api.Change) bool {
	return end.ByValue && end.Reason == api.StatusOK && (end.Rewritten || !strings.HasPrefix(end.Owner, "{"))
}

// notifyReaders notifies the connections that block on a lock or track it.
func (h *hub) notifyReaders(name string, changed api.Index) {
	h.waiters.wake(name)
	h.tracking.invalidate(name, changed)
}

// missed handles a gap in the changes, during which any lock might have been released.
func (h *hub) missed() {
	defer h.panics.Contain(protocolName, nil)
	h.announcing.Lock()
	defer h.announcing.Unlock()
	for name := range h.tracking.names() {
		h.tracking.invalidate(name, lastIndex)
	}
	for name := range h.waiters.names() {
		h.waiters.wake(name)
	}
	h.review(slices.Collect(h.blockedNames.names()), lastIndex)
	h.subscriptions.publishAllDeleted()
	h.subscriptions.publishAllReleased()
	h.subscriptions.closeAll()
}

// changeStream is a stream of lock changes in log order. Next appends the next changes to dst,
// blocking until there are some. An error other than ctx's means that changes were missed or the
// node has stopped.
type changeStream interface {
	Next(ctx context.Context, dst []api.Change) ([]api.Change, error)
	Close()
}

// changeBatchSize is the number of changes read per call to Next.
const changeBatchSize = 256

// A follower reads the node's changes while it is retained, so that notifications cost nothing
// unless a client wants them.
type follower struct {
	follow    func() (changeStream, error) // nil if the backend has no change stream
	onChanges func(context.Context, []api.Change)
	onGap     func()
	panics    *contain.Panics
	running   sync.WaitGroup

	mu         sync.Mutex // guards the fields below
	references int
	stop       context.CancelFunc // ends the current stream; nil if there is none
	closed     bool
}

// retain adds a reference, which the caller must release. It reports whether there is a stream,
// which then has every change after the call.
func (f *follower) retain() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.references++
	if f.stop == nil && !f.closed && f.follow != nil {
		changes, err := f.follow()
		if err != nil {
			return false // the node is stopping
		}
		ctx, stop := context.WithCancel(context.Background())
		f.stop = stop
		f.running.Go(func() { f.read(ctx, changes) })
	}
	return f.stop != nil
}

// release undoes retain. It does not wait for the callbacks, so they may call it.
func (f *follower) release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.references--
	if f.references == 0 && f.stop != nil {
		f.stop()
		f.stop = nil
	}
}

// read passes changes on until ctx is done.
func (f *follower) read(ctx context.Context, changes changeStream) {
	buffer := make([]api.Change, 0, changeBatchSize)
	for {
		batch, err := changes.Next(ctx, buffer)
		if err == nil && ctx.Err() == nil {
			f.onChanges(ctx, batch)
			continue
		}
		changes.Close()
		if ctx.Err() != nil {
			return
		}
		if changes, err = f.follow(); err != nil {
			return // the node is stopping
		}
		f.onGap() // only now, so that the new stream covers whatever follows the clients' retries
	}
}

// spawn runs task in a goroutine that close waits for. After close, it does nothing.
func (f *follower) spawn(task func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed {
		f.running.Go(func() {
			defer f.panics.Contain(protocolName, nil)
			task()
		})
	}
}

// close stops reading permanently, and waits for all goroutines.
func (f *follower) close() {
	f.mu.Lock()
	f.closed = true
	if f.stop != nil {
		f.stop()
	}
	f.mu.Unlock()
	f.running.Wait()
}

// A tableMutex guards one of the hub's tables. Clients control a table's size, so a critical
// section handles only one entry, and loops run without the mutex, using walk.
type tableMutex struct {
	sync.Mutex
	steps int // keys that walk has yielded: a measure of work that needs no clock
}

// walk iterates over the keys of a map that mu guards. The caller must not hold mu, which walk
// takes only to find the next key. As with sync.Map.Range, a key that is present throughout is
// yielded exactly once, but any key might have been deleted by the time the loop's body runs.
func walk[K comparable, V any](mu *tableMutex, m map[K]V) iter.Seq[K] {
	return func(yield func(K) bool) {
		if m == nil { // the common case: a change that concerns no client
			return
		}
		mu.Lock()
		for key := range m {
			mu.steps++
			mu.Unlock()
			if !yield(key) {
				return
			}
			mu.Lock()
		}
		mu.Unlock()
	}
}

// lookUp reads a key of a map that mu guards. The caller must not hold mu.
func lookUp[V any](mu *tableMutex, m map[string]V, key string) V {
	mu.Lock()
	defer mu.Unlock()
	return m[key]
}
