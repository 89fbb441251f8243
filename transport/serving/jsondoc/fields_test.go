package jsondoc_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// wantJSON ignores the line breaks and tabs in want.
func wantJSON(t *testing.T, document any, want string) {
	t.Helper()
	text, err := json.Marshal(document)
	require.NoError(t, err)
	want = strings.NewReplacer("\n", "", "\t", "").Replace(want)
	if string(text) != want {
		t.Errorf("got\n%s, want\n%s", text, want)
	}
}

var note = admin.Note{Operation: admin.NoteByHand, Who: "anna", Info: "freeze", Before: time.Second}

func TestEventJSON(t *testing.T) {
	wantJSON(t, jsondoc.NewEvent(&api.Change{
		Index: 1, At: api.Instant(api.Second), Kind: api.ChangeLeft, Reason: api.StatusTimeout, Name: "x", Session: 2,
		Label: "l", Owner: "o", Mode: api.Counted, Permits: 3, Grant: 4, Token: 5,
	}), `{"index":1,"at_ms":1000,"kind":"left","reason":"timeout","name":"x","session":"2","label":"l","owner":"o",
		"mode":"permits","permits":3,"grant":"4","token":"5"}`)
	for owner, want := range map[string]string{"~1.1": "", note.String(): "anna"} {
		if e := jsondoc.NewEvent(&api.Change{Owner: owner, Reason: api.StatusOK}); e.Who != want || e.Reason != "" {
			t.Errorf("got %+v; want who %q, and no reason", e, want)
		}
	}
}

func TestAskedJSON(t *testing.T) {
	d := jsondoc.NewAsked(api.LockView{Name: "x", Holds: 2, Holders: []api.HolderView{
		{Owner: note.String(), Held: api.Second}, {Session: 1, Identity: "i", Listens: true, Recalled: true},
	}})
	h := d.NotListening[0]
	wantJSON(t, []any{h.Who, h.Why, h.HeldMS}, `["anna","freeze",2000]`)
	d.NotListening = d.NotListening[1:]
	wantJSON(t, d, `{"name":"x","holder_count":2,"asked":[{"session":"1","label":"","identity":"i","owner":"","mode":"",
		"permits":0,"count":0,"token":"0","held_ms":0,"expires_in_ms":0,"listens":true,"wanted":true}],
		"not_listening":[]}`)
}

func TestBlockedLockJSON(t *testing.T) {
	d := jsondoc.NewLock(api.LockView{
		Name: "a/b", Stored: api.Stored{Value: "\xff", Token: 3, Age: api.Second}, WaitChain: []api.Link{{Name: "c"}},
		Waiters: []api.WaiterView{{Session: 1, Label: "anna", Mode: api.Exclusive}},
	})
	wantJSON(t, d.Stored, `{"value_base64":"/w==","token":"3","age_ms":1000}`)
	wantJSON(t, d.Blocker, `{"who":"anna"}`)
	require.Len(t, d.Blocked, 1, "the wait chain is missing")
}

func TestJobKeepsEveryField(t *testing.T) {
	start, end := time.Unix(1, 0), time.Unix(2, 0)
	j := &job.Info{
		Name: "j", Lock: "l", State: job.StateHung, NeedsAttention: true, Now: end, Deadline: start, Failures: 4,
		Judged: true, Schedule: "s", TZ: "z", Next: end, Slots: []job.Slot{{At: start, State: job.SlotOK}},
		Expect: 2 * time.Second, Usually: 3 * time.Second, Pause: &job.Pause{Who: "anna"},
		Runs: []job.Run{{End: job.End{Result: job.Running}}, {End: job.End{Result: job.OK}}, {
			Token: 5, End: job.End{Result: job.Failed, Code: 6, Output: "a\xff"}, Started: start, Ended: end, Took: time.Second,
			Host: "h", Who: "u", Why: "w", Manual: true, Slot: start, HistoryOnly: true,
		}},
	}
	j.LastSuccess = &j.Runs[1]
	runs := []jsondoc.Run{{Result: "running", Judged: true}, {Result: "ok", Judged: true}, {
		Token: 5, Result: "failed", Code: 6, Output: "a\uFFFD", Started: start, Ended: end, TookMS: 1000,
		Host: "h", Who: "u", Why: "w", Manual: true, Slot: start,
	}}
	for i := range runs {
		runs[i].Outcome = jobview.Outcome(&j.Runs[i])
	}
	want := jsondoc.Job{
		Name: "j", Lock: "l", State: job.StateHung, NeedsAttention: true, Summary: jobview.Summary(j, time.UTC),
		Deadline: start,
		Judged:   true, Schedule: "s", TZ: "z", Next: end, Slots: []jsondoc.Slot{{At: start, State: job.SlotOK}},
		Late: true, Failures: 4, ExpectMS: 2000, UsuallyMS: 3000, Pause: &jsondoc.Pause{Who: "anna"},
		Running: &runs[0], LastSuccess: &runs[1], LastFailure: &runs[2], Runs: runs,
	}
	if diff := cmp.Diff(want, jsondoc.NewJobWithRuns(j)); diff != "" {
		t.Errorf("want no difference, got:\n%s", diff)
	}
}
