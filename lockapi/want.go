package lockapi

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Exclusive is a name to be held exclusively, as by a Mutex. It is for Client.All.
func Exclusive(name string) fsm.LockSpec { return backend.Exclusive(name) }

// Shared is a name to be held together with other readers. It is for Client.All.
func Shared(name string) fsm.LockSpec { return backend.Shared(name) }

// Permits are n permits of a semaphore with this limit. It is for Client.All.
func Permits(name string, n, limit int) fsm.LockSpec { return backend.Permits(name, n, limit) }
