package backend

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// WaiterName names the client that waits for a lock.
func WaiterName(w *api.WaiterView) string {
	return api.Party{Session: w.Session, Label: w.Label, Owner: admin.ShownOwner(w.Owner)}.String()
}
