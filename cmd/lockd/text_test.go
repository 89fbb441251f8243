package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
	"github.com/lockd-io/lockd/test/kit"
)

// awkwardTexts serve as names, owners, labels, reasons, values and output. None begins with
// another. A shell that ran one would create a file, and a raw newline would begin a line with
// "forged".
var awkwardTexts = []string{
	"two  words ",
	"$(touch ran) `touch ran`",
	`it's "a\' ; touch ran #`,
	"--force",
	"line\nforged\tcell\r\n",
	"\x1b[2J\x1b]0;title\a\u009b1m",
	"\u202egnp.exe\u2066",
	"größe/*?{a,b}~!<b>&%s=",
	"db: open: db: db: 1",
	"schedule",
}

// printsNoClientText lists the commands that TestAwkwardText does not run, with the reasons.
var printsNoClientText = map[string]string{
	"auth-token": ownInput, "bench": ownInput, "cert ca": ownInput, "cert client": ownInput, "cert node": ownInput,
	"dev": logsOnly, "serve": logsOnly, "version": ownInput, "manual": ownInput, "cert": ownInput,
	"status": nodesOnly, "members": nodesOnly, "members add": nodesOnly, "members remove": nodesOnly,
	"members replace": nodesOnly, "members transfer": nodesOnly, "members ok-to-stop": nodesOnly,
	"members promote": nodesOnly, "members demote": nodesOnly, "upgrade": nodesOnly, "upgrade status": nodesOnly,
	"upgrade finalize": nodesOnly, "fleet": nodesOnly, "fleet recover": nodesOnly,
}

const (
	ownInput  = "prints only its own results"
	nodesOnly = "prints only nodes, which operators name"
	logsOnly  = "prints a log, which textNode checks"
)

// A textUser runs commands against one node, and checks that they print text safely.
type textUser struct {
	*testing.T
	text     string
	endpoint string
	dir      string
	ran      *sync.Map // the set of command paths
}

// Every command prints awkward text safely, and each command that it suggests acts on that text.
func TestAwkwardText(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	admin := textUser{T: t, endpoint: textNode(t), dir: t.TempDir(), ran: new(sync.Map)}
	admin.forEachText("use", func(u textUser) {
		u.useHolds()
		u.useValues()
		u.useSessions()
		u.useJobs()
		u.shows("hold", "--who", u.text, "--why", u.text, "--", u.text)
	})
	admin.lockd("snapshot", "save", "backup")
	inspected := admin.lockd("snapshot", "inspect", "backup")
	admin.endpoint = textNode(t, "--await-backup", "--log-format", "json")
	restored := admin.lockd("snapshot", "restore", "backup", "--clients-stopped")
	var findings string
	require.Eventually(t, func() bool {
		findings = admin.lockd("doctor")
		return strings.Count(findings, "lockd revoke") == len(awkwardTexts)
	}, time.Minute, 200*time.Millisecond)
	admin.forEachText("restored", func(u textUser) {
		u.mentions(inspected)
		u.mentions(restored)
		_, finding, _ := strings.Cut(findings, usertext.Quote(u.text)+" is held by")
		u.mentions(u.paste(u.suggested(finding, `lockd revoke .*`)))
		require.Contains(u, u.shows("show", "--", u.text), " is free")
	})
	admin.checkCoverage(newRoot())
}

func textNode(t *testing.T, flags ...string) (endpoint string) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { // after the node has ended
		logged, err := os.ReadFile(log.Name())
		require.NoError(t, errors.Join(err, log.Close()))
		require.Contains(t, string(logged), `\u202egnp.exe`, "the audit log names the locks")
		textUser{T: t}.safe(string(logged))
	})
	lockdTo(t, log, append([]string{
		"serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0", "--bootstrap-expect", "1",
		"--bootstrap-wait=1ms",
		"--log-level", "debug",
	}, flags...)...)
	// A node that awaits a backup prints no "ready" line.
	require.Eventually(t, func() bool {
		logged, _ := os.ReadFile(log.Name())
		match := regexp.MustCompile(`started.*listen\W+([\d.:]+)`).FindSubmatch(logged)
		if match != nil {
			endpoint = string(match[1])
		}
		return match != nil
	}, time.Minute, 10*time.Millisecond)
	require.Eventually(t, func() bool {
		status, _ := exec.Command("lockd", "status", "--endpoints", endpoint).Output()
		return regexp.MustCompile(`(?m)^leader +a$`).Match(status)
	}, time.Minute, 50*time.Millisecond)
	return endpoint
}

func (u textUser) forEachText(name string, use func(textUser)) {
	var all sync.WaitGroup
	for _, text := range awkwardTexts {
		all.Go(func() {
			u.Run(name, func(t *testing.T) { use(textUser{t, text, u.endpoint, t.TempDir(), u.ran}) })
		})
	}
	all.Wait()
	if u.Failed() {
		u.FailNow()
	}
}

func (u textUser) checkCoverage(command *cobra.Command) {
	path := strings.TrimPrefix(command.CommandPath(), "lockd ")
	_, ran := u.ran.Load(path)
	if command.Runnable() && command.HasParent() && !ran && printsNoClientText[path] == "" {
		u.Errorf("lockd %s: run it in TestAwkwardText, or list it in printsNoClientText", path)
	}
	for _, sub := range command.Commands() {
		u.checkCoverage(sub)
	}
}

func (u textUser) useHolds() {
	held := u.shows("hold", "--who", u.text, "--why", u.text, "--", u.text)
	u.shows("ls", "--", u.text)
	u.shows("show", "--", u.text)
	u.shows("show", "--why", "--", u.text)
	u.shows("ask", "--", u.text)
	u.shows("hold", "--", u.text)
	u.mentions(u.paste(usertext.Command("lockd run --wait 0", u.text) + " -- true"))
	u.mentions(u.paste(usertext.Command("lockd run --dry-run", u.text)))
	var lock struct{ Name string }
	require.NoError(u, json.Unmarshal(u.raw("show", "--json", "--", u.text), &lock))
	require.Equal(u, u.text, lock.Name)

	freed := "freed " + usertext.Line(u.text) + ", "
	require.Contains(u, u.paste(u.suggested(held, `lockd free .*`)), freed)
	u.shows("hold", "--", u.text)
	require.Contains(u, u.paste(u.suggested(u.lockd("revoke", "--", u.text), `lockd free .*`)), freed)
	u.shows("free", "--", u.text)
}

func (u textUser) useValues() {
	run := u.suggested(u.shows("value", "--set", "1", "--", u.text), `(lockd run .*) COMMAND`)
	require.Empty(u, u.paste(run+` lockd value --set "$TEXT" -- "$TEXT"`))
	value, err := u.command("bash", "-c", u.suggested(u.shows("show", "--", u.text), `lockd value .*`)).Output()
	require.NoError(u, err)
	require.Equal(u, u.text, string(value))
}

func (u textUser) useSessions() {
	client, err := lockapi.Open(u.Context(), "lockd://"+u.endpoint, lockapi.Options{Label: u.text})
	require.NoError(u, err)
	defer client.Close(context.Background())
	_, err = client.Mutex(u.text).WithReentrantOwner(u.text).Acquire(u.Context())
	require.NoError(u, err)
	u.shows("show", "--", u.text)
	u.shows("sessions", "--label", u.text)
	u.shows("sessions", "end", "--label", u.text)
	u.lockd("top")
	u.shows("revoke", "--force", "--", u.text)

	u.ran.Store("watch", true)
	_, events := program(u.T, u.command("lockd", "watch", "--after", "1", "--", u.text))
	for isLast := false; !isLast; isLast = strings.Contains(events.Text(), "lost by") {
		require.True(u, events.Scan())
		u.mentions(u.safe(events.Text()))
	}
}

func (u textUser) useJobs() {
	// lockd run passes its command's output on unchanged, so only the job's record is checked.
	run := u.command("lockd", "run", "--job", u.text, "--who", u.text, "--why", u.text, "--keep-output", "job/"+u.text,
		"--", "sh", "-c", `printf %s "$TEXT" | sed s/^forged/kept/; exit 1`)
	require.Error(u, run.Run())
	u.ran.Store("run", true)
	listed := u.shows("jobs", "--prefix", u.text)
	details := u.paste(u.suggested(listed, `lockd jobs .*`))
	require.Contains(u, details, usertext.Line(u.text)+": failed")
	require.Contains(u, details, "End of the output")
	u.shows("alert", "--prefix", u.text, "alert/"+u.text, "--", "cat")

	u.lockd("run", "--job", u.text, "--schedule", "never", "job/"+u.text, "--", "true")
	schedule := u.suggested(u.shows("jobs", "--", u.text), `(lockd jobs schedule .*) EXPRESSION`)
	require.Contains(u, u.paste(schedule+" @daily"), usertext.Quote(u.text)+" has the schedule")
	u.shows("jobs", "schedule", "--", u.text, "@hourly")
	u.shows("jobs", "expect", "--", u.text, "1h")
	u.shows("jobs", "forget", "--", u.text)
	u.shows("jobs", "--", u.text)
}

func (u textUser) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = u.dir
	cmd.Env = append(os.Environ(), "LOCKD_ENDPOINTS="+u.endpoint, "XDG_STATE_HOME="+u.dir, "TEXT="+u.text)
	return cmd
}

// raw returns what lockd prints, whatever its exit code.
func (u textUser) raw(args ...string) []byte {
	command, _, err := newRoot().Find(args)
	require.NoError(u, err)
	u.ran.Store(strings.TrimPrefix(command.CommandPath(), "lockd "), true)
	out, _ := u.command("lockd", args...).CombinedOutput()
	return out
}

func (u textUser) lockd(args ...string) string {
	u.Helper()
	return u.safe(string(u.raw(args...)))
}

// shows runs a command that must print the text.
func (u textUser) shows(args ...string) string {
	u.Helper()
	return u.mentions(u.lockd(args...))
}

func (u textUser) safe(out string) string {
	u.Helper()
	require.Equal(u, usertext.Lines(out), out)
	require.NotRegexp(u, "(?m)^forged", out)
	return out
}

func (u textUser) mentions(out string) string {
	u.Helper()
	if !strings.Contains(out, usertext.Quote(u.text)) {
		require.Contains(u, out, usertext.Line(u.text))
	}
	return out
}

// suggested returns the first command that matches the pattern, or its group.
func (u textUser) suggested(out, pattern string) string {
	u.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(out)
	require.NotEmpty(u, match, "no %s in %s", pattern, out)
	return match[len(match)-1]
}

// paste runs a command line in a shell.
func (u textUser) paste(line string) string {
	u.Helper()
	out, _ := u.command("bash", "-c", line).CombinedOutput()
	require.NoFileExists(u, filepath.Join(u.dir, "ran"), line)
	return u.safe(string(out))
}

func TestSuggestedJobIsNoSubcommand(t *testing.T) {
	jobs, _, err := newRoot().Find([]string{"jobs"})
	require.NoError(t, err)
	for _, sub := range jobs.Commands() {
		require.Equal(t, "lockd jobs -- "+sub.Name(), display.JobCommand(sub.Name()))
	}
}

// An error repeats only the start of a long input, whichever library has formatted it.
func TestLongInputIsNotRepeated(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 20_000)
	for _, args := range [][]string{
		{long}, {"show", long}, {"show", "--" + long}, {"run", long, "--", "true"}, {"run", "--ttl", long},
		{"jobs", "expect", "a", long}, {"snapshot", "inspect", long},
	} {
		out, err := exec.Command("lockd", args...).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), long[:20])
		require.Less(t, len(out), 1000, "%.80s", out)
	}
}
