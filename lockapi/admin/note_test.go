package admin_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func TestNoteOfDetachedHold(t *testing.T) {
	for _, c := range []struct{ label, owner, who, why string }{
		{"host/7/web", "~1.5", "host/7/web", "detached for a worker"},
		{"host/7/web", admin.NotedOwner("~1.5", "anna", "export 4"), "anna", "export 4 (detached for a worker)"},
		{"a\tfor b", "", "a for b", "detached for a worker"},
		{"", "", "a client", "detached for a worker"},
	} {
		n, ok := admin.NoteOf(&api.HolderView{Owner: api.DetachedValue(api.HashHoldKey("k"), c.label, c.owner)})
		assert.True(t, ok)
		assert.Equal(t, admin.Note{Operation: admin.NoteDetached, Who: c.who, Info: c.why}, n)
	}
}
