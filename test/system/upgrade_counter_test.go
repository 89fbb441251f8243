//go:build root

package system

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// A counter is the load of an upgrade test. Its clients contend for the lock "counter". Each holder
// appends its token and its name to a file, and increments a number in another.
type counter struct {
	t       *testing.T
	dir     string
	clients []string
	running sync.WaitGroup
	failure chan error // has the first one
}

// countWithCommands starts four shells that repeat `lockd run` at a backend URL, with these builds
// in turn.
func countWithCommands(t *testing.T, url string, programs ...string) *counter {
	c := &counter{t: t, dir: t.TempDir(), failure: make(chan error, 1)}
	writeFile(t, c.file("n"), "0\n")
	writeFile(t, c.file("tokens"), "")
	t.Cleanup(c.running.Wait)
	for i := range 4 {
		program := programs[i%len(programs)]
		name := fmt.Sprintf("%s run #%d", filepath.Base(program), i+1)
		const script = `while [ ! -e $D/stop ]; do "$0" run --backend "$1" counter -- ` +
			`sh -c 'echo $LOCKD_TOKEN $CLIENT >> $D/tokens; ` + increment + `' || exit; done`
		cmd := exec.Command("sh", "-c", script, program, url)
		cmd.Env = append(os.Environ(), "D="+c.dir, "CLIENT="+name)
		shell := start(t, cmd)
		c.add(name, func() error {
			<-shell.Exited()
			if !cmd.ProcessState.Success() {
				return fmt.Errorf("%v\n%s", cmd.ProcessState, tail(shell.Output(), 30))
			}
			return nil
		})
	}
	return c
}

func (c *counter) file(name string) string { return filepath.Join(c.dir, name) }

// add runs a client. Its work must return once isStopped, or the test has ended.
func (c *counter) add(name string, work func() error) {
	c.clients = append(c.clients, name)
	c.running.Go(func() {
		if err := work(); err != nil {
			select {
			case c.failure <- fmt.Errorf("%s: %w", name, err):
			default:
			}
		}
	})
}

func (c *counter) isStopped() bool { return fileExists(c.file("stop")) }

// increment does what the shells do, for a holder in another language.
func (c *counter) increment(name string, token uint64) error {
	text, err := os.ReadFile(c.file("n"))
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	pace()
	return errors.Join(err, appendLine(c.file("tokens"), token, name),
		os.WriteFile(c.file("n"), fmt.Appendln(nil, n+1), 0o600), appendLine(c.file("n.log"), n))
}

func appendLine(path string, words ...any) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, words...)
	return errors.Join(err, file.Close())
}

// runs returns how often a client has held the lock.
func (c *counter) runs(name string) int {
	return strings.Count(readFile(c.t, c.file("tokens")), " "+name+"\n")
}

func (c *counter) requireNoFailure() {
	c.t.Helper()
	select {
	case err := <-c.failure:
		c.t.Fatal(err)
	default:
	}
}

// awaitProgress waits until every client has held the lock a few more times.
func (c *counter) awaitProgress() {
	c.t.Helper()
	const more = 3
	before := map[string]int{}
	for _, name := range c.clients {
		before[name] = c.runs(name)
	}
	for _, name := range c.clients {
		kit.WaitFor(c.t, name+" continues", func() bool {
			c.requireNoFailure()
			return c.runs(name) >= before[name]+more
		})
	}
}

// stop ends the clients, and returns the counter. It fails the test if a client has failed, an
// increment is lost, or the tokens do not increase.
func (c *counter) stop() (total int) {
	c.t.Helper()
	writeFile(c.t, c.file("stop"), "")
	c.running.Wait()
	c.requireNoFailure()
	var last uint64
	for line := range strings.Lines(readFile(c.t, c.file("tokens"))) {
		token := number(c.t, strings.Fields(line)[0])
		require.Greater(c.t, token, last, "the token of run %d: %s", total, line)
		last = token
		total++
	}
	checkIncrements(c.t, c.file("n"), total)
	return total
}
