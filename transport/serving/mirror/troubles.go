package mirror

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
)

// troubles are the names whose last write failed although Redis responded. Unlike after the
// server's failure, nothing backs off: other names continue, and these are retried at each check.
//
// The table is bounded. A name that does not fit is still retried by the sweeps while it is in use,
// and its hash expires afterwards.
type troubles struct {
	mu     sync.Mutex // guards the fields below
	names  map[string]trouble
	logged time.Time
}

type trouble struct {
	err   error
	until time.Time // by when the name's hash has expired, unless the name is used again
}

// add records a failure, and logs it if it is new. It logs at most once per checkPeriod.
func (ts *troubles) add(log *slog.Logger, name string, inUse bool, err error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t, known := ts.names[name]
	if !known && len(ts.names) >= troublesMax {
		return
	}
	now := time.Now()
	if !known || inUse {
		t.until = now.Add(publishedLife)
	}
	if ts.names == nil {
		ts.names = make(map[string]trouble)
	}
	ts.names[name] = trouble{err: err, until: t.until}
	if !known && now.Sub(ts.logged) >= checkPeriod {
		ts.logged = now
		log.Error("cannot mirror a name to Redis", "name", name, "error", err, "names", len(ts.names))
	}
}

// remove records that a name's write has succeeded.
func (ts *troubles) remove(name string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	delete(ts.names, name)
}

// clear forgets all names, when the node stops leading.
func (ts *troubles) clear() {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.names = nil
}

// due returns the names to retry, and forgets those whose hashes have expired.
func (ts *troubles) due() (names []string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for name, t := range ts.names {
		if time.Now().Before(t.until) {
			names = append(names, name)
		} else {
			delete(ts.names, name)
		}
	}
	return names
}

// report returns the first reportedMax names.
func (ts *troubles) report() (all []admin.MirrorTrouble) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	names := slices.Sorted(maps.Keys(ts.names))
	for _, name := range names[:min(len(names), reportedMax)] {
		all = append(all, admin.MirrorTrouble{Name: name, Problem: ts.names[name].err.Error()})
	}
	return all
}
