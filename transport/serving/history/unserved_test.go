package history

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

// A flood of names takes bounded memory, and does not hide a name whose waits keep failing.
func TestUnservedIsBounded(t *testing.T) {
	var r Recorder
	for i := range 5 * unservedNamesMax {
		r.unserved.add(&fsm.UnservedWait{Name: fmt.Sprint(i)}, 1)
		if i%(unservedNamesMax-1) == 0 {
			r.unserved.add(&fsm.UnservedWait{Name: "stuck"}, 1)
		}
	}
	assert.LessOrEqual(t, len(r.unserved.current)+len(r.unserved.previous), 2*unservedNamesMax)
	assert.Len(t, r.Unserved(1), 1)
}

func TestUnservedOmitsEtcdTries(t *testing.T) {
	for waited, want := range map[api.Duration]int{api.Millisecond: 0, api.Second: 1} {
		var r Recorder
		for range UnservedWaits {
			r.unserved.add(&fsm.UnservedWait{Name: "x", Owner: "x/1f", ByKey: true, Plain: true, Waited: waited}, 1)
		}
		assert.Len(t, r.Unserved(1), want, "after %v", waited)
	}
}
