package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

// scoreMin is the percentage of each package's mutants that the tests must kill.
const scoreMin = 90

// mutantOptions are the flags of "mutate mutants", which main.go describes.
type mutantOptions struct {
	pkg, diff, tests string
	run, skip        regexp.Regexp
	sample           int
	slow             time.Duration
	more, list       bool
	killers          bool

	equivalent equivalents // not a flag
}

// mutants scores the selected packages, one at a time.
func (r *runner) mutants(ctx context.Context, o *mutantOptions) error {
	packages, err := r.selectMutants(ctx, o)
	if err != nil {
		return err
	}
	if o.equivalent, err = loadEquivalents(); err != nil {
		return err
	}
	if len(packages) == 0 {
		fmt.Fprintln(r.out, "no mutants are selected")
	}
	var errs []error
	for _, pkg := range slices.Sorted(maps.Keys(packages)) {
		mutants := packages[pkg]
		fmt.Fprintf(r.out, "%s: %d mutants\n", pkg, len(mutants))
		if o.list {
			continue
		}
		if o.sample > 0 && o.sample < len(mutants) {
			rand.Shuffle(len(mutants), func(i, j int) { mutants[i], mutants[j] = mutants[j], mutants[i] })
			mutants = mutants[:o.sample]
		}
		errs = append(errs, r.score(ctx, pkg, mutants, o))
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return errors.Join(errs...)
}

// selectMutants returns the mutants to test, by package.
func (r *runner) selectMutants(ctx context.Context, o *mutantOptions) (map[string][]mutant, error) {
	const goFiles = "-f={{range .GoFiles}}{{$.Dir}}/{{.}}\n{{end}}" // only those for this system
	args := append([]string{"list", "-find", goFiles}, strings.Fields(cmp.Or(o.pkg, "./..."))...)
	listed, err := command(ctx, r.root, "go", args...)
	if err != nil {
		return nil, err
	}
	var changed map[string][]int
	if o.pkg == "" || o.diff != "" {
		base := cmp.Or(o.diff, "main")
		diff, err := command(ctx, r.root, "git", "diff", "--unified=0", "--no-prefix", "--merge-base", base)
		if err != nil {
			return nil, err
		}
		changed = changedLines(diff)
	}
	var files []string
	for name := range strings.SplitSeq(listed, "\n") {
		name = filepath.ToSlash(strings.TrimPrefix(name, r.root+string(filepath.Separator)))
		if name != "" && !strings.HasSuffix(name, ".pb.go") && (changed == nil || changed[name] != nil) {
			files = append(files, name)
		}
	}
	all, err := r.generate(ctx, files, o.more)
	packages := map[string][]mutant{}
	for _, m := range all {
		if r.only.MatchString(m.String()) && (changed == nil || slices.Contains(changed[m.File], m.line)) {
			pkg := "./" + path.Dir(m.File)
			packages[pkg] = append(packages[pkg], m)
		}
	}
	return packages, err
}

// A tracedTest is a test that passes without a mutant.
type tracedTest struct {
	overlay.Test
	took, cpu time.Duration
	reached   map[int]bool   // the mutants that could change its outcome
	kills     map[string]int // by file of the mutant; guarded by the mutex in score
}

// trace runs each selected test without a mutant. It leaves out tests that fail or are slow, which
// can only lower the score.
func (r *runner) trace(ctx context.Context, pkg string, o *mutantOptions) ([]*tracedTest, error) {
	if _, err := os.Stat(r.binaries[pkg]); errors.Is(err, os.ErrNotExist) {
		return nil, nil // the package has no test files
	}
	listed, err := command(ctx, filepath.Join(r.root, pkg), r.binaries[pkg], "-test.list=^(Test|Fuzz|Example)")
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(strings.Fields(listed), func(name string) bool {
		return !o.run.MatchString(name) || o.skip.MatchString(name)
	})
	tests, errs := make([]*tracedTest, len(names)), make([]error, len(names))
	r.each(ctx, len(names), func(i int) {
		t := overlay.Test{Package: pkg, Name: names[i]}
		binary := filepath.Join(r.scratch, fmt.Sprint("trace", i, ".test"))
		errs[i] = overlay.Select(r.binaries[pkg], binary, overlay.Trace)
		if errs[i] != nil {
			return
		}
		defer os.Remove(binary)
		switch got, reached := r.test(ctx, binary, t, o.slow), overlay.Reached(binary); {
		case got.timedOut:
			fmt.Fprintf(r.out, "leaving out %s: it takes more than %v\n", t.Name, o.slow)
		case got.err != nil:
			fmt.Fprintf(r.out, "leaving out %s: it fails without a mutant\n%.500s\n", t.Name, got.output)
		default:
			tests[i] = &tracedTest{t, got.took, got.cpu, reached, map[string]int{}}
		}
	})
	return slices.DeleteFunc(tests, func(t *tracedTest) bool { return t == nil }), errors.Join(errs...)
}

// cost orders the tests for a mutant in file: first those that are cheap or have killed other
// mutants there. CPU time counts most, because it hardly depends on the machine's load.
func (t *tracedTest) cost(file string) time.Duration {
	return (t.cpu + t.took/10) / time.Duration(1+10*t.kills[file])
}

// score tests the mutants of a package and prints those that are not killed. It returns an error if
// the score is below scoreMin. Mutants that no test reaches count as survivors. Those that do not
// compile, and survivors that are listed as equivalent, do not count.
func (r *runner) score(ctx context.Context, pkg string, mutants []mutant, o *mutantOptions) error {
	start := time.Now()
	edits := make([]overlay.Mutant, len(mutants))
	for i, m := range mutants {
		edits[i] = overlay.Mutant{m.Edit}
	}
	testPackages := append([]string{pkg}, strings.Fields(o.tests)...)
	if strings.HasPrefix(pkg, "./fsm/") && !slices.Contains(testPackages, "./fsm") {
		testPackages = append(testPackages, "./fsm") // its storybooks and models test the packages below it
	}
	if err := r.build(ctx, edits, testPackages); err != nil {
		return err
	}
	var tests []*tracedTest
	for _, pkg := range testPackages {
		traced, err := r.trace(ctx, pkg, o)
		if err != nil {
			return err
		}
		tests = append(tests, traced...)
	}
	fmt.Fprintf(r.out, "%s: built and traced %d tests in %v\n", pkg, len(tests), time.Since(start).Round(time.Second))
	var mu sync.Mutex // guards the counts, the errors, and the kills of the tests
	var killed, survived, equivalent, invalid int
	var errs []error
	r.each(ctx, len(mutants), func(i int) {
		m, alone := &mutants[i], r.schemata.Alone(i)
		reaching := slices.DeleteFunc(slices.Clone(tests), func(t *tracedTest) bool { return !alone && !t.reached[i] })
		mu.Lock()
		slices.SortFunc(reaching, func(a, b *tracedTest) int { return cmp.Compare(a.cost(m.File), b.cost(m.File)) })
		mu.Unlock()
		killer, err := r.kill(ctx, i, reaching)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, errInvalid) || r.schemata.Invalid[i] != "":
			invalid++
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", m, err))
		case killer != nil:
			killed++
			killer.kills[m.File]++
			if o.killers {
				fmt.Fprintf(r.out, "%s was killed by %s\n", m, killer.Name)
			}
		case o.equivalent.reason(m) != "":
			equivalent++
			fmt.Fprintf(r.out, "%s is equivalent: %s\n", m, o.equivalent.reason(m))
		default:
			survived++
			fmt.Fprintf(r.out, "%s survived %d tests: %s\n", m, len(reaching), m.source)
		}
	})
	score := 100.0
	if survived > 0 {
		score = 100 * float64(killed) / float64(killed+survived)
	}
	fmt.Fprintf(r.out, "%s: %.1f %% killed: %d killed, %d survived; not counted: %d equivalent, %d do not compile\n",
		pkg, score, killed, survived, equivalent, invalid)
	if score < scoreMin {
		errs = append(errs, fmt.Errorf("%s: fewer than %d %% of the mutants were killed", pkg, scoreMin))
	}
	return errors.Join(errs...)
}

// kill returns the first test that detects mutant i, or nil.
func (r *runner) kill(ctx context.Context, i int, tests []*tracedTest) (*tracedTest, error) {
	binaries := map[string]string{}
	for _, t := range tests {
		if binaries[t.Package] == "" {
			binary, err := r.activate(ctx, t.Package, i)
			if err != nil {
				return nil, err
			}
			defer os.Remove(binary)
			binaries[t.Package] = binary
		}
		if r.detects(ctx, binaries[t.Package], t.Test, t.took) {
			return t, nil
		}
	}
	return nil, nil
}
