package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// Users see who holds a lock, since when, until when and why, by their own clock, whatever the
// holder's note contains.
func TestHolding(t *testing.T) {
	now := time.Date(2026, 12, 31, 14, 2, 0, 0, time.UTC)
	hour := api.Duration(time.Hour)
	note := func(n admin.Note) string { return n.String() }
	for _, c := range []struct {
		holder api.HolderView
		want   string
	}{
		{api.HolderView{
			Owner: note(admin.Note{Operation: admin.NoteByHand, Who: "anna", Info: "freeze"}), Held: hour, Expires: 2 * hour,
		}, "anna since 13:02 until 16:02: freeze"},
		{api.HolderView{
			Owner: note(admin.Note{
				Operation: admin.NoteByHand, Who: "anna", Identity: "ops", Before: 24 * time.Hour,
			}), Held: hour, Expires: api.KeyTTLMax,
		}, "anna (ops) since 30 December 13:02"},
		{api.HolderView{
			Owner: note(admin.Note{Operation: admin.NoteByHand, Who: "a\x1b[2J", Info: "b\nc"}), Expires: 24 * hour,
		}, "a�[2J since 14:02 until 1 January 2027 14:02: b�c"},
		{api.HolderView{
			Owner: `{"ID":"1","Operation":"OperationTypeApply","Info":"","Who":"ben@host","Path":""}`, Expires: api.KeyTTLMax,
		}, "ben@host since 14:02: terraform Apply"},
		{api.HolderView{Owner: note(admin.Note{Who: "anna"}), Expires: 400 * 24 * hour},
			"anna since 14:02 until 4 February 2028 14:02"},
		{api.HolderView{Owner: note(admin.Note{Who: "anna", Created: now.Add(-2 * time.Hour)}), Held: hour, Expires: hour},
			"anna since 13:02 or earlier until 15:02"},
		{api.HolderView{Owner: `{"no":"note"}`, Expires: hour}, "(no session) since 14:02"},
		{api.HolderView{Session: 7, Label: "host/1/job", Held: api.NotRecorded}, "host/1/job"},
		{api.HolderView{Identity: "10.0.0.7", Owner: "5f0c", Expires: hour}, "10.0.0.7 (no session) since 14:02"},
		{api.HolderView{
			Label: "an ended job", Owner: "min hold of grant 3", Held: hour, Expires: hour,
		}, "an ended job since 13:02 until 15:02"},
		{api.HolderView{
			Session: 7, Label: "host/1/job", Owner: note(admin.Note{Who: "anna"}), Expires: hour,
		}, "host/1/job since 14:02"},
	} {
		if got := Holding(&c.holder, now); got != c.want {
			t.Errorf("%q, not %q", got, c.want)
		}
	}
	long := api.HolderView{Owner: note(admin.Note{Who: "anna", Info: strings.Repeat("é", 200)}), Expires: api.KeyTTLMax}
	if got := HolderInList(&long, now); got != "anna: "+strings.Repeat("é", whyInListMax-1)+"…" {
		t.Errorf("got %v; want a shortened reason", got)
	}
}
