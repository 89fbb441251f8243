package main

import (
	"io"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/jepsen"
)

func TestPrefixIsSharedOnlyByEngines(t *testing.T) {
	for workload, want := range map[string]string{"mixed": "^p/.+", "engine": "^p/$"} {
		f := testFlags{workload: workload, prefix: "p/"}
		assert.ErrorContains(t, f.check(), "--clients")
		assert.Regexp(t, want, f.prefix)
	}
}

func TestClosedPipeKeepsReportAndVerdict(t *testing.T) {
	r, w := io.Pipe()
	r.CloseWithError(syscall.EPIPE)
	f := checkFlags{out: t.TempDir()}
	assert.NoError(t, f.conclude(w, &jepsen.Result{Verdict: jepsen.Pass}))
	assert.FileExists(t, filepath.Join(f.out, "report.html"))
}

func TestUnwritableOutFailsEarly(t *testing.T) {
	f := checkFlags{out: "/proc"} // even for root
	assert.ErrorContains(t, f.prepare(), "--out")
}
