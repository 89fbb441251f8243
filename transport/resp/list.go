package resp

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// list returns the names of the keys with a prefix, and makes them a condition of the commit.
func (a *attempt) list(prefix string) ([]string, error) {
	if err := a.beginListing(prefix); err != nil {
		return nil, err
	}
	v, err := a.readPage(backend.Query{Prefix: prefix, Limit: listedMax})
	if err != nil {
		return nil, err
	}
	if v.More {
		return nil, data.Error(fmt.Sprintf("LOCKD more than %d keys begin with '%.64s': use SCAN", listedMax, prefix))
	}
	var names, held []string
	for i := range v.Locks {
		l := &v.Locks[i]
		if isListed(l, prefix) {
			names = append(names, l.Name)
		}
		if l.Holds > 0 {
			held = append(held, l.Name)
		}
	}
	a.listings = append(a.listings, api.ListingOf(prefix, held))
	return names, nil
}

// beginListing counts a listing, and returns an error reply if the client must not list a prefix.
func (a *attempt) beginListing(prefix string) error {
	a.lists++
	if a.lists > listsMax {
		return data.Error(fmt.Sprintf("LOCKD one command can call KEYS or SCAN at most %d times", listsMax))
	}
	if prefix != "" && !api.ValidName(prefix) {
		return errNoName
	}
	if err := a.who.CheckPrefix(actionRead, prefix); err != nil {
		return data.Error("NOPERM " + err.Error())
	}
	return nil
}

// readPage reads a page of locks. It always reads the latest state, because a client that resets
// all locks would never come back for one that it missed.
func (a *attempt) readPage(q backend.Query) (backend.View, error) {
	if a.round.changes {
		return backend.View{}, errUnsettled
	}
	v, err := a.inspect(q)
	if err == nil {
		a.round.readAt(v.Index)
		a.uses(v.Index)
	}
	return v, err
}

// isListed reports whether a listing of prefix shows a lock as a key.
func isListed(l *api.LockView, prefix string) bool {
	return data.IsListed(l.Name, prefix) && l.AvailabilityFor(anyKey()).Taken()
}
