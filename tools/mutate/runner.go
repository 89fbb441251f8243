package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

// A runner builds test binaries with mutants, and runs single tests.
type runner struct {
	only     regexp.Regexp
	parallel int
	args     string // for the test binaries
	out      io.Writer

	root     string
	scratch  string
	sandbox  []string // the command that a test binary runs under
	schemata *overlay.Schemata
	binaries map[string]string // by package: its tests, with all mutants and none selected

	tags string // the build tags of the tests
}

// open prepares the runner for the module at root.
func (r *runner) open(root string) (err error) {
	if r.root, err = filepath.Abs(root); err != nil {
		return err
	}
	r.sandbox = r.findSandbox()
	r.scratch, err = os.MkdirTemp("", "f") // short, because tests create Unix sockets below it
	if err != nil {
		return err
	}
	return os.Chmod(r.scratch, 0o755) // some tests run as another user
}

// findSandbox returns the command to run tests under. A mutant can allocate without end, write into
// the source tree, or send signals to the wrong processes. The PID namespace also ends the servers
// that a killed test leaves behind, even those in process groups of their own.
func (r *runner) findSandbox() []string {
	const limited = `ulimit -d 2000000 2>/dev/null; "$@"; exit $?` // the shell stays, to reap orphans
	sandbox := []string{"unshare", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if os.Getuid() != 0 {
		sandbox = append(sandbox, "--map-current-user", "--keep-caps")
	}
	sandbox = append(sandbox, "sh", "-c", `mount -o bind,ro "$0" "$0" && cd "$PWD" || exit; `+limited, r.root)
	if exec.Command(sandbox[0], append(sandbox[1:], "true")...).Run() == nil {
		return sandbox
	}
	fmt.Fprintln(r.out, "warning: no namespaces: mutants can change the source tree and kill other processes")
	return []string{"sh", "-c", limited, "sh"}
}

func (r *runner) close() { _ = os.RemoveAll(r.scratch) }

// build compiles the tests of the packages with all mutants.
func (r *runner) build(ctx context.Context, mutants []overlay.Mutant, packages []string) (err error) {
	if r.schemata, err = overlay.NewSchemata(r.root, r.scratch, mutants); err != nil {
		return err
	}
	r.binaries = map[string]string{}
	for i, pkg := range packages {
		r.binaries[pkg] = filepath.Join(r.scratch, fmt.Sprint(i, ".test"))
		if err := r.schemata.Build(ctx, "test", r.compile(pkg, r.binaries[pkg])...); err != nil {
			return err
		}
	}
	return nil
}

// compile returns the arguments with which go test compiles the tests of pkg.
func (r *runner) compile(pkg, binary string) []string {
	arguments := []string{"-c", "-vet=off", "-o", binary}
	if r.tags != "" {
		arguments = append(arguments, "-tags="+r.tags)
	}
	return append(arguments, pkg)
}

var errInvalid = errors.New("does not compile")

// activate writes the tests of pkg with mutant i active. The caller removes the binary.
func (r *runner) activate(ctx context.Context, pkg string, i int) (binary string, err error) {
	binary = fmt.Sprintf("%s%d.test", strings.TrimSuffix(r.binaries[pkg], "test"), i)
	if why := r.schemata.Invalid[i]; why != "" {
		return "", fmt.Errorf("%w: %s", errInvalid, why)
	}
	if !r.schemata.Alone(i) {
		return binary, overlay.Select(r.binaries[pkg], binary, i)
	}
	err = r.schemata.BuildAlone(ctx, i, "test", r.compile(pkg, binary)...)
	if err != nil && strings.Contains(err.Error(), ".go:") {
		return "", fmt.Errorf("%w: %w", errInvalid, err)
	}
	return binary, err
}

// A result describes one run of a test.
type result struct {
	err       error // nil if the test passed
	timedOut  bool
	took, cpu time.Duration
	output    string
}

// baselineTimeout limits a test that runs without a mutant.
const baselineTimeout = 2 * time.Minute

// test runs one test in its package's directory, and then kills all processes that it has started.
func (r *runner) test(ctx context.Context, binary string, t overlay.Test, timeout time.Duration) result {
	tmp, err := os.MkdirTemp(r.scratch, "")
	if err != nil {
		panic(err) // must not count as a failed test
	}
	defer os.RemoveAll(tmp)
	_ = os.Chmod(tmp, 0o777)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	args := slices.Concat(r.sandbox[1:], []string{binary, "-test.failfast", "-test.run=^" + t.Name + "$"},
		strings.Fields(r.args))
	cmd := exec.CommandContext(ctx, r.sandbox[0], args...)
	cmd.Dir = filepath.Join(r.root, t.Package)
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp, "SHRINK=1ms", "RAPID_NOFAILFILE=1") // any counterexample will do
	var output head
	cmd.Stdout = &output
	cmd.Stderr = &output
	cmd.WaitDelay = time.Second
	killGroup := inProcessGroup(cmd)
	start := time.Now()
	err = cmd.Run()
	killGroup()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	got := result{err: err, timedOut: err != nil && ctx.Err() != nil, took: time.Since(start), output: string(output)}
	if state := cmd.ProcessState; state != nil {
		got.cpu = state.UserTime() + state.SystemTime()
	}
	return got
}

// A head keeps the start of the output. A mutant can print without end.
type head []byte

func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), 4096-len(*h))]...)
	return len(p), nil
}

// detects reports whether a test, which takes the time baseline without a mutant, fails with the
// mutant in binary. Tests also fail or time out on a busy machine, so a failure counts only if it
// happens twice, and a timeout only if the test then passes in a third of the time without the
// mutant.
func (r *runner) detects(ctx context.Context, binary string, t overlay.Test, baseline time.Duration) bool {
	timeout := 2*time.Second + 5*baseline
	for failures := 0; ctx.Err() == nil && timeout < 5*baselineTimeout; {
		switch got := r.test(ctx, binary, t, timeout); {
		case got.err == nil:
			return false
		case !got.timedOut:
			failures++
			if failures == 2 {
				return true
			}
		case r.test(ctx, r.binaries[t.Package], t, timeout/3).err == nil:
			return true
		default:
			timeout *= 3
		}
	}
	return false
}

// each calls f with 0 to n-1, r.parallel at a time, until ctx is done.
func (r *runner) each(ctx context.Context, n int, f func(i int)) {
	slots := make(chan struct{}, max(1, r.parallel))
	var calls sync.WaitGroup
	for i := 0; i < n && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			f(i)
		})
	}
	calls.Wait()
}
