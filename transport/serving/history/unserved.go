package history

import (
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

const (
	// UnservedWaits is how many of a name's waits must end unserved within UnservedWindow. Fewer
	// can be one impatient user.
	UnservedWaits = 3
	// UnservedWindow is how long such a wait counts.
	UnservedWindow = 2 * time.Minute

	// unservedNamesMax is the size of a generation of names. Both take 3 MB with typical names. A
	// name is forgotten early only if waits for this many others end before its next one does.
	unservedNamesMax = 8192
	// etcdTryMax is how long an etcd client's try can be in the queue: it puts its key, sees that
	// another is ahead, and deletes it. No other protocol queues a try.
	etcdTryMax = time.Second
)

// An Unserved is a name whose waiters keep giving up.
type Unserved struct {
	Name string
	Last [UnservedWaits]Departure // oldest first
}

// A Departure is the end of an unserved wait.
type Departure struct {
	At       api.Instant // 0 if there was none
	Converts api.GrantID // see fsm.UnservedWait
}

// Unserved returns the names for which UnservedWaits have ended unserved in the UnservedWindow
// before now, in no order. Tries and campaigns do not count.
func (r *Recorder) Unserved(now api.Instant) (all []Unserved) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, names := range [...]departures{r.unserved.current, r.unserved.previous} {
		for name, last := range names {
			if first := last[0].At; first != 0 && now.Sub(first) <= api.Duration(UnservedWindow) {
				all = append(all, Unserved{name, last})
			}
		}
	}
	return all
}

type departures map[string][UnservedWaits]Departure

// unserved keeps each name in one of two generations, so that forgetting needs no search.
type unserved struct {
	current, previous departures
	began             api.Instant // the current generation
}

func (u *unserved) add(w *fsm.UnservedWait, now api.Instant) {
	if isCampaign(w) || w.ByKey && w.Waited < api.Duration(etcdTryMax) {
		return
	}
	last, found := u.current[w.Name]
	if !found {
		last = u.previous[w.Name]
		delete(u.previous, w.Name)
		if u.current == nil || len(u.current) == unservedNamesMax || now.Sub(u.began) > api.Duration(UnservedWindow) {
			u.current, u.previous, u.began = make(departures), u.current, now
		}
	}
	copy(last[:], last[1:])
	last[UnservedWaits-1] = Departure{now, w.Converts}
	u.current[w.Name] = last
}

// isCampaign recognizes a candidate, which no command marks. Clients name the owner of a mutex for
// an election or for re-entry, and only in the second case might that owner keep other locks.
func isCampaign(w *fsm.UnservedWait) bool {
	return w.Plain && !w.ByKey && w.Owner != "" && !strings.HasPrefix(w.Owner, admin.OwnerPrefix)
}
