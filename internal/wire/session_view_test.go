package wire

import (
	"fmt"
	"testing"
	"testing/quick"

	"github.com/lockd-io/lockd/fsm/api"
)

// A field that is not transmitted would be lost only when a cluster's client resumes.
func TestSessionViewKeepsEveryField(t *testing.T) {
	keeps := func(g api.GrantView, w api.WaitView) bool {
		v := &api.SessionView{Grants: []api.GrantView{g}, Waits: []api.WaitView{w}}
		m, _ := sessionMessage(v, false)
		return fmt.Sprint(sessionOf(m)) == fmt.Sprint(v)
	}
	if err := quick.Check(keeps, nil); err != nil {
		t.Error(err)
	}
}
