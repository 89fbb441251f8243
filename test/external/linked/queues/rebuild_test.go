//go:build external && linux

package queues

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Edits arrive during a rebuild. The one rebuild that follows them is killed, and then fails.
func TestRunOnceMore(t *testing.T) {
	t.Parallel()
	const edits = 60
	section := guideSection(t, "Run once more after the current run")
	app := installCelery(t)
	app.addSample(t, "search.py", section.Sample("python"))
	app.producer = pythonProducer(t, "import search", "lambda _: search.request_rebuild()")
	app.worker = celeryWorker(t, section)
	tr := newTrial(t, app)
	j := &job{script: script{"enter rebuild": {wait, killProcess, fail}}, released: make(chan struct{})}
	tr.mu.Lock()
	tr.jobs = append(tr.jobs, j)
	tr.mu.Unlock()
	awaitCount := func(name string, n int) { tr.await(t, func() bool { return j.count(name) >= n }, j.String) }

	tr.requests <- 0
	awaitCount("enter rebuild", 1)
	for range edits {
		tr.requests <- 0
	}
	awaitCount("started", 1+edits)
	awaitCount("requeue rebuild", 1)
	close(j.released)
	awaitCount("leave rebuild", 2)
	tr.await(t, app.isDrained, j.String)
	tr.mu.Lock()
	assert.Equal(t, 2, j.count("enqueue rebuild"), j.String())
	tr.mu.Unlock()

	// These edits race with the rebuilds. A rebuild must begin after the last request has begun,
	// which is after the request before it has returned.
	for range edits {
		tr.requests <- 0
	}
	awaitCount("started", 1+2*edits)
	tr.await(t, func() bool {
		requests := 0
		return slices.ContainsFunc(j.events, func(e event) bool {
			if e.kind == "started" {
				requests++
			}
			return e.kind == "enter" && requests >= 2*edits
		})
	}, j.String)
	tr.await(t, func() bool { return app.isDrained() && len(tr.lockd.Held(t)) == 0 }, j.String)
	tr.stop(t)
	assert.Empty(t, j.violations, j.String())
	t.Logf("%d edits, %d rebuilds", j.count("started"), j.count("leave rebuild"))
}
