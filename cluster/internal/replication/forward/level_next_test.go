//go:build nextlevel

package forward

import (
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A command above the leader's level is refused, so that it is resent. The others are proposed with
// their details, and show that their node is alive.
func TestUpgradeAndLaggingLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var proposed []fsm.Encoded
		f, send, receive, end := serving(t, func(_ *Stream, commands []fsm.Encoded) bool {
			proposed = append(proposed, commands...)
			return true
		})
		newer := &api.Command{
			Op: api.OpAcquire, Session: 5, Seq: 1,
			Specs: []api.LockSpec{{Name: "next-level", Kind: api.KindLock, Mode: api.Exclusive}},
		}
		raw := api.AppendCommand(nil, clustertest.Release(4, 1))
		require.NoError(t, send.Write(frameCommands, append(api.AppendCommand(nil, newer), raw...)))
		if kind, _, err := receive.Read(); err != nil || kind != frameRefused {
			t.Errorf("kind %d, %v", kind, err)
		}
		want := []fsm.Encoded{{Raw: raw, Op: api.OpRelease, Session: 4, Sum: api.Sum(raw)}}
		if !reflect.DeepEqual(proposed, want) || len(f.Alive()) != 1 {
			t.Errorf("proposed %+v, alive: %q", proposed, f.Alive())
		}
		_ = end()
	})
}
