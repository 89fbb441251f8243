package gate

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// served queues tasks behind a busy slot, and returns the order in which they get it. A task's name
// is its class, its address and a number.
func served(t *testing.T, names string) string {
	g := New(1)
	current, _ := g.Join(Client, "", nil)
	tasks := make(map[string]*Task)
	var order []string
	for name := range strings.FieldsSeq(names) {
		tasks[name], _ = g.Join(Class(name[0]), name[1:2], func() { order = append(order, name) })
	}
	for i := range len(tasks) {
		require.Equal(t, len(tasks)-i, g.Waiting())
		current.Leave()
		current = tasks[order[i]]
	}
	for _, q := range g.queues {
		require.Empty(t, q.byAddress)
	}
	return strings.Join(order, " ")
}

func TestOrder(t *testing.T) {
	for rule, c := range map[string]struct{ arrived, want string }{
		"the newest gets a share":        {"cA1 cA2 cA3 cA4 cA5 cA6 cA7 cA8 cA9", "cA1 cA2 cA3 cA4 cA5 cA6 cA7 cA9 cA8"},
		"addresses take turns":           {"cA1 cA2 cA3 cB1 cA4 cA5", "cA1 cB1 cA2 cA3 cA4 cA5"},
		"a node passes clients":          {"cA1 cA2 nA1 cA3", "nA1 cA1 cA2 cA3"},
		"begun handshakes pass new ones": {"cA1 bA1 bA2 nA1", "nA1 bA1 bA2 cA1"},
		"nodes shut no client out":       {"nA1 nA2 nA3 nA4 nA5 nA6 cA1", "nA1 nA2 nA3 nA4 nA5 cA1 nA6"},
		"nor do begun handshakes":        {"bA1 bA2 bA3 bA4 bA5 cA1", "bA1 bA2 bA3 bA4 cA1 bA5"},
	} {
		synctest.Test(t, func(t *testing.T) { require.Equal(t, c.want, served(t, c.arrived), rule) })
	}
}

// compute uses a slot for d, and returns how long it waited for it.
func compute(g *Gate, d time.Duration) time.Duration {
	joined := time.Now()
	task, _ := g.Join(Client, "", func() {})
	defer task.Leave()
	task.Wait()
	waited := time.Since(joined)
	time.Sleep(d)
	return waited
}

// With one CPU, each handshake ends before the next joins, so a pause must not depend on a queue.
func TestSlotPausesAfterEachBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(1)
		require.Zero(t, compute(g, burst/2))
		for range 2 {
			require.Zero(t, compute(g, burst/2))
			require.GreaterOrEqual(t, compute(g, burst/2), pauseMin)
		}
	})
}

func TestLoneClientNeverWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(1)
		for range 10 {
			require.Zero(t, compute(g, burst/3)+compute(g, burst/4))
			time.Sleep(pauseMin)
		}
	})
}

func TestExtraTurnsStartOnlyWhileASlotGetsNoCPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(1)
		for range 2 {
			slow, _ := g.Join(Client, "", nil)
			for range 3 * catchUpTasks {
				go compute(g, 0)
			}
			time.Sleep(3*catchUpInterval + pauseMin)
			require.Equal(t, catchUpTasks, g.Waiting())
			slow.Wait()
			time.Sleep(time.Second)
			require.Equal(t, catchUpTasks, g.Waiting())
			slow.Leave()
			time.Sleep(time.Second)
			require.Zero(t, g.Waiting())
			require.Len(t, g.free, 1)
		}
	})
}

// This test also fails if Go no longer reports its runnable goroutines.
func TestPauseIsLongerButEndsInABusyProcess(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	go func() {
		for t.Context().Err() == nil {
			runtime.Gosched()
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		Pause()
		require.Equal(t, pauseMax, time.Since(began))
	})
}
