//go:build external

package etcdclients

import (
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	_ "github.com/lockd-io/lockd/lockapi/etcd"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// Clients of lockapi/etcd contend for locks in every mode while etcd's servers, including the
// leader, are killed or paused for up to two TTLs. The history must be linearizable.
func TestHistoryUnderFaults(t *testing.T) {
	const lasts, ttl = 20 * time.Second, 2 * time.Second
	s := startEtcd(t, installed.Etcd("etcd"))
	record := history.NewRecorder()
	seed := uint64(time.Now().UnixNano())
	load := workload.Load{
		Seed: seed, Clients: 8, Pinned: 8, Time: lasts, TTL: ttl, Wait: ttl / 10, Timeout: ttl,
		Names: workload.Names("mixed", ""), RenameEvery: 2 * ttl, Rest: time.Millisecond,
	}
	for i := range load.Names {
		load.Names[i].Together = nil // the checker expects tokens to increase across names, not per name
	}
	for range load.Clients {
		load.Backends = append(load.Backends, storetest.Open(t, "etcd://"+s.Nodes.Endpoints()))
	}
	faults, rng := 0, rand.New(rand.NewPCG(seed, 1))
	ended := make(chan error, 1)
	go func() { ended <- load.Run(t.Context(), record) }()
	for began := time.Now(); time.Since(began) < lasts-2*ttl; faults++ {
		m, pause := s.Nodes[rng.IntN(len(s.Nodes))], time.Duration(rng.Int64N(int64(2*ttl)))
		if rng.IntN(2) == 0 {
			m.Kill()
			time.Sleep(pause / 4)
			servers.Boot(t, m)
		} else {
			require.NoError(t, m.Pause())
			time.Sleep(pause)
			m.Signal(syscall.SIGCONT)
		}
		time.Sleep(time.Duration(rng.Int64N(int64(ttl))))
	}
	assert.NoError(t, <-ended)
	h, outcomes := record.History(), make(map[string]int)
	for i := range h {
		outcomes[string(h[i].Kind)+" "+string(h[i].Status)+" "+h[i].Code]++
	}
	// A process only sees which client heads each queue. That client may still be waiting for
	// another name, or for its token.
	h = slices.DeleteFunc(h, func(o history.Op) bool { return o.Kind == history.Inspect })
	for i := range h {
		h[i].Queued, h[i].At = nil, nil // each backend has its own log, so positions are not comparable
	}
	got := jepsen.Check(h, time.Minute)
	t.Logf("seed %d: %v; %d operations, %d faults; %v", seed, got.Verdict, got.Searched, faults, outcomes)
	if got.Verdict != jepsen.Pass || outcomes["acquire ok "] == 0 {
		t.Errorf("%v; the history is in %s", got.Findings, saved(t, h))
	}
}

// saved writes a history to a file that outlives the test, for lockd-jepsen judge.
func saved(t *testing.T, h history.History) (name string) {
	t.Helper()
	file, err := os.CreateTemp("", "history-*.jsonl")
	require.NoError(t, err)
	defer file.Close()
	require.NoError(t, history.Save(file, h))
	return file.Name()
}
