//go:build linux

package scheduledjobs

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

const page = "testdata/ticks.md"

// impossible is the cell of a client whose ticks cannot end in that way.
const impossible = "n/a"

// A row maps the table's headings to its cells.
type row map[string]string

func (r row) name() string { return strings.Trim(r["end"], "`") }

var span = regexp.MustCompile("`([^`]*)`")

// spans returns what a cell has in backticks.
func spans(cell string) (texts []string) {
	for _, m := range span.FindAllStringSubmatch(cell, -1) {
		texts = append(texts, m[1])
	}
	return texts
}

func readTable(t *testing.T) (rows []row) {
	table := markdown.Read(t, page).Table("end")
	for _, cells := range table.Rows {
		require.NotContains(t, cells, "", "want a cell for each heading")
		r := row{}
		for i, heading := range table.Columns {
			r[heading] = cells[i]
		}
		rows = append(rows, r)
	}
	return rows
}

func TestTableIsComplete(t *testing.T) {
	var names []string
	for _, r := range readTable(t) {
		names = append(names, r.name())
		require.NotNil(t, scenarios[r.name()], "want a scenario for the row "+r.name())
	}
	require.Len(t, names, len(scenarios), "want one row for each scenario")
	for v := api.TickDue; v.String() != "unknown"; v++ {
		require.Contains(t, names, v.String(), "want a row for the verdict "+v.String())
	}
}

// A client is a column of the table.
type client struct {
	name    string
	program clientdriver.Options
	// For lockd run: its command line, and the heading of its output.
	command []string
	output  string
	// For a library: what the table calls each kind of ending, as far as that differs between them.
	words map[string]string
	// namesVerdict means that the message of an ending is the name of its verdict.
	namesVerdict bool
}

func clients(t *testing.T) []client {
	self := func(kind ...string) clientdriver.Options {
		return clientdriver.Options{Command: os.Args[:1], Env: []string{driverVariable + "=" + strings.Join(kind, "\n")}}
	}
	run, quiet := []string{servers.Program(t), "run"}, []string{servers.Program(t), "run", "--quiet"}
	return []client{
		{name: "run", program: self(run...), command: run, output: "output"},
		{name: "quiet", program: self(quiet...), command: quiet, output: "with `--quiet`"},
		{
			name:    "Go",
			program: clientdriver.Options{Command: []string{servers.GoDriver(t)}},
			words: map[string]string{
				notDue: "`false, nil`", notAcquired: "`ErrNotRun`", "bad_tick": "`ErrInvalid`", "lost": "`ErrLost`",
				"unavailable": "`ErrUnavailable`",
			},
			namesVerdict: true,
		},
		{
			name: "Python",
			program: clientdriver.Options{
				Command: []string{"python3", "../../clients/python/tests/driver.py"},
				Env:     []string{"PYTHONDONTWRITEBYTECODE="}, // or each process would compile the package
			},
			words: map[string]string{
				notDue: "`None`", notAcquired: "`NotRun`", "bad_tick": "`BadTick`", "lost": "`LockLost`",
				"unavailable": "`Unavailable`",
			},
		},
		{
			name:    "JavaScript",
			program: clientdriver.Options{Command: []string{"node", "../../clients/javascript/test/driver.js"}},
			words: map[string]string{
				notDue: "`undefined`", notAcquired: "`NotRunError`", "bad_tick": "`InvalidError`",
				"lost": "`LockLostError`", "unavailable": "`UnavailableError`",
			},
		},
	}
}

// TestTable makes a tick of each client end in each way, and compares that with the table.
func TestTable(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	rows, right, wrong := readTable(t), startNode(t), startWrongClocks(t)
	for _, c := range clients(t) {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(c.program.Command[0]); err != nil && os.Getenv("CI") == "" {
				t.Skipf("this client is NOT TESTED: %v", err) //nolint:forbidigo // make test warns of it, and CI fails
			}
			shared := c.start(t, right.address, ttl)
			for _, r := range rows {
				if r[c.name] == impossible {
					continue
				}
				t.Run(r.name(), func(t *testing.T) {
					t.Parallel()
					s := newScene(t, c, right, shared)
					s.wrongClocks = wrong
					c.checkEnding(t, r, scenarios[r.name()](s))
					s.checkJob(r["`lockd jobs` shows"])
				})
			}
		})
	}
}

func (c client) start(t *testing.T, address string, ttl time.Duration) *clientdriver.Process {
	p, err := clientdriver.Start(c.program)
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	_, err = p.Connect(t.Context(), []string{address}, ttl)
	require.NoError(t, err)
	return p
}

// progress matches what lockd run says about a wait that takes a while.
var progress = regexp.MustCompile(`(?m)^lockd: waiting .*\n`)

func (c client) checkEnding(t *testing.T, r row, e ending) {
	if c.command == nil {
		if got, want := c.word(e.kind), r[c.name]; got != want {
			t.Errorf("got %s (%s); the table wants %s", got, e.message, want)
		}
		if isVerdict := r["end"] != r.name(); c.namesVerdict && isVerdict && e.message != r.name() {
			t.Errorf("got the verdict %q; want %s", e.message, r.name())
		}
		return
	}
	code, output, _ := strings.Cut(e.message, " ")
	output = progress.ReplaceAllString(output, "")
	if want := strings.TrimPrefix(r["exit code"], "its own: "); code != want {
		t.Errorf("got exit code %s (%s); the table wants %s", code, output, want)
	}
	want := r[c.output]
	if want == "the same" {
		want = r["output"]
	}
	if (output == "") != (want == "none") || !containsAll(output, spans(want)) {
		t.Errorf("got the output %q; the table wants %s", output, want)
	}
}

func (c client) word(kind string) string {
	if word, found := c.words[kind]; found {
		return word
	}
	return kind
}

func containsAll(text string, parts []string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

// checkJob waits until lockd jobs agrees with a cell: a state, and then parts of the summary.
func (s *scene) checkJob(cell string) {
	var got string
	for deadline := time.Now().Add(kit.WaitTimeout); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		state, summary := s.shown()
		want := spans(cell)
		if state == cell || len(want) > 0 && state == want[0] && containsAll(summary, want[1:]) {
			return
		}
		got = fmt.Sprintf("%s (%s)", state, summary)
	}
	s.t.Errorf("lockd jobs shows %s; the table wants %s", got, cell)
}

func (s *scene) shown() (state, summary string) {
	cmd := s.lockd("jobs", "--json", s.job.Name)
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() == 66 {
		return "no job", ""
	}
	require.NoError(s.t, err)
	var j jsondoc.Job
	require.NoError(s.t, json.Unmarshal(out, &j))
	return map[bool]string{true: "! "}[j.NeedsAttention] + string(j.State), j.Summary
}

func (s *scene) lockd(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), servers.Program(s.t), args...)
	cmd.Env = append(os.Environ(), "LOCKD_ENDPOINTS="+s.node.address)
	return cmd
}
