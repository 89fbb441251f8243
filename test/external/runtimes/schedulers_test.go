//go:build external && linux

package runtimes

import (
	"encoding/json"
	"fmt"
	"net/url"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// slotsMin is how many slots must succeed while all replicas tick, and again after the kill.
const slotsMin = 4

// runSchedulers runs each row's command as three replicas of a scheduler: see the package comment.
func runSchedulers(t *testing.T, install func(*trial), rows ...row) {
	all := readPins(t)
	nodes := servers.StartLockd(t, 3).Nodes
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			requireInstalled(t, pins{r.environment: all[r.environment]})
			r.traits |= single
			tr := newSchedulerTrial(t, r, nodes)
			install(tr.trial)
			tr.run()
		})
	}
}

// A schedulerTrial compares what a job's replicas did with what the cluster recorded.
type schedulerTrial struct {
	*trial
	slots   *slotJournal
	jobURL  string
	history map[string]recordedRun // by token; the cluster keeps only the latest runs
}

func newSchedulerTrial(t *testing.T, r row, nodes launcher.Cluster) *schedulerTrial {
	tr := &schedulerTrial{
		trial:   newTrial(t, r, "LOCKD_ENDPOINTS="+nodes.Endpoints()),
		slots:   newSlotJournal(),
		jobURL:  "http://" + nodes[0].Address + "/v1/jobs/" + url.PathEscape(t.Name()),
		history: map[string]recordedRun{},
	}
	tr.apply = tr.slots.apply
	return tr
}

type recordedRun struct {
	Token, Result string
	Slot          time.Time
}

func (tr *schedulerTrial) run() {
	tr.start()
	tr.await("every replica ticks", func() bool { return len(tr.slots.tickers) >= workers })
	tr.awaitSuccesses("slots succeed while all replicas tick")
	tr.order("hang")
	tr.await("a run hangs", func() bool { return tr.slots.hung != 0 })
	killed := tr.slots.running
	tr.killReplica()
	tr.await("the cluster records the killed run as lost", func() bool {
		tr.readHistory()
		return tr.recorded(killed, "lost") > 0
	})
	tr.awaitSuccesses("later slots succeed")
	tr.checkHistory()
}

// awaitSuccesses waits for slots that begin from now on.
func (tr *schedulerTrial) awaitSuccesses(what string) {
	tr.t.Helper()
	since := time.Now().UnixMilli()
	tr.await(what, func() bool {
		tr.readHistory()
		count := 0
		for slot := range tr.slots.done {
			if slot > since && tr.recorded(slot, "ok") > 0 {
				count++
			}
		}
		return count >= slotsMin
	})
}

// killReplica kills all processes of the replica whose run hangs, as a crash of its host would.
func (tr *schedulerTrial) killReplica() {
	victim := tr.owner(tr.slots.hung)
	require.NotNil(tr.t, victim, "the run is not in one of the trial's processes")
	require.NoError(tr.t, tr.read())
	require.NoError(tr.t, tr.slots.apply(fmt.Sprint("kill ", tr.slots.hung)))
	require.NoError(tr.t, syscall.Kill(-victim.PID(), syscall.SIGKILL))
}

func (tr *schedulerTrial) readHistory() {
	body, err := launcher.Get(tr.t.Context(), tr.jobURL)
	if err != nil {
		return // the job does not exist yet, or an election is in progress; the caller polls
	}
	var job struct{ Runs []recordedRun }
	require.NoError(tr.t, json.Unmarshal(body, &job))
	for _, run := range job.Runs {
		tr.history[run.Token] = run
	}
}

// recorded returns how many of a slot's runs have the result.
func (tr *schedulerTrial) recorded(slot int64, result string) (count int) {
	for _, run := range tr.history {
		if run.Slot.UnixMilli() == slot && run.Result == result {
			count++
		}
	}
	return count
}

// checkHistory checks that each recorded success happened, and is its slot's only one.
func (tr *schedulerTrial) checkHistory() {
	require.NoError(tr.t, tr.read())
	for _, run := range tr.history {
		slot := run.Slot.UnixMilli()
		switch {
		case run.Result == "repeated" || tr.recorded(slot, "ok") > 1:
			tr.t.Errorf("slot %d has several successes", slot)
		case run.Result == "ok" && !tr.slots.done[slot]:
			tr.t.Errorf("slot %d has a recorded success, but no replica finished it", slot)
		case run.Result == "failed":
			tr.t.Errorf("a run of slot %d failed", slot)
		}
	}
	tr.t.Logf("%d slots succeeded, with %d recorded runs", len(tr.slots.done), len(tr.history))
}
