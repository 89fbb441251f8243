package advice

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A wait for a name without a holder gets its own reason.
func TestReasonsForWaits(t *testing.T) {
	inBubble(t, func(m *machine, a *Advisor) {
		anna, ben := m.open("anna", api.Hour), m.open("ben", api.Hour)
		m.apply(api.Command{Op: api.OpGuard, Nonce: backend.NewNonce(), Specs: []api.LockSpec{{Name: "guarded"}}})
		m.acquire(ben, "1", "other")
		m.acquire(ben, "2", "awaited/earlier", "other")
		for _, name := range []string{"held/", "awaited/"} {
			prefix := []api.LockSpec{{Name: name, Kind: api.KindPrefix, Mode: api.Exclusive}}
			m.apply(api.Command{Op: api.OpAcquire, Session: anna, Wait: api.Forever, Specs: prefix})
			m.acquire(ben, name, name+"x")
		}
		m.acquire(ben, "3", "guarded")
		time.Sleep(80 * time.Second)
		synctest.Wait()
		texts := make(map[string]string)
		for _, w := range a.All().Waits {
			texts[w.Name] = w.Text
		}
		for name, want := range map[string]string{
			"held/x":          `below "held/", which is held by anna`,
			"awaited/x":       `below "awaited/", which is requested by anna`,
			"awaited/":        "a name below that prefix is still in use",
			"awaited/earlier": "needs other locks too",
			"guarded":         "the lock is guarded",
		} {
			if !strings.Contains(texts[name], want) {
				t.Errorf("%s: got %q; want a text with %q", name, texts[name], want)
			}
		}
	})
}
