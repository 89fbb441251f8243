package jsondoc_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// TestLockJSON checks the JSON that users' scripts depend on.
func TestLockJSON(t *testing.T) {
	for _, c := range []struct {
		view api.LockView
		want string
	}{
		{
			api.LockView{Name: "idle"},
			`{"name":"idle","kind":"","limit":0,"holder_count":0,"waiter_count":0,"holders":[],"waiters":[]}`,
		},
		{
			api.LockView{
				Name: "a/b", Kind: api.KindLock, Holds: 1, Waits: 1,
				Holders: []api.HolderView{{
					Session: 1<<63 + 1, Label: "host/1/x", Owner: "~1.1", Mode: api.Exclusive, Count: 2,
					Token: 32<<48 | 7, Held: 1999 * api.Millisecond, Expires: -api.Second,
				}},
				Waiters: []api.WaiterView{{
					Session: 9, Label: "host/2/x", Owner: "me", Mode: api.Shared, Position: 1, Waiting: api.Second + 1,
				}},
			},
			`{"name":"a/b","kind":"lock","limit":0,"holder_count":1,"waiter_count":1,"holders":[{"session":"9223372036854775809","label":"host/1/x",` +
				`"owner":"","mode":"exclusive","permits":0,"count":2,"token":"9007199254740999","held_ms":1999,"expires_in_ms":0}],` +
				`"waiters":[{"session":"9","label":"host/2/x","owner":"me","mode":"shared","permits":0,"position":1,"waiting_ms":1000}]}`,
		},
		{
			api.LockView{
				Name: "s", Kind: api.KindSemaphore, Limit: 5, Holds: 70000, Waits: 2,
				Holders: []api.HolderView{{
					Session: 1, Mode: api.Counted, Permits: 3, Count: 1, Token: 4, Expires: 2 * api.MaxHoldMax,
				}},
				Waiters: []api.WaiterView{{Session: 2, Mode: 77, Position: 1, Disconnected: true, Skipped: true}},
			},
			`{"name":"s","kind":"semaphore","limit":5,"holder_count":70000,"waiter_count":2,"holders":[{"session":"1","label":"","owner":"","mode":"permits","permits":3,` +
				`"count":1,"token":"4","held_ms":0,"expires_in_ms":63072000000}],` +
				`"waiters":[{"session":"2","label":"","owner":"","mode":"","permits":0,"position":1,"waiting_ms":0,` +
				`"disconnected":true,"skipped":true}]}`,
		},
	} {
		document := jsondoc.NewLock(c.view)
		text, err := json.Marshal(document)
		require.NoError(t, err)
		if diff := cmp.Diff(c.want, string(text)); diff != "" {
			t.Errorf("want no difference, got:\n%s", diff)
		}
		var back jsondoc.Lock
		require.NoError(t, json.Unmarshal(text, &back))
		if diff := cmp.Diff(document, back); diff != "" {
			t.Errorf("want no difference, got:\n%s", diff)
		}
	}
}

func TestViewKeepsWhatTheDocumentShows(t *testing.T) {
	const ms = api.Millisecond
	note := admin.Note{Who: "anna", Identity: "ops", Operation: admin.NoteByHand, KeyHash: api.HashHoldKey("k")}
	want := api.LockView{
		Name: "a/x", Kind: api.KindSemaphore, Limit: 9, Holds: 3, Waits: 2,
		Holders: []api.HolderView{
			{
				Session: 1, Label: "l", Identity: "i", Owner: "o", Mode: api.Counted, Permits: 2, Count: 3, Token: 4,
				Held: 5 * ms, Expires: 6 * ms, Listens: true, Recalled: true,
			},
			{Owner: note.String(), Identity: "ops", Mode: api.Exclusive, Held: 7 * ms, Expires: api.KeyTTLMax},
		},
		Waiters: []api.WaiterView{{
			Session: 2, Label: "w", Owner: "p", Mode: api.Shared, Permits: 1, Position: 1, Waiting: 8 * ms,
			Disconnected: true, Skipped: true,
		}},
	}
	if got := new(jsondoc.NewLock(want)).View(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Holders, waiters and events show an owner only if the application gave one.
func TestOwnersAreDecoded(t *testing.T) {
	manual := admin.Note{KeyHash: api.HashHoldKey("k"), Operation: admin.NoteByHand, Who: "anna", Info: "fix"}
	for _, c := range []struct {
		session       api.SessionID
		label, stored string
		want          [3]string // owner, who and why
	}{
		{1, "l", "~1.7", [3]string{}},
		{1, "l", admin.NotedOwner("~1.7", "anna", "fix"), [3]string{"", "anna", "fix"}},
		{1, "l", admin.NotedOwner("~1.7", "", "fix"), [3]string{"", "", "fix"}},
		{1, "l", "for sale", [3]string{"for sale", "", ""}},
		{0, "", manual.String(), [3]string{"", "anna", "fix"}},
		{0, "", `{"ID":"1","Who":"anna","Operation":"OperationTypeApply"}`, [3]string{"", "anna", "terraform Apply"}},
		{0, "an ended job", "17", [3]string{}},
	} {
		lock := jsondoc.NewLock(api.LockView{
			Holders: []api.HolderView{{Session: c.session, Label: c.label, Owner: c.stored}},
			Waiters: []api.WaiterView{{Session: c.session, Label: c.label, Owner: c.stored}},
		})
		h, w := lock.Holders[0], lock.Waiters[0]
		e := jsondoc.NewEvent(&api.Change{Session: c.session, Label: c.label, Owner: c.stored})
		require.Equal(t, c.want, [3]string{h.Owner, h.Who, h.Why})
		require.Equal(t, c.want, [3]string{w.Owner, w.Who, w.Why})
		require.Equal(t, c.want, [3]string{e.Owner, e.Who, e.Why})
		require.Equal(t, lock, jsondoc.NewLock(lock.View()))
	}
}

func TestHolderWithoutNoteCostsNoAllocation(t *testing.T) {
	v := api.LockView{Name: "a", Holders: make([]api.HolderView, 100)}
	for i := range v.Holders {
		v.Holders[i] = api.HolderView{Session: 1, Label: "host", Expires: api.KeyTTLMax}
	}
	if n := testing.AllocsPerRun(10, func() { jsondoc.NewLock(v) }); n >= float64(len(v.Holders)) {
		t.Errorf("%v allocations", n)
	}
}
