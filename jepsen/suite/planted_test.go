//go:build root && long

package suite

import (
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

var (
	plantedPattern = flag.String("planted", "", "regexp of the faults to plant")
	tries          = flag.Int("tries", 3, "how many times each fault must be caught, each with a new seed and cluster")
)

// isLocal reports whether the fault is in the host-local backend.
func (p *plantedFault) isLocal() bool { return strings.HasPrefix(p.workload, "local/") }

// isOnCluster reports whether p.experiment can run the fault's workload.
func (p *plantedFault) isOnCluster() bool {
	return !p.isLocal() && p.workload != "pauses" && p.workload != "fleet"
}

// command returns the equivalent shell command, for a Markdown table.
func (p *plantedFault) command() string {
	text := "`lockd-jepsen run --workload " + p.workload
	if p.faults != "" {
		text += " --only '" + p.faults + "'"
	}
	text += "`"
	if p.only != "" {
		text += ", with the clients `" + p.only + "`"
	}
	if p.timeout > 0 {
		text += fmt.Sprintf(", with a timeout of %v", p.timeout)
	}
	return strings.ReplaceAll(text, "|", `\|`) // even in code spans
}

// durations returns the lengths of successive attempts to detect the fault. Runs with rig faults
// are longer, so that the cluster has time to fail and recover.
func (p *plantedFault) durations() []time.Duration {
	all := []time.Duration{2 * time.Second, 5 * time.Second, 10 * time.Second, 20 * time.Second, time.Minute}
	switch {
	case p.isLocal():
		return []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second, 40 * time.Second, time.Minute}
	case p.workload == "together": // a pause takes seconds, and about one a minute shows an expired lease
		return append([]time.Duration{15 * time.Second, 15 * time.Second}, slices.Repeat(all[4:], 8)...)
	case p.workload == "slew/daemon": // the error must accumulate before a partition
		return slices.Repeat([]time.Duration{30 * time.Second}, 8)
	case p.workload == "outage": // each run has one outage, which a session can fail to survive
		return slices.Repeat(all[2:3], 5)
	case p.workload == "loss": // each run has time for one loss
		return slices.Repeat(all[3:4], 8)
	case p.workload == "tickets": // a process takes seconds to start, and has a partition every 20 s
		return append(all[2:], time.Minute, time.Minute)
	case p.faults != "":
		return all[2:]
	case p.workload == "pauses": // pauses rarely hit a critical moment
		return append(all[2:], time.Minute, time.Minute, time.Minute)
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
	all := selected(t, func(p plantedFault) bool { return p.isOnCluster() && p.workload != "slew/daemon" })
	if len(all) == 0 {
		return
	}
	builds := make(map[string]func(*testing.T, int) string)
	unchanged := make(programs)
	for _, p := range all {
		for _, pkg := range []string{"cmd/lockd", p.clientsPackage()} {
			if pkg != "" && builds[pkg] == nil {
				builds[pkg] = planter(t, all, "./"+pkg)
				unchanged[pkg] = builds[pkg](t, overlay.None)
			}
		}
	}
	plant(t, all, unchanged, func(t *testing.T, pkg string, fault int) string { return builds[pkg](t, fault) })
}

// programs maps packages to their builds, as Options.Replace does.
type programs = map[string]string

// clientsPackage returns the program that runs the fault's clients, or "" if this process does.
func (p *plantedFault) clientsPackage() string {
	switch workloadNamed(p.workload).bed.(cluster).clients.(type) {
	case traced:
		return allProtocols
	case thirdParty:
		return thirdPartyClients
	case slowWork, queuedJobs:
		return goDriver
	}
	if p.timeout > 0 {
		return "cmd/lockd-jepsen"
	}
	return ""
}

// plant checks that each fault is caught, and that its clients find nothing in the unchanged
// programs. build returns a program with the fault at an index.
func plant(t *testing.T, all []plantedFault, unchanged programs, build func(t *testing.T, pkg string, i int) string) {
	checked := make(map[string]bool)
	for _, p := range all {
		if what := p.command(); !checked[what] {
			checked[what] = true
			t.Run("nothing/"+what, func(t *testing.T) {
				t.Parallel()
				for i, round := range p.durations()[:2] {
					require.Empty(t, p.experiment(t, unchanged, 101+i, round), "without any fault")
				}
			})
		}
	}
	printTableHead()
	for i, p := range all {
		t.Run(p.name, func(t *testing.T) {
			planted := maps.Clone(unchanged)
			switch {
			case p.language != "":
				dir := t.TempDir()
				require.NoError(t, p.mutant.CopyScripts("../..", "clients", dir))
				planted["clients"] = filepath.Join(dir, "clients")
			case p.clients:
				planted[p.clientsPackage()] = build(t, p.clientsPackage(), i)
			default:
				planted["cmd/lockd"] = build(t, "cmd/lockd", i)
			}
			t.Parallel() // after the build, so that builds do not overlap
			p.catch(t, func(seed int, round time.Duration) string { return p.experiment(t, planted, seed, round) })
		})
	}
}

func printTableHead() {
	fmt.Println("| broken | in | command | caught after | how it shows |\n|---|---|---|---|---|")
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

// catch calls run until it returns the fault's symptom, repeats that -tries times, and prints a
// table row. Each call has a new seed.
func (p *plantedFault) catch(t *testing.T, run func(seed int, round time.Duration) (shows string)) {
	t.Helper()
	var sum time.Duration
	var how []string
	for try := 1; try <= *tries; try++ {
		shows := ""
		for i, round := range p.rounds() {
			sum += round
			shows = run(100*try+1+i, round)
			if shows != "" {
				break
			}
		}
		if shows == "" {
			t.Fatalf("try %d: not caught", try)
		}
		if !slices.Contains(how, shows) {
			how = append(how, shows)
		}
	}
	mean := sum / time.Duration(*tries)
	fmt.Printf("| %s | `%s` | %s | %v | %s |\n", p.name, p.mutant[0].File, p.command(), mean.Round(time.Second),
		strings.Join(how, "; "))
}
