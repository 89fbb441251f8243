package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
)

type judgeFlags struct {
	jepsenFlags
	lock history.Lock // applies to EDN histories
}

func newJudge() *cobra.Command {
	var f judgeFlags
	command := &cobra.Command{
		Use:   "judge FILE",
		Short: "Check a recorded history, of any lock service",
		Long: `judge checks whether a recorded history is linearizable. It needs no running
service.

FILE can be EDN, as Jepsen records it: maps with :process, :type and :f
(:acquire, :release), and optionally :client and :fence. Otherwise FILE has one
JSON operation per line, as lockd-jepsen --out saves it:

  {"client":1,"kind":"acquire","session":7,
   "wants":[{"name":"x","mode":"exclusive"}],
   "call":10,"return":25,"status":"ok"}

(on one line; times are nanoseconds on a single clock). Omit what the service
does not report: tokens, grant IDs, positions, TTLs. The Go type history.Op
documents all fields. "-" is standard input.

It exits with 0 if the history is linearizable, and with 1 if it is not, the
search timed out, or FILE is not a history.`,
		Example: `  lockd-jepsen --out /tmp/history; lockd-jepsen judge /tmp/history/history.jsonl
  lockd-jepsen judge store/latest/history.edn --reentrant
  lockd-jepsen judge --permits 2 --out /tmp/picture semaphore.edn`,
		RunE: func(command *cobra.Command, args []string) error {
			return cli.WithExitCode(f.run(args[0], command.InOrStdin(), command.OutOrStdout()))
		},
	}
	flags := command.Flags()
	flags.SortFlags = false
	flags.BoolVar(&f.lock.Reentrant, "reentrant", false, "EDN: the holder of the lock may acquire it again")
	flags.Uint32Var(&f.lock.Limit, "permits", 0,
		"EDN: the lock is a semaphore with this many permits, and each acquire takes one")
	flags.BoolVar(&f.lock.Keyed, "keyed", false, "EDN: values are [name value], and each name is a lock")
	f.addCheckFlags(flags)
	return command
}

func (f *judgeFlags) run(path string, stdin io.Reader, stdout io.Writer) error {
	if f.searchTime <= 0 {
		return cli.Usagef("--search-time must be longer than 0")
	}
	if err := f.checkOverwrite(path); err != nil {
		return err
	}
	h, err := f.read(path, stdin)
	if err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("%s: %w", path, err))
	}
	result := jepsen.Check(h, f.searchTime)
	if err := f.save(result); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	if err := printJepsen(stdout, result, f.asJSON); err != nil {
		return err
	}
	if result.Verdict != jepsen.Pass {
		return cli.Error(cli.ExitFailure, f.verdictError(result))
	}
	return nil
}

// checkOverwrite returns an error if saving the history in --out would overwrite FILE.
func (f *judgeFlags) checkOverwrite(path string) error {
	if f.out == "" || path == "-" {
		return nil
	}
	given, err := os.Stat(path)
	if err != nil {
		return nil // reading it will report the error
	}
	for _, name := range []string{"history.jsonl", "history.edn", "history.html"} {
		if there, err := os.Stat(filepath.Join(f.out, name)); err == nil && os.SameFile(given, there) {
			return cli.Usagef("--out %s: would overwrite %s; give another directory", f.out, path)
		}
	}
	return nil
}

func (f *judgeFlags) verdictError(r *jepsen.Result) error {
	switch {
	case r.Operations == 0:
		return errors.New("the history is empty")
	case r.Verdict == jepsen.Undecided:
		return errors.New("not decided in time: raise --search-time, or use each name only for some seconds when you record")
	case f.out == "":
		return errors.New("the history is not linearizable; --out DIR saves a picture of it")
	case r.HasPicture():
		return fmt.Errorf("the history is not linearizable: see %s", filepath.Join(f.out, "history.html"))
	default:
		return errors.New("the history is not linearizable")
	}
}

func (f *judgeFlags) read(path string, stdin io.Reader) (history.History, error) {
	r := stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		r = file
	}
	in := bufio.NewReader(r)
	start := firstBytes(in)
	switch {
	case strings.HasPrefix(start, `[{"`):
		return nil, errors.New("this is a JSON array: put one operation on each line, for example with jq -c '.[]'")
	case strings.HasSuffix(path, ".edn") || isEDN(start):
		return history.FromEDN(in, f.lock)
	case f.lock != (history.Lock{}):
		return nil, errors.New("--reentrant, --permits and --keyed are only for a history in EDN: in JSON each " +
			"operation has these details")
	default:
		return history.Load(in)
	}
}

// firstBytes returns the start of a file without whitespace, which in EDN includes commas.
func firstBytes(in *bufio.Reader) string {
	start, _ := in.Peek(64)
	return strings.Join(strings.FieldsFunc(string(start),
		func(r rune) bool { return strings.ContainsRune(" \t\r\n,", r) }), "")
}

// isEDN reports whether a file is EDN rather than JSON lines: it starts with a vector, a map with a
// keyword, or a comment.
func isEDN(start string) bool {
	return strings.HasPrefix(start, "[") || strings.HasPrefix(start, ";") || strings.HasPrefix(start, "{:")
}
