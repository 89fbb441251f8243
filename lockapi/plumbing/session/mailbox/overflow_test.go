package mailbox

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

func TestMailboxRecoversFromEachOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(new(sync.WaitGroup))
		for range 2 {
			accepted := 0
			for m.Add(&api.Outcome{Kind: api.OutcomeLoss}) {
				accepted++
				require.Less(t, accepted, 2*queueMax, "no overflow is reported")
			}
			for range accepted {
				<-m.Events()
			}
			synctest.Wait()
		}
	})
}

func TestCloseNeedsNoReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var work sync.WaitGroup
		m := New(&work)
		for range 2 * buffered {
			m.Add(&api.Outcome{Kind: api.OutcomeLoss})
		}
		synctest.Wait()
		m.Close()
		work.Wait()
	})
}
