package spec

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// A restore is the system of restore.pml.
type restore struct {
	*service
	id     api.SessionID // the holder's
	lease  lease.Lease
	backup []byte
	floor  api.Token // rises with each restore, as the wall clock does

	twoHolders bool
}

func newRestore(t *testing.T) system { return &restore{service: newService(t)} }

func (r *restore) step(action string, args []int) error {
	switch action {
	case "tick":
		r.tick(args[0], args[1])
	case "open":
		ttl := units(args[0])
		r.id, r.lease = r.open(ttl).Session, lease.New(ttl, lease.Margin(ttl))
		r.credit(acquire(r.id, "x"))
	case "renew":
		r.credit(api.Command{Op: api.OpRenew, Session: r.id})
	case "rival":
		granted := r.rivalIsGranted()
		r.twoHolders = granted && r.local < r.lease.Deadline()
		if granted != (args[0] == 1) {
			return errors.New("the rival has another result")
		}
	case "backup":
		var file bytes.Buffer
		require.NoError(r.t, backup.Write(&file, backup.Origin{ClusterID: "lost"}, r.fsm.View()))
		r.backup = file.Bytes()
	case "restore":
		r.restore(admin.Restore{LongestTTL: units(args[0])})
	default:
		r.t.Fatalf("unknown action %q", action)
	}
	return nil
}

func (r *restore) credit(c api.Command) {
	response := r.do(c)
	r.lease.Credit(r.local, &response)
}

func (r *restore) rivalIsGranted() bool {
	rival := r.open(time.Second).Session
	if rival == 0 {
		return false
	}
	defer r.do(api.Command{Op: api.OpClose, Session: rival})
	return r.do(acquire(rival, "x")).Status == api.StatusOK
}

func (r *restore) restore(o admin.Restore) {
	origin, old, err := backup.Read(bytes.NewReader(r.backup))
	require.NoError(r.t, err)
	r.reset()
	r.floor += 1 << 44
	commands, _ := backup.Recovery(origin.ClusterID, old, o)
	for _, c := range commands {
		c.Floor = r.floor
		require.Equal(r.t, api.StatusOK, r.apply(c).Status, "the restore has failed")
	}
}

func (r *restore) isSafe() bool { return !r.twoHolders }

func (r *restore) state() string {
	grace := time.Duration(max(r.fsm.GracePeriodEnd().Sub(r.fsm.Now()), 0))
	return fmt.Sprintf("grace=%d held=%d lease=%v", grace/unit, bit(r.holds(r.id, "x")), r.left(r.lease.Deadline()))
}
