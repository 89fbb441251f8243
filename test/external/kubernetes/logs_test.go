//go:build root && external && long

package kubernetes

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit"
)

// containerLogs keeps the log of every container open, because the kubelet deletes it with the pod.
type containerLogs struct {
	mu    sync.Mutex          // guards files
	files map[string]*os.File // by path
}

// collectLogs follows the containers with these names until the test ends, and then saves the logs.
func collectLogs(t *testing.T, containers ...string) *containerLogs {
	c := &containerLogs{files: make(map[string]*os.File)}
	var collecting sync.WaitGroup
	collecting.Go(func() {
		for wait.For(t.Context(), nil, 200*time.Millisecond) {
			for _, container := range containers {
				c.open(container)
			}
		}
	})
	t.Cleanup(func() {
		collecting.Wait()
		c.save(t)
	})
	return c
}

func (c *containerLogs) open(container string) {
	paths, _ := filepath.Glob("/var/log/pods/*/" + container + "/*.log") // the pattern is valid
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, path := range paths {
		if c.files[path] == nil {
			c.files[path], _ = os.Open(path) // fails if the pod has just been deleted
		}
	}
}

// A line is what the example has logged.
type line struct {
	at        time.Time // by the example itself, not by the container runtime
	container string
	text      string
}

func (l line) String() string {
	return fmt.Sprintf("%s %s %s", l.at.Format("15:04:05.000000"), l.container, l.text)
}

// isAlert reports whether the line is a warning or an error, from Go or from Node.js.
func (l line) isAlert() bool {
	first, _, _ := strings.Cut(l.text, " ")
	return first == "WARN" || first == "ERROR" || strings.HasPrefix(first, "(node:")
}

// read returns the lines of all containers so far, in the order of their times.
func (c *containerLogs) read(t *testing.T) (lines []line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	format := regexp.MustCompile(`(?m)^(\S+) stderr F (?:([\d/]{10} [\d:.]{15}) |([\d-]{10}T[\d:.]{12}Z) )?(.*)\n`)
	for path, file := range c.files {
		if file == nil {
			continue
		}
		text, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
		require.NoError(t, err)
		pod := strings.Split(path, "_") // a StatefulSet uses a name again, so add a part of the UID
		container := pod[1] + "." + pod[2][:4] + "/" + strings.TrimSuffix(filepath.Base(path), ".log")
		for _, m := range format.FindAllStringSubmatch(string(text), -1) {
			at, err := time.Parse("2006/01/02 15:04:05.000000", m[2])
			if m[2] == "" { // from JavaScript, or without a time, such as a panic
				at, err = time.Parse(time.RFC3339Nano, cmp.Or(m[3], m[1]))
			}
			require.NoError(t, err)
			lines = append(lines, line{at, container, m[4]})
		}
	}
	slices.SortStableFunc(lines, func(a, b line) int { return a.at.Compare(b.at) })
	return lines
}

// save writes all logs to the directory that go test -artifacts keeps.
func (c *containerLogs) save(t *testing.T) {
	var text strings.Builder
	for _, l := range c.read(t) {
		fmt.Fprintln(&text, l)
	}
	require.NoError(t, os.WriteFile(filepath.Join(t.ArtifactDir(), "pods.log"), []byte(text.String()), 0o600))
	kit.Run(t, "sh", "-c", `cp /var/log/*.log "$0"`, t.ArtifactDir())
}

// holdsOf returns the periods in which the example was doing some work under a lock, in order. The
// work of a container that has crashed lasted at least until its last line.
func holdsOf(work string, lines []line) []overlap.Hold[line] {
	format := regexp.MustCompile(`^INFO (stopped )?` + work + ` token=(\d+)(?: devices=\S+)?$`)
	var holds []overlap.Hold[line]
	working := make(map[string]map[uint64]int) // indexes into holds, by container and token
	for _, l := range lines {
		for i := range maps.Values(working[l.container]) {
			holds[i].To = l.at.UnixNano()
		}
		m := format.FindStringSubmatch(l.text)
		if m == nil {
			continue
		}
		token, _ := strconv.ParseUint(m[2], 10, 64) // after an overflow, the next token is not higher
		if m[1] != "" {
			delete(working[l.container], token)
			continue
		}
		if working[l.container] == nil {
			working[l.container] = make(map[uint64]int)
		}
		working[l.container][token] = len(holds)
		holds = append(holds, overlap.Hold[line]{Record: &l, From: l.at.UnixNano(), To: l.at.UnixNano(), Token: token})
	}
	return holds
}

// violations describes the holds that overlap an earlier one, or whose token is not higher.
func violations(holds []overlap.Hold[line]) (found []string) {
	var earlier overlap.Checker[line]
	for _, h := range holds {
		overlapping, outranking := earlier.Check(h)
		if overlapping.Record != nil {
			found = append(found, fmt.Sprintf("two holders: %v, and %v", overlapping.Record, h.Record))
		}
		if outranking.Record != nil {
			found = append(found, fmt.Sprintf("the token did not rise: %v, and then %v", outranking.Record, h.Record))
		}
		earlier.Add(h)
	}
	return found
}

// The checks find each violation in a log.
func TestViolations(t *testing.T) {
	for history, want := range map[string]string{
		"a billing token=1;a stopped billing token=1;b billing token=2": "",
		"a billing token=1;b billing token=2":                           "", // a has crashed
		"a billing token=1;b billing token=2;a stopped billing token=1": "two holders",
		"a billing token=1;b billing token=2;a still alive":             "two holders",
		"a billing token=2;a stopped billing token=2;b billing token=2": "the token did not rise",
	} {
		found := violations(holdsOf("billing", linesOf(history)))
		if got, _, _ := strings.Cut(strings.Join(found, ""), ":"); got != want {
			t.Errorf("%s: got %q; want %q", history, got, want)
		}
	}
}

// linesOf parses events with semicolons between them. Each begins with a letter for its container.
func linesOf(history string) (lines []line) {
	for i, event := range strings.Split(history, ";") {
		lines = append(lines, line{time.Unix(int64(i), 0), event[:1], "INFO" + event[1:]})
	}
	return lines
}
