//go:build root && long

package suite_test

import (
	"cmp"
	"context"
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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

var (
	plantedPattern = flag.String("planted", "", "regexp of the faults to plant")
	tries          = flag.Int("tries", 3, "how many times each fault must be caught, each with a new seed and cluster")
)

// isTraced reports whether the command allprotocols runs the workload's clients.
func (p *plantedFault) isTraced() bool {
	return p.workload == together || p.workload == loss || p.workload == background
}

// command returns the equivalent shell command.
func (p *plantedFault) command() string {
	text := "lockd-jepsen test --workload " + p.workload
	if p.isLocal() {
		text = "make jepsen WORKLOAD=local/" + p.workload
	}
	if protocolOf(p.workload) != nil || p.workload == background {
		text = "make jepsen WORKLOAD=" + p.workload
	}
	if p.workload == together {
		text = "make jepsen WORKLOAD=together ARGS=-clients=" + cmp.Or(p.language, "cached")
	}
	if p.only != "" {
		text = fmt.Sprintf(`make jepsen WORKLOAD=%s ARGS='-clients="%s"'`, p.workload,
			strings.NewReplacer("|", `\|`, "$", "$$").Replace(p.only))
	}
	if p.faults != "" {
		// A Markdown table needs bars escaped, even in code spans.
		text = fmt.Sprintf(`make jepsen WORKLOAD=%s ARGS='-only="%s"'`, p.workload, strings.ReplaceAll(p.faults, "|", `\|`))
	}
	if p.timeout > 0 {
		text += fmt.Sprintf(" --timeout %v", p.timeout)
	}
	text = "`" + text + "`"
	if p.paused {
		text += " twice, with `--resource`; one is paused occasionally"
	}
	return text
}

// durations returns the lengths of successive attempts to detect the fault. Runs with rig faults
// are longer, so that the cluster has time to fail and recover.
func (p *plantedFault) durations() []time.Duration {
	all := []time.Duration{2 * time.Second, 5 * time.Second, 10 * time.Second, 20 * time.Second, time.Minute}
	switch {
	case p.isLocal():
		return []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second, 40 * time.Second, time.Minute}
	case p.workload == together: // a pause takes seconds, and about one a minute shows an expired lease
		return append([]time.Duration{15 * time.Second, 15 * time.Second}, slices.Repeat(all[4:], 8)...)
	case p.workload == slewDaemon: // the error must accumulate before a partition
		return slices.Repeat([]time.Duration{30 * time.Second}, 8)
	case p.workload == loss: // each run has time for one loss
		return slices.Repeat(all[3:4], 8)
	case p.faults != "":
		return all[2:]
	case p.paused: // pauses rarely hit a critical moment
		return append(all, time.Minute, time.Minute, time.Minute)
	}
	return all
}

// rareRepeats is how often the runs for a rare fault are repeated. If it escapes one series in
// three, it escapes all of them less than once in 700 tries.
const rareRepeats = 6

// rounds returns the lengths of all runs after which the fault counts as undetected.
func (p *plantedFault) rounds() []time.Duration {
	if p.rare {
		return slices.Repeat(p.durations(), rareRepeats)
	}
	return p.durations()
}

// TestPlanted is a mutation test of the suite. It plants faults in lockd one at a time, and checks
// that real clients detect each one and find nothing in an unmodified build. It prints a table.
// Each fault has its own cluster, and -parallel says how many run at a time.
func TestPlanted(t *testing.T) {
	t.Parallel()
	if *rootless {
		plantRootless(t)
		return
	}
	all := selected(t, func(p plantedFault) bool {
		return !p.isLocal() && p.workload != fleet && p.workload != slewDaemon
	})
	if len(all) == 0 {
		return
	}
	build := planter(t, all, "./cmd/lockd")
	unchanged := build(t, overlay.None)
	clients := plantClients(t, all)
	checked := make(map[string]bool)
	for _, p := range all {
		if what := p.command(); !checked[what] {
			checked[what] = true
			t.Run("nothing/"+what, func(t *testing.T) {
				t.Parallel()
				checkBaseline(t, p, unchanged, clients(t, p, overlay.None))
			})
		}
	}
	fmt.Println("| broken | in | command | caught after | how it shows |\n|---|---|---|---|---|")
	for i, p := range all {
		t.Run(p.name, func(t *testing.T) {
			server, client := unchanged, clients(t, p, overlay.None)
			switch {
			case p.language != "": // runLanguage plants it
			case p.clients:
				client = clients(t, p, i)
			default:
				server = build(t, i)
			}
			t.Parallel() // after the build, so that builds do not overlap
			checkCaught(t, p, server, client)
		})
	}
}

// plantClients builds the programs that run the workloads of these faults. It returns a function
// that returns the program for p's workload, with a fault or none.
func plantClients(t *testing.T, all []plantedFault) func(t *testing.T, p plantedFault, fault int) string {
	t.Helper()
	program := func(p plantedFault) string {
		if p.isTraced() {
			return "./jepsen/internal/clients/allprotocols"
		}
		return "./cmd/lockd-jepsen"
	}
	builds := make(map[string]func(*testing.T, int) string)
	unchanged := make(map[string]string)
	for _, p := range all {
		if name := program(p); builds[name] == nil {
			builds[name] = planter(t, all, name)
			unchanged[name] = builds[name](t, overlay.None)
		}
	}
	return func(t *testing.T, p plantedFault, fault int) string {
		if fault == overlay.None {
			return unchanged[program(p)]
		}
		return builds[program(p)](t, fault)
	}
}

// planter builds a program once with all these faults. It returns a function that writes a copy
// with one of them active, or none, and returns its path.
func planter(t *testing.T, all []plantedFault, program string) func(t *testing.T, fault int) string {
	t.Helper()
	mutants := make([]overlay.Mutant, len(all))
	for i, p := range all {
		if !p.mutant.InScript() {
			mutants[i] = p.mutant
		}
	}
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	schemata, err := overlay.NewSchemata(root, t.TempDir(), mutants)
	require.NoError(t, err)
	combined := filepath.Join(t.TempDir(), "combined")
	require.NoError(t, schemata.Build(t.Context(), "build", "-o", combined, program))
	return func(t *testing.T, fault int) string {
		if why := schemata.Invalid[fault]; why != "" {
			t.Fatalf("the fault does not compile: %s", why)
		}
		binary := filepath.Join(t.TempDir(), filepath.Base(program))
		if fault != overlay.None && schemata.Alone(fault) {
			require.NoError(t, schemata.BuildAlone(t.Context(), fault, "build", "-o", binary, program))
		} else {
			require.NoError(t, overlay.Select(combined, binary, fault))
		}
		return binary
	}
}

// selected returns the faults that -planted selects among those that match.
func selected(t *testing.T, match func(plantedFault) bool) []plantedFault {
	t.Helper()
	pattern, err := regexp.Compile(*plantedPattern)
	require.NoError(t, err)
	all, _ := plantedFaults(t)
	all = slices.DeleteFunc(all, func(p plantedFault) bool { return !pattern.MatchString(p.name) })
	if len(all) == 0 {
		t.Fatalf("no fault matches %q", *plantedPattern)
	}
	return slices.DeleteFunc(all, func(p plantedFault) bool { return !match(p) })
}

// checkBaseline checks that the clients find nothing without a fault.
func checkBaseline(t *testing.T, p plantedFault, nodes, clients string) {
	e := startExperiment(t, p, nodes, clients, 1)
	e.mutant = nil // or runLanguage would apply it
	for _, round := range p.durations()[:2] {
		if shows := e.run(t, round); shows != "" {
			t.Fatalf("without any fault: %s\n%s", shows, e.logTails(t))
		}
	}
}

// checkCaught runs clients until they detect the fault in one of the programs, several times.
func checkCaught(t *testing.T, p plantedFault, nodes, clients string) {
	p.catch(t, func(seed int) (func(time.Duration) string, func()) {
		e := startExperiment(t, p, nodes, clients, seed)
		return func(round time.Duration) string { return e.run(t, round) }, func() { e.stop(t) }
	})
}

// catch runs clients until they detect the fault, repeats that -tries times, and prints a table
// row. start sets up one try: run runs the clients and returns the symptom or "", and stop cleans
// up.
func (p *plantedFault) catch(t *testing.T, start func(seed int) (run func(time.Duration) string, stop func())) {
	t.Helper()
	var sum time.Duration
	var how []string
	for seed := 1; seed <= *tries; seed++ {
		run, stop := start(seed)
		shows := ""
		for _, round := range p.rounds() {
			sum += round
			shows = run(round)
			if shows != "" {
				break
			}
		}
		stop()
		if shows == "" {
			t.Fatalf("seed %d: not caught", seed)
		}
		if !slices.Contains(how, shows) {
			how = append(how, shows)
		}
	}
	mean := sum / time.Duration(*tries)
	fmt.Printf("| %s | `%s` | %s | %v | %s |\n", p.name, p.mutant[0].File, p.command(), mean.Round(time.Second),
		strings.Join(how, "; "))
}

// An experiment runs clients against a cluster that might have a planted fault.
type experiment struct {
	plantedFault
	nodes   nodes  // nil once it is stopped
	dir     string // each node's log is NODE/log
	lockd   string // the nodes' binary
	clients string // the clients' binary
	seed    int
	runs    int
}

// nodes is a cluster, either in the rig or on loopback.
type nodes interface {
	Endpoints() string
	// Command returns a command that can reach the nodes.
	Command(ctx context.Context, args ...string) *exec.Cmd
	// Ready waits until every node has caught up with a leader.
	Ready(ctx context.Context) error
	Close() error
}

func startExperiment(t *testing.T, p plantedFault, binary, clients string, seed int) *experiment {
	t.Helper()
	e := &experiment{plantedFault: p, lockd: binary, clients: clients, seed: seed, dir: t.TempDir()}
	if p.faults != "" {
		e.nodes = startRig(t, e.dir, binary)
	} else {
		e.nodes = startLoopback(t, e.dir, binary)
	}
	t.Cleanup(func() { e.stop(t) })
	if err := e.awaitReady(); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, e.logTails(t))
	}
	return e
}

// stop stops the nodes. It is idempotent.
func (e *experiment) stop(t *testing.T) {
	t.Helper()
	if e.nodes == nil {
		return
	}
	assert.NoError(t, e.nodes.Close())
	e.nodes = nil
}

// readyTimeout is long enough for several elections.
const readyTimeout = 30 * time.Second

func (e *experiment) awaitReady() error {
	ctx, done := context.WithTimeout(context.Background(), readyTimeout)
	defer done()
	return e.nodes.Ready(ctx)
}

// logs returns the log of each node.
func (e *experiment) logs(t *testing.T) (all []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(e.dir, "*", "log"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no logs in %s: %v", e.dir, err)
	}
	for _, file := range files {
		log, err := os.ReadFile(file)
		assert.NoError(t, err)
		all = append(all, string(log))
	}
	return all
}

// logTails returns the last lines of each log.
func (e *experiment) logTails(t *testing.T) (text string) {
	t.Helper()
	for _, log := range e.logs(t) {
		lines := strings.Split(strings.TrimSpace(log), "\n")
		text += strings.Join(lines[max(0, len(lines)-10):], "\n") + "\n\n"
	}
	return text
}
