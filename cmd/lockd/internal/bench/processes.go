package bench

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
)

func (f *benchFlags) measureInProcesses(
	ctx context.Context, p loadgen.Plan, stderr io.Writer,
) (_ loadgen.Result, err error) {
	plans, err := p.Split(f.processes)
	if err != nil {
		return loadgen.Result{}, cli.Usagef("%w", err)
	}
	var workers []loadgen.Worker
	for range plans {
		w, process, startErr := f.start(stderr)
		if startErr != nil {
			return loadgen.Result{}, startErr
		}
		defer func() {
			_ = w.In.Close() // makes the process exit
			err = errors.Join(err, process.Wait())
		}()
		workers = append(workers, w)
	}
	return loadgen.RunInWorkers(ctx, plans, workers)
}

func (f *benchFlags) start(stderr io.Writer) (loadgen.Worker, *exec.Cmd, error) {
	path, err := os.Executable()
	if err != nil {
		return loadgen.Worker{}, nil, err
	}
	c := exec.Command(path, "bench", "--worker", "--background-release="+strconv.FormatBool(f.options.BackgroundRelease))
	c.Args[0] = os.Args[0]
	c.Stderr = cli.Direct(stderr)
	c.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LOCKD_") })
	c.Env = f.Inherit(c.Env) // unlike a command line, this hides a password in a URL from other users
	in, err := c.StdinPipe()
	if err != nil {
		return loadgen.Worker{}, nil, err
	}
	out, err := c.StdoutPipe()
	if err != nil {
		return loadgen.Worker{}, nil, err
	}
	return loadgen.Worker{In: in, Out: out}, c, c.Start()
}

// work is the main function of a worker. It ignores Ctrl-C, which goes to the whole process
// group: the parent stops the worker by closing its input.
func (f *benchFlags) work(command *cobra.Command) error {
	signal.Ignore(os.Interrupt, syscall.SIGHUP)
	err := loadgen.Work(command.Context(), command.InOrStdin(), command.OutOrStdout(), f.dial(command.Context()))
	if err != nil {
		return cli.Error(cli.ExitFailure, nil) // the parent prints the error
	}
	return nil
}
