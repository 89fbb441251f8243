package resp

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// list returns the names of the keys with a prefix. It always reads the latest state, because a
// client that resets all locks would never come back for one that it missed. A key created between
// the listing and the commit is ordered after the transaction.
func (a *attempt) list(prefix string) ([]string, error) {
	a.lists++
	if a.lists > listsMax {
		return nil, data.Error(fmt.Sprintf("LOCKD one command can call KEYS at most %d times", listsMax))
	}
	if prefix != "" && !api.ValidName(prefix) {
		return nil, errNoName
	}
	if err := a.who.CheckPrefix(actionRead, prefix); err != nil {
		return nil, data.Error("NOPERM " + err.Error())
	}
	if a.round.changes {
		return nil, errUnsettled
	}
	v, err := a.inspect(backend.Query{Prefix: prefix, Limit: listedMax})
	if err != nil {
		return nil, err
	}
	a.round.readAt(v.Index)
	if v.More {
		return nil, data.Error(fmt.Sprintf("LOCKD more than %d keys begin with '%.64s': lockd ls lists them",
			listedMax, prefix))
	}
	var names []string
	for i := range v.Locks {
		l := &v.Locks[i]
		// in another database
		other := strings.HasPrefix(l.Name, data.DatabasePrefix) && !strings.HasPrefix(prefix, data.DatabasePrefix)
		if !other && l.AvailabilityFor(anyKey()).Taken() {
			names = append(names, l.Name)
		}
	}
	return names, nil
}
