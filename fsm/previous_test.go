//go:build previous

package fsm

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/golden"
	"github.com/lockd-io/lockd/test/kit/overlay"
	"github.com/lockd-io/lockd/test/kit/revision"
)

// TestPreviousRelease checks that this tree applies a log as the previous release does, at every
// level that has been released.
//
// The logs are those of all tests in this package: the storybooks, the random histories and the
// rest. A bug is where the existing histories do not go, but its fix comes with a test that does.
// That test's entries then tell the two builds apart, unless the fix waits for a new level.
func TestPreviousRelease(t *testing.T) {
	c := comparison{previous: filepath.Join(t.TempDir(), "previous"), recording: buildRecording(t)}
	source, err := revision.PreviousRelease()
	require.NoError(t, err)
	kit.Run(t, "go", "test", "-C", source, "-c", "-vet=off", "-o", c.previous, "./fsm")
	released, _ := c.replayOnPrevious(t, nil)
	require.Equal(t, released, api.LevelReleased, "set api.LevelReleased to the previous release's highest level")
	tests, err := exec.Command(c.recording, "-test.list=^(Test|Fuzz|Example)").Output()
	require.NoError(t, err)
	for level := api.LevelFirst; level <= released; level++ {
		var entries atomic.Int64
		t.Run(fmt.Sprint("level", level), func(t *testing.T) {
			for test := range strings.FieldsSeq(string(tests)) {
				t.Run(test, func(t *testing.T) {
					t.Parallel()
					compared := c.compare(t, c.record(t, test, level))
					entries.Add(compared)
					if test == "TestGoldenStories" || test == "TestGoldenHistories" { // they run to the end at any level
						require.Positive(t, compared, "nothing was recorded")
					}
				})
			}
		})
		require.Positive(t, entries.Load(), "no entry was compared")
		t.Logf("level %d: compared %d entries", level, entries.Load())
	}
}

// A comparison has the paths of two builds of this package's tests.
type comparison struct {
	previous  string // the previous release's
	recording string // this tree's, with an Apply that calls flagRecorder
}

func buildRecording(t *testing.T) (program string) {
	const apply = "func (s *State) Apply(at api.Index, term api.Term, e *Entry) []api.Outcome {\n"
	root, err := filepath.Abs("..")
	require.NoError(t, err)
	changes, err := overlay.Write(root, t.TempDir(), overlay.Change{
		File: "fsm/apply.go", Old: apply, New: apply + "defer flagRecorder.record(s, at, term, e)()\n",
	})
	require.NoError(t, err)
	program = filepath.Join(t.TempDir(), "recording")
	kit.Run(t, "go", "test", "-c", "-vet=off", "-overlay", changes, "-o", program, ".")
	return program
}

// record returns a test's trace. The test has its own process, because it can fail in any way below
// the level that it was written for.
func (c *comparison) record(t *testing.T, test string, level api.Level) []byte {
	file := filepath.Join(t.TempDir(), "trace")
	out, _ := exec.Command(c.recording, "-test.run=^"+test+"$", "-test.parallel=1", "-test.timeout=5m",
		fmt.Sprint("-test.short=", testing.Short()), "-rapid.seed=1", "-rapid.checks=50",
		fmt.Sprint("-histories=", kit.Size(26, 4)),
		"-record="+file, fmt.Sprint("-record-level=", level)).CombinedOutput()
	trace, err := os.ReadFile(file)
	require.NoError(t, err, "%s", out)
	require.NotContains(t, string(out), "test timed out", "the trace is incomplete")
	return trace
}

// replayOnPrevious returns the previous release's highest level, and its digest of each step.
func (c *comparison) replayOnPrevious(t *testing.T, trace []byte) (latest api.Level, digests []string) {
	cmd := exec.Command(c.previous, "-replay")
	cmd.Stdin = bytes.NewReader(trace)
	out, _ := cmd.CombinedOutput() // a panic differs from any digest
	lines := strings.Split(string(out), "\n")
	level, err := strconv.Atoi(lines[0])
	require.NoError(t, err, "the previous release does not replay traces:\n%s", out)
	return api.Level(level), lines[1:]
}

// compare replays a trace on both builds, and returns the number of entries that it has compared.
func (c *comparison) compare(t *testing.T, trace []byte) (entries int64) {
	_, previous := c.replayOnPrevious(t, trace)
	require.NoError(t, replay(bytes.NewReader(trace), func(r *replayed) bool {
		problem := ""
		if r.digest != previous[entries] {
			problem = fmt.Sprintf("the builds differ.\nprevious release: %s\nthis tree:        %s", previous[entries], r.digest)
		} else if r.snapshot != nil {
			if _, err := restoreBytes(r.snapshot); err != nil { // as after a new invariant
				problem = fmt.Sprint("this tree cannot restore the snapshot that both builds write: ", err)
			}
		}
		entries++
		if problem != "" {
			t.Errorf("at step %d of this test, %s\nThe commands:\n%sThis tree's outcomes:\n%s"+
				"Keep the old behavior at this level: see docs/internals/feature-levels.md.",
				entries, problem, firstFew(r.entry.Commands), firstFew(r.out))
		}
		return problem == ""
	}))
	return entries
}

// firstFew lists commands or outcomes, whose strings can have any bytes.
func firstFew[T any](all []T) (text string) {
	for i := range min(len(all), 10) {
		text += strconv.QuoteToASCII(strings.TrimSuffix(listed(all[i:i+1]), "\n")) + "\n"
	}
	return text
}

func TestPreviousReleaseLostNoLines(t *testing.T) {
	source, err := revision.PreviousRelease()
	require.NoError(t, err)
	golden.CheckRelease(t, source)
}
