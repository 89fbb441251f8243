//go:build spin

package spec

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/golden"
)

var large = flag.Bool("large", false, "also check the larger bounds, for minutes")

// bounds has the definitions with which each model is checked: first the smallest, which are the
// models' defaults.
var bounds = map[string][]string{
	"takeover": {"", "-DTAKEOVERS=4 -DENTRIES=1", "-DENTRIES=3 -DTICKS=3"},
	"session":  {"", "-DRENEWALS=2", "-DTTL=1500"},
	"restore":  {"", "-DLONG_TTL=6000"},
}

// dropBounds has the definitions for the counterexamples that the defaults lack, or find slowly.
var dropBounds = map[string]string{"C2_highest": "-DRENEWALS=2 -DSTOPS=0", "C2_stale": "-DSTOPS=0"}

// A walking is a set of random walks. It has larger bounds than any that can be checked, and a
// pattern that selects the walks in which something is at stake.
type walking struct {
	walks           int
	bounds, pattern string
}

var walkings = map[string][]walking{
	"takeover": {{30, "-DTAKEOVERS=4 -DENTRIES=8 -DTERMS=5 -DTICKS=10", `now=[1-9].*start.*commit`}},
	"session": {
		{18, "-DRENEWALS=3", `grant=[1-9].*respond`},
		{8, "-DRENEWALS=2 -DSTOPS=0 -DPATIENT=1", `revives`},
	},
	"restore": {{30, "", `restore`}},
}

const walkSteps = 50

// A workspace is a copy of the models, because Spin writes next to them.
type workspace struct {
	t   *testing.T
	dir string
}

func newWorkspace(t *testing.T) workspace {
	w := workspace{t, t.TempDir()}
	require.NoError(t, os.CopyFS(w.dir, os.DirFS(".")))
	return w
}

func (w workspace) run(format string, args ...any) string {
	w.t.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	command := exec.Command(words[0], words[1:]...)
	command.Dir = w.dir
	output, err := command.CombinedOutput()
	if err != nil {
		w.t.Fatalf("%s: %v (.ci/deps spin installs Spin)\n%s", words, err, output)
	}
	return string(output)
}

// search explores a model's states, and returns their number and whether one violates its claim. A
// search that stops early for any other reason fails the test.
func (w workspace) search(model, definitions, compilerFlags, flags string) (states string, violated bool) {
	w.t.Helper()
	w.run("spin %s -a %s.pml", definitions, model)
	w.run("cc -w -DSAFETY -DNOREDUCE %s -o pan pan.c", compilerFlags)
	output := w.run("%s -E %s", filepath.Join(w.dir, "pan"), flags)
	violated = strings.Contains(output, "assertion violated") && !strings.Contains(output, "invalid array index")
	incomplete := regexp.MustCompile(`too small|not completed|out of memory|truncated`).MatchString(output)
	if !violated && (incomplete || !strings.Contains(output, "errors: 0")) {
		w.t.Fatalf("the search has failed:\n%s", output)
	}
	return regexp.MustCompile(`(\S+) states, stored`).FindStringSubmatch(output)[1], violated
}

// steps returns the lines that the model has printed.
func (w workspace) steps(format string, args ...any) []string {
	return regexp.MustCompile(`(?m)^[a-z]+[ \d]* -> .*$`).FindAllString(w.run(format, args...), -1)
}

// With all their rules, the models satisfy their claims in every state.
func TestModels(t *testing.T) {
	for model, all := range bounds {
		if !*large {
			all = all[:1]
		}
		for _, definitions := range all {
			t.Run(strings.TrimSpace(model+" "+definitions), func(t *testing.T) {
				w, start := newWorkspace(t), time.Now()
				states, violated := w.search(model, definitions, "-O2", "-m1000000 -w26")
				if violated {
					t.Fatal(strings.Join(w.steps("spin %s -T -t %s.pml", definitions, model), "\n"))
				}
				t.Logf("%s states in %v", states, time.Since(start).Round(time.Second))
			})
		}
	}
}

// Dropping any rule gives a counterexample, and the committed traces are current.
func TestTraces(t *testing.T) {
	for model := range systems {
		t.Run(model, func(t *testing.T) {
			t.Parallel()
			w := newWorkspace(t)
			var text []string
			for _, tr := range slices.Concat(w.counterexamples(model), w.walks(model)) {
				text = append(text, "# "+tr.title+"\n"+strings.Join(tr.steps, "\n")+"\n")
			}
			want := strings.Join(text, "\n")
			if golden.Rewriting() {
				require.NoError(t, os.WriteFile(tracesFile(model), []byte(want), 0o644))
			}
			got, err := os.ReadFile(tracesFile(model))
			require.NoError(t, err)
			require.Equal(t, want, string(got), "the traces are out of date: run make spec ARGS=-rewrite")
		})
	}
}

// counterexamples searches breadth first, so they are the shortest.
func (w workspace) counterexamples(model string) (all []trace) {
	for _, way := range droppable(w.t, model) {
		definitions := "-DDROP=" + way + " " + dropBounds[way]
		if _, violated := w.search(model, definitions, "-DBFS", "-w22"); !violated {
			w.t.Fatalf("the claim holds without %s", way)
		}
		all = append(all, trace{withoutRule + way, w.steps("spin %s -T -t %s.pml", definitions, model)})
	}
	return all
}

func (w workspace) walks(model string) (all []trace) {
	seed := 1
	for _, set := range walkings[model] {
		wanted := regexp.MustCompile(set.pattern)
		for end := len(all) + set.walks; len(all) < end; seed++ {
			require.Less(w.t, seed, 100*end, "too few walks match the pattern")
			steps := w.steps("spin %s -T -n%d -u5000 %s.pml", set.bounds, seed, model)
			steps = steps[:min(len(steps), walkSteps)]
			if wanted.MatchString(strings.Join(steps, " ")) {
				all = append(all, trace{fmt.Sprint("walk ", seed), steps})
			}
		}
	}
	return all
}
