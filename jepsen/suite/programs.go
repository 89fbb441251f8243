//go:build linux

package suite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/test/kit/launcher"
)

// sourceRoot returns the source tree that contains the working directory.
var sourceRoot = sync.OnceValues(func() (string, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", errors.New("go is not in PATH")
	}
	out, err := exec.Command("go", "list", "-m", "-f={{.Dir}}", "github.com/lockd-io/lockd").Output()
	root := string(bytes.TrimSpace(out))
	if err != nil || root == "" {
		return "", errors.New("the working directory is not in one")
	}
	return root, nil
})

// Source returns the absolute path of a directory in the source tree. The workload must have
// needSource.
func (r *Run) Source(dir string) string {
	if replacement, ok := r.Replace[dir]; ok {
		return replacement
	}
	root, _ := sourceRoot() // Workload.Check has reported the error
	return filepath.Join(root, dir)
}

// Build builds a package of the source tree, such as "cmd/lockd", with flags of go build. It
// returns the path of the program, which lasts until the run ends.
func (r *Run) Build(ctx context.Context, pkg string, flags ...string) (program string, err error) {
	if replacement, ok := r.Replace[pkg]; ok {
		return replacement, nil
	}
	return r.buildFrom(ctx, r.Source("."), pkg, flags...)
}

func (r *Run) buildFrom(ctx context.Context, root, pkg string, flags ...string) (program string, err error) {
	r.Logf("building %s", filepath.Join(root, pkg))
	dir, err := os.MkdirTemp(r.Scratch, "build-")
	if err != nil {
		return "", err
	}
	program = filepath.Join(dir, filepath.Base(pkg))
	args := slices.Concat([]string{"build", "-C", root}, flags, []string{"-o", program, "./" + pkg})
	if out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", pkg, err, out)
	}
	return program, nil
}

// A program is a process that runs clients, and prints their records.
type program struct {
	*launcher.Process
	run     *Run
	name    string
	records string // the file with its standard output
}

// startProgram starts a command, which is killed at the end of the run if it has not exited.
func (r *Run) startProgram(name string, cmd *exec.Cmd) (*program, error) {
	records, err := os.CreateTemp(r.Scratch, "records-")
	if err != nil {
		return nil, err
	}
	defer records.Close()
	cmd.Stdout = records
	process, err := launcher.Start(cmd)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	r.Defer(func() error {
		process.Kill()
		return nil
	})
	return &program{Process: process, run: r, name: name, records: records.Name()}, nil
}

// exitTimeout is how long clients may take to finish their work after an interrupt.
const exitTimeout = 3 * time.Minute

// stop interrupts the program, and returns what wait does.
func (p *program) stop() (records *bytes.Buffer, err error) {
	p.Signal(os.Interrupt)
	return p.wait()
}

// wait waits until the program has exited, and returns its standard output. A failure is a doubt,
// because the records so far can still show a violation.
func (p *program) wait() (records *bytes.Buffer, err error) {
	select {
	case <-p.Exited():
		if !p.Cmd.ProcessState.Success() {
			p.run.Doubt("%s failed: %v\n%s", p.name, p.Cmd.ProcessState, &p.Stderr)
		}
	case <-time.After(exitTimeout):
		p.Kill()
		p.run.Doubt("%s did not exit within %v\n%s", p.name, exitTimeout, &p.Stderr)
	}
	text, err := os.ReadFile(p.records)
	return bytes.NewBuffer(text), err
}
