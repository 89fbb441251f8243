package machine

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// Counts holds counters since the Machine was created, and the current size of its state.
type Counts struct {
	Entries, EntryBytes                          uint64
	Commands                                     [admin.OpsCounted]uint64      // by op
	Responses                                    [admin.StatusesCounted]uint64 // by status
	ExpiredSessions, ExpiredGrants, ExpiredWaits uint64
	Recalls                                      uint64
	Unchecked                                    uint64 // see fsm.State.Unchecked
	StepsMax                                     int    // of the most expensive entry; see fsm.State.Steps

	SnapshotsTaken, SnapshotsInstalled uint64
	ApplyPauseMax                      time.Duration // longest delay that a snapshot caused for the next entry

	Sessions, Grants, Waiters int
	LastToken                 api.Token
	Keys, Leases              int // in the etcd keyspace
}

func (t *Counts) count(index api.Index, bytes int, commands []api.Command, outcomes []api.Outcome) {
	t.Entries++
	t.EntryBytes += uint64(bytes)
	for i := range commands {
		t.Commands[min(int(commands[i].Op), admin.OpsCounted-1)]++
	}
	for i := range outcomes {
		o := &outcomes[i]
		if o.Event != 0 && (o.Result.Index != index || int(o.Result.Order) != i+1) {
			continue // a renewal has resent it
		}
		switch o.Kind {
		case api.OutcomeResponse:
			t.Responses[min(int(o.Result.Status), admin.StatusesCounted-1)]++
		case api.OutcomeGranted:
			if o.Result.Status == api.StatusTimeout {
				t.ExpiredWaits++
			}
		case api.OutcomeLoss:
			if o.Result.Status == api.StatusMaxHold {
				t.ExpiredGrants++
			}
		case api.OutcomeRecall:
			t.Recalls++
		case api.OutcomeEnded:
			if o.Result.Status == api.StatusSessionGone {
				t.ExpiredSessions++
			}
		}
	}
}
