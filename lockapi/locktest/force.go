package locktest

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// force ends the lock's current holds, and tells each stream which losses to expect. It names each
// hold by its token, so that it spares the waiters that get the lock meanwhile. mu must be held.
func (s *Service) force(name string) error {
	view, err := s.machine.Inspect(context.Background(), backend.Query{Name: name})
	if err != nil {
		return err
	}
	var holders []api.HolderView
	if name != "" { // which would list all locks
		holders = view.Locks[0].Holders
		if !view.Locks[0].ListsAllHolders() {
			return fmt.Errorf("the lock has more than %d holders", api.ListedMax)
		}
	}
	if len(holders) == 0 {
		return errors.New("the lock is not held")
	}
	for _, h := range holders {
		r, err := s.asOperator(api.Command{Op: api.OpForce, Specs: []api.LockSpec{{Name: name}}, Token: h.Token})
		if err != nil {
			return err
		}
		for st := range s.streams {
			if st.session == h.Session && r.Forced() > 0 {
				st.losses[r.Index] = int(r.Forced())
			}
		}
	}
	return nil
}

// asOperator executes a command in a session of its own. The session expires by itself.
func (s *Service) asOperator(c api.Command) (api.Result, error) {
	ctx := context.Background()
	opened, err := s.machine.Do(ctx, api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.TTLMax, Label: "locktest",
	})
	if err != nil {
		return api.Result{}, err
	}
	c.Session = opened.Session
	c.Seq, c.Mark = 1, 1
	r, err := s.machine.Do(ctx, c)
	if err == nil && r.Status != api.StatusNotHeld { // the hold can end by itself meanwhile
		err = backend.ErrorOf(r)
	}
	return r, err
}
