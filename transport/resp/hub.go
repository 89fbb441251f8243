package resp

import (
	"context"
	"crypto/rand"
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
