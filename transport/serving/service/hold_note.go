package service

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// personSizeMax limits a person's name, which is part of the owner while the request waits.
const personSizeMax = api.OwnerSizeMax - 32

// noteOf returns the note for a person's hold.
func noteOf(who *access.Caller, p admin.Person) (admin.Note, error) {
	n := admin.Note{
		KeyHash: api.HashHoldKey(p.Key), Operation: admin.NoteByHand, Created: time.Now().UTC().Truncate(time.Second),
	}
	if len(p.Key) > api.HoldKeySizeMax {
		return n, fmt.Errorf("%w: a hold key has at most %d bytes", backend.ErrInvalid, api.HoldKeySizeMax)
	}
	if who.Owner() != "" {
		n.Identity = who.Identity()
	}
	n.Who = cmp.Or(p.Who, n.Identity, p.User)
	if n.Who == "" || !api.ValidText(n.Who, personSizeMax) {
		return n, fmt.Errorf("%w: the holder needs a name of at most %d bytes", backend.ErrInvalid, personSizeMax)
	}
	return n, nil
}

// manualHold returns the note and token of a manually held lock. The token is 0 for any other lock.
func manualHold(lock *api.LockView) (admin.Note, api.Token) {
	if len(lock.Holders) == 0 || !lock.Holders[0].Manual { // its guest, if any, comes second
		return admin.Note{}, 0
	}
	h := &lock.Holders[0]
	note := api.HolderView{Owner: h.Value} // h.Owner may be truncated
	if n, ok := admin.NoteOf(&note); ok && n.Operation == admin.NoteByHand {
		return n, h.Token
	}
	return admin.Note{}, 0
}
