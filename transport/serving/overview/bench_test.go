package overview

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// BenchmarkSecond measures one second of the board's work, with three viewers and 5,000 of 10,000
// locks changing hands.
func BenchmarkSecond(b *testing.B) {
	m := newMachine(b)
	sessions := make([]api.SessionID, 20)
	for i := range sessions {
		sessions[i] = m.open(fmt.Sprint("client-", i))
	}
	grants := make([]api.GrantID, 10_000)
	name := func(i int) string { return fmt.Sprintf("lock/%05d", i) }
	for i := range grants {
		grants[i] = m.acquire(sessions[i%len(sessions)], name(i)).Grant
	}
	board := New(m.node(), contain.New(nil))
	w := newSummarizer(board)
	viewers := make([]*Viewer, 3)
	for i := range viewers {
		viewers[i] = &Viewer{board: board, caller: unrestricted(b)}
		board.viewers[viewers[i]] = struct{}{}
	}
	w.fetch()
	w.seed(b.Context())
	next := 0
	for b.Loop() {
		b.StopTimer()
		for range 5000 {
			i := next % len(grants)
			m.release(sessions[i%len(sessions)], grants[i])
			grants[i] = m.acquire(sessions[i%len(sessions)], name(i)).Grant
			next++
		}
		b.StartTimer()
		w.fetch()
		w.tally.decay()
		s := w.summarize(b.Context())
		for _, v := range viewers {
			if _, err := json.Marshal(s.page(v)); err != nil {
				b.Fatal(err)
			}
		}
	}
}
