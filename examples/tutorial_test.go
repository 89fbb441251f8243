//go:build linux

package examples_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// TestTutorial follows the page from top to bottom, in an empty directory. It uses each code
// block once: it saves the files, runs the commands, and waits for the output that the page shows.
func TestTutorial(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	r := newReader(t)
	r.run(r.next("sh")) // creates the module
	r.dir = filepath.Join(r.dir, "billing")
	r.save("invoices.go")
	r.save("report.go")
	r.save("main.go")
	r.build(r.next("sh"))

	alone := r.start(r.next("sh"))
	r.await(r.next("text"), alone)
	r.interrupt(alone, r.next("text"))

	r.save("invoices_test.go")
	r.expect(r.run(r.next("sh")), r.next("text"))

	r.run(r.next("sh")) // writes fleet.env
	var fleet []*servers.Process
	for line := range strings.Lines(r.next("sh")) {
		fleet = append(fleet, r.start(line))
	}
	first := r.await(r.next("text"), fleet...)
	r.await(r.next("text"), fleet...) // a report
	r.inspect(r.next("sh"), r.next("text"))

	require.NoError(t, os.WriteFile(filepath.Join(r.dir, "worker.py"), []byte(r.next("python")), 0o600))
	r.expect(r.run(". ./fleet.env\n"+r.next("sh")), r.next("text"))

	r.freeze(first)
	second := r.await(r.next("text"), without(fleet, first)...)
	first.Signal(syscall.SIGCONT)
	r.await(r.next("text"), first) // the fence rejects its write

	fleet = without(fleet, second)
	first.Stderr.Take() // it has led before, and might lead again
	r.interrupt(second, r.next("text"))
	r.await(r.next("text"), fleet...)
	for _, replica := range fleet {
		r.interrupt(replica, "left the fleet")
	}
	duplicates := r.run(r.next("sh"))
	if want := r.next("text"); strings.TrimSpace(duplicates) != want {
		t.Errorf("got %s duplicate invoices; want %s", duplicates, want)
	}
	require.Empty(t, r.blocks, "want a step for each of the remaining blocks: %q", r.blocks)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func without(all []*servers.Process, one *servers.Process) []*servers.Process {
	return slices.DeleteFunc(slices.Clone(all), func(p *servers.Process) bool { return p == one })
}

// A reader follows the tutorial.
type reader struct {
	t      *testing.T
	blocks []markdown.Block // the remaining ones
	clone  string
	dir    string
	env    []string
}

func newReader(t *testing.T) *reader {
	clone, err := filepath.Abs("..")
	require.NoError(t, err)
	// The reader's module is built from the module cache. Its workspace needs two older ones too.
	kit.Run(t, "go", "mod", "download")
	kit.Run(t, "go", "mod", "download", "github.com/hashicorp/go-msgpack", "github.com/hashicorp/raft-boltdb")
	changes := []string{
		"/path/to/lockd/bin/lockd", servers.Program(t),
		"/path/to/lockd", clone,
		"go mod tidy", "go mod tidy -e", // the dependencies' own tests need modules that are not cached
		"go build\n", "go build -ldflags='-s -w'\n", // links faster
		"go test\n", "go test -vet=off\n", // vet would analyze every dependency
	}
	for i, address := range porttest.Addresses(t, 3) {
		changes = append(changes, fmt.Sprint("127.0.0.1:", 7701+i), address)
	}
	blocks := markdown.Read(t, "../docs/tutorial.md").Blocks()
	for i := range blocks {
		blocks[i].Code = strings.NewReplacer(changes...).Replace(blocks[i].Code)
	}
	return &reader{
		t: t, blocks: blocks, clone: clone, dir: t.TempDir(),
		env: append(os.Environ(), "GOPROXY=off", "GOSUMDB=off", "GOWORK=off", "TMPDIR="+t.TempDir(),
			"PYTHONDONTWRITEBYTECODE=1"),
	}
}

// next returns the text of the page's next block.
func (r *reader) next(language string) string {
	r.t.Helper()
	return strings.TrimSuffix(r.nextBlock(language).Code, "\n")
}

func (r *reader) nextBlock(language string) markdown.Block {
	r.t.Helper()
	require.NotEmpty(r.t, r.blocks, "want another block of "+language)
	block := r.blocks[0]
	r.blocks = r.blocks[1:]
	require.Equal(r.t, language, block.Language, "want a block of %s, got %s", language, block.Code)
	return block
}

// save saves the next block, which must be that file of examples/billing.
func (r *reader) save(name string) {
	r.t.Helper()
	block := r.nextBlock("go")
	require.Contains(r.t, block.Intro, "`"+name+"`:", "want the page to name the file")
	_, example, _ := strings.Cut(read(r.t, "billing/"+name), "package main")
	require.Equal(r.t, "package main"+example, block.Code, "want the same "+name+" in the page and in examples/billing")
	require.NoError(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(block.Code), 0o600))
}

func (r *reader) command(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = r.dir
	cmd.Env = r.env
	return cmd
}

func (r *reader) run(script string) (output string) {
	r.t.Helper()
	out, err := r.command(script).CombinedOutput()
	require.NoError(r.t, err, script+"\n"+string(out))
	return string(out)
}

// build runs the commands that tidy and build the module. It checks that go.mod is sufficient, but
// compiles in a workspace, because only there does Go reuse this tree's compiled packages.
func (r *reader) build(script string) {
	r.t.Helper()
	tidy, build, _ := strings.Cut(script, "\n")
	r.run(tidy + " && go list -deps")
	r.env = append(r.env, "GOWORK="+filepath.Join(r.t.TempDir(), "go.work"))
	r.run(fmt.Sprintf("go work init %q %q && %s", r.dir, r.clone, build))
}

// start runs a line whose last word is a program, so that signals reach that program.
func (r *reader) start(line string) *servers.Process {
	return servers.LaunchCmd(r.t, r.command(strings.Replace(line, "./billing", "exec ./billing", 1)))
}

// varying matches the words that differ between runs: those with a number, the host's name, a date,
// or a job's slots.
var varying = regexp.MustCompile(`\d|laptop|^(today|\(Tue|Dec|UTC\)|\+\++)$`)

// matches reports whether the output has each of the lines that the page shows.
func matches(output, shown string) bool {
	for line := range strings.Lines(shown) {
		words := strings.Fields(line)
		for i, word := range words {
			words[i] = regexp.QuoteMeta(word)
			if varying.MatchString(word) {
				words[i] = `\S+`
			}
		}
		if !regexp.MustCompile(`(?m)^\s*` + strings.Join(words, `[ \t]+`) + `$`).MatchString(output) {
			return false
		}
	}
	return true
}

func (r *reader) expect(output, shown string) {
	r.t.Helper()
	require.True(r.t, matches(output, shown), "got\n%s\nwant\n%s", output, shown)
}

// await returns the replica that prints what the page shows.
func (r *reader) await(shown string, replicas ...*servers.Process) (found *servers.Process) {
	r.t.Helper()
	defer func() {
		for _, replica := range replicas {
			if found == nil {
				r.t.Logf("a replica printed:\n%s", replica.Output())
			}
		}
	}()
	kit.WaitFor(r.t, "a replica prints "+shown, func() bool {
		for _, replica := range replicas {
			if matches(replica.Output(), shown) {
				found = replica
			}
		}
		return found != nil
	})
	return found
}

// inspect repeats the commands until they print what the page shows.
func (r *reader) inspect(script, shown string) {
	r.t.Helper()
	var output string
	defer func() { r.t.Log(output) }()
	kit.WaitFor(r.t, "the commands print\n"+shown, func() bool {
		output = r.run(script)
		// The next step needs this number, which matches ignores.
		return matches(output, shown) && strings.Contains(output, "tolerates the failure of 1 voter")
	})
}

// freeze stops the leader between its read and its write, as nearly every Ctrl-Z does. To rule out
// the other moments, it holds the fence's own file lock, and checks that the invoice is unwritten.
func (r *reader) freeze(leader *servers.Process) {
	r.t.Helper()
	ledger := filepath.Join(r.dir, "invoices.txt")
	kit.WaitFor(r.t, "the leader is frozen during an invoice", func() bool {
		fence, err := os.Open(ledger + ".fence")
		require.NoError(r.t, err)
		defer fence.Close()
		require.NoError(r.t, syscall.Flock(int(fence.Fd()), syscall.LOCK_EX))
		invoices, _ := os.ReadFile(ledger) // there might be none yet
		next := strings.Count(string(invoices), "\n") + 1
		if !strings.Contains(leader.Output(), fmt.Sprintln("preparing invoice", next)) {
			return false
		}
		require.NoError(r.t, leader.Pause())
		return true
	})
}

// interrupt presses Ctrl-C, and checks the replica's last words and its exit code.
func (r *reader) interrupt(replica *servers.Process, shown string) {
	r.t.Helper()
	replica.Signal(os.Interrupt)
	kit.WaitFor(r.t, "the replica exits", func() bool { return !replica.Running() })
	r.expect(replica.Output(), shown)
	require.True(r.t, replica.Cmd.ProcessState.Success(), "want exit code 0 after\n"+replica.Output())
}
