package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
)

const (
	// inputSizeMax is about a million operations. A default run of lockd-jepsen test records 6,000.
	inputSizeMax = 256 << 20
	chunkSize    = 1 << 20
)

var errTooLarge = fmt.Errorf("larger than %d MiB: check that it is a history, or record a shorter one",
	inputSizeMax>>20)

type judgeFlags struct {
	checkFlags
	lock history.Lock // applies to Jepsen's events
}

func newJudge() *cobra.Command {
	var f judgeFlags
	command := &cobra.Command{
		Use:   "judge FILE",
		Short: "Check a recorded history, of any lock service",
		Long: `  lockd-jepsen judge history.jsonl
  lockd-jepsen judge store/latest/history.edn --reentrant

judge says whether a correct lock service could have produced a recorded
history, and writes report.html. It recognizes these formats by their content:

- history.jsonl, as lockd-jepsen test saves it, has one operation per line:

    {"client":1,"kind":"acquire","session":7,
     "wants":[{"name":"x","mode":"exclusive"}],
     "call":10,"return":25,"status":"ok"}

  Times are nanoseconds on a single clock. Omit what the service does not
  report: tokens, positions, TTLs. If a session uses several locks, give each
  acquire and its release a "grant" with a number of your choice. The Go type
  history.Op documents all fields.
- holds.jsonl has one line for each interval in which a client relied on a lock:

    {"client":1,"name":"x","token":33,"from":25,"to":40}

- trace.json has the records of clients of several protocols.
- Jepsen's events, in EDN or in elle-cli's JSON, are maps with :process, :type
  and :f (:acquire, :release), and optionally :client and :fence.

"-" is standard input. A history has at most 256 MiB.

Exit codes: 0 pass, 1 violated, 2 undecided, 65 if FILE is not a history.`,
		RunE: func(command *cobra.Command, args []string) error {
			return exitCode(f.run(args[0], command.InOrStdin(), command.OutOrStdout()))
		},
	}
	flags := command.Flags()
	flags.SortFlags = false
	flags.BoolVar(&f.lock.Reentrant, "reentrant", false, "Jepsen: the holder of the lock may acquire it again")
	flags.Uint32Var(&f.lock.Limit, "permits", 0,
		"Jepsen: the lock is a semaphore with this many permits, and each acquire takes one")
	flags.BoolVar(&f.lock.Keyed, "keyed", false, "Jepsen: values are [name value], and each name is a lock")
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
	check, err := f.load(path, stdin)
	if err != nil {
		return cli.Error(exitBadInput, fmt.Errorf("%s: %w", path, err))
	}
	if err := f.prepare(); err != nil {
		return err
	}
	return f.conclude(stdout, check())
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
	for _, name := range []string{"history.jsonl", "history.edn", "holds.jsonl", "trace.json", "report.html"} {
		if there, err := os.Stat(filepath.Join(f.out, name)); err == nil && os.SameFile(given, there) {
			return cli.Usagef("--out %s: would overwrite %s; give another directory", f.out, path)
		}
	}
	return nil
}

// load reads and validates a file, and returns the check for its format.
func (f *judgeFlags) load(path string, stdin io.Reader) (check func() *jepsen.Result, err error) {
	text, err := readInput(path, stdin)
	if err != nil {
		return nil, err
	}
	format, err := history.FormatOf(text)
	if err != nil {
		return nil, err
	}
	if format != history.JepsenFormat && f.lock != (history.Lock{}) {
		return nil, errors.New("omit --reentrant, --permits and --keyed: only Jepsen's events lack these details")
	}
	in := bytes.NewReader(text)
	var h history.History
	switch format {
	case history.HoldsFormat:
		holds, err := history.LoadHolds(in)
		return func() *jepsen.Result { return jepsen.CheckHolds(holds) }, err
	case history.TraceFormat:
		trace, err := history.LoadTrace(in)
		return func() *jepsen.Result { return jepsen.CheckTrace(&trace) }, err
	case history.JepsenFormat:
		h, err = history.FromJepsen(in, f.lock)
	case history.OpsFormat:
		h, err = history.Load(in)
	}
	return func() *jepsen.Result { return jepsen.Check(h, f.searchTime) }, err
}

// readInput returns the text of a file, or of stdin if path is "-".
func readInput(path string, stdin io.Reader) ([]byte, error) {
	if path == "-" {
		return readText(stdin, inputSizeMax)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Size() > inputSizeMax {
		return nil, errTooLarge
	}
	return readText(file, inputSizeMax) // it might be a pipe
}

// readText is not io.ReadAll, which would copy even an input that is too large, and so need twice
// sizeMax of memory to refuse it.
func readText(in io.Reader, sizeMax int) ([]byte, error) {
	var chunks [][]byte
	for size := 0; ; {
		chunk := make([]byte, chunkSize)
		n, err := io.ReadFull(in, chunk)
		chunks, size = append(chunks, chunk[:n]), size+n
		switch {
		case size > sizeMax:
			return nil, errTooLarge
		case err == io.EOF, err == io.ErrUnexpectedEOF:
			return setting.Text("the history", bytes.Join(chunks, nil))
		case err != nil:
			return nil, err
		}
	}
}
