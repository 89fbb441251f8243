//go:build long

package soak

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
)

const (
	sampleInterval = 10 * time.Second
	megabyte       = 1e6
)

// metrics returns the value of one of the oldest node's metrics.
type metrics func(name string) float64

func (c *cluster) scrape(t *testing.T) metrics {
	var page []byte
	kit.WaitFor(t, "a confirmed state", func() bool { // during an election, the state's gauges are omitted
		var err error
		page, err = c.oldest.Get(t.Context(), "/metrics")
		require.NoError(t, err)
		return valueAfter(t, page, "lockd_state_confirmed") == 1
	})
	return func(name string) float64 { return valueAfter(t, page, name) }
}

// valueAfter returns the number on the line that starts with label.
func valueAfter(t *testing.T, page []byte, label string) float64 {
	_, rest, _ := strings.Cut(string(page), "\n"+label+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	require.NoError(t, err, label)
	return value
}

// A series is a measurement that must level off.
type series struct {
	name      string
	tolerance tolerance
	measure   func(metrics) float64
}

func (c *cluster) series(t *testing.T) []series {
	gauge := func(name string, unit float64) func(metrics) float64 {
		return func(m metrics) float64 { return m(name) / unit }
	}
	all := []series{
		{"heap_mb", tolerance{share: 0.02}, func(metrics) float64 { return c.liveHeap(t) }},
		{"resident_mb", tolerance{share: 0.10}, gauge("process_resident_memory_bytes", megabyte)},
		{"goroutines", tolerance{constant: 8}, gauge("go_goroutines", 1)},
		{"descriptors", tolerance{constant: 4}, gauge("process_open_fds", 1)},
		{"disk_mb", tolerance{constant: 18}, c.diskUsage}, // one segment of the log
		{"client_heap_mb", tolerance{constant: 1}, ownHeap},
		{"client_goroutines", tolerance{constant: 8}, func(metrics) float64 { return float64(runtime.NumGoroutine()) }},
	}
	for _, name := range []string{"sessions", "grants", "waiters", "jobs", "etcd_keys", "etcd_leases", "etcd_watches"} {
		all = append(all, series{name, tolerance{share: 0.10, constant: 10}, gauge("lockd_"+name, 1)})
	}
	return all
}

// heapProfile pauses the workloads, and profiles the oldest node after a collection. Under load, a
// collection also retains requests in progress and whatever is allocated meanwhile. Both grow when
// the host slows down.
func (c *cluster) heapProfile(t *testing.T, debug int) []byte {
	c.load.Lock()
	defer c.load.Unlock()
	url := fmt.Sprintf("http://%s/debug/pprof/heap?gc=1&debug=%d", c.oldest.Flag("--pprof"), debug)
	profile, err := launcher.Get(t.Context(), url)
	require.NoError(t, err)
	return profile
}

func (c *cluster) liveHeap(t *testing.T) float64 {
	return valueAfter(t, c.heapProfile(t, 1), "# HeapAlloc =") / megabyte
}

func ownHeap(metrics) float64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc) / megabyte
}

func (c *cluster) diskUsage(metrics) (total float64) {
	// The node deletes files meanwhile, and those do not count.
	_ = filepath.Walk(c.oldest.DataDir(), func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			total += float64(info.Size()) / megabyte
		}
		return nil
	})
	return total
}
