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
	checkFlags
	lock history.Lock // applies to EDN histories
}

func newJudge() *cobra.Command {
	var f judgeFlags
	command := &cobra.Command{
		Use:   "judge FILE",
		Short: "Check a recorded history, of any lock service",
		Long: `  lockd-jepsen judge history.jsonl
  lockd-jepsen judge store/latest/history.edn --reentrant

judge says whether a recorded history is linearizable, and writes report.html.

FILE can be EDN, as Jepsen records it: maps with :process, :type and :f
(:acquire, :release), and optionally :client and :fence. Otherwise FILE has one
JSON operation per line, as lockd-jepsen test saves it:

  {"client":1,"kind":"acquire","session":7,
   "wants":[{"name":"x","mode":"exclusive"}],
   "call":10,"return":25,"status":"ok"}

(on one line; times are nanoseconds on a single clock). Omit what the service
does not report: tokens, positions, TTLs. If a session uses several locks, give
each acquire and its release a "grant" with a number of your choice. The Go type
history.Op documents all fields. "-" is standard input.

Exit codes: 0 pass, 1 violated, 2 undecided, 65 if FILE is not a history.`,
		RunE: func(command *cobra.Command, args []string) error {
			return exitCode(f.run(args[0], command.InOrStdin(), command.OutOrStdout()))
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
		return cli.Error(exitBadInput, fmt.Errorf("%s: %w", path, err))
	}
	if err := f.prepare(); err != nil {
		return err
	}
	return f.conclude(stdout, jepsen.Check(h, f.searchTime))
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
	for _, name := range []string{"history.jsonl", "history.edn", "report.html"} {
		if there, err := os.Stat(filepath.Join(f.out, name)); err == nil && os.SameFile(given, there) {
			return cli.Usagef("--out %s: would overwrite %s; give another directory", f.out, path)
		}
	}
	return nil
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
