//go:build external && linux

package runtimes

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const fencingGuide = "../../../docs/guide/fencing.md"

var tokenPattern = regexp.MustCompile(`\d{15,}`)

// A sampleRunner runs a page's only code block in a language.
type sampleRunner struct{ language, environment, program, file string }

func sampleRunners() []sampleRunner {
	return []sampleRunner{
		{language: "python", environment: "python-oldest", program: "python3", file: "sample.py"},
		{language: "js", environment: "node-newest", program: "node", file: "sample.mjs"},
	}
}

// install saves a sample next to both clients. The trial's command runs it.
func (r sampleRunner) install(t *testing.T, sample, variable string) *trial {
	requireInstalled(t, pins{r.environment: readPins(t)[r.environment]})
	tr := newTrial(t, row{environment: r.environment, command: r.program + " " + r.file}, variable)
	installPython(tr)
	source, err := filepath.Abs(filepath.Join(*clients, "javascript"))
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(tr.dir, "node_modules"), 0o700))
	require.NoError(t, os.Symlink(source, filepath.Join(tr.dir, "node_modules", "lockd")))
	require.NoError(t, os.WriteFile(filepath.Join(tr.dir, r.file), []byte(sample), 0o600))
	return tr
}

// TestFencingDrill follows the guide's drill with the guide's programs. Without the fence's
// condition, the same drill must lose the rival's deposit.
func TestFencingDrill(t *testing.T) {
	page := markdown.Read(t, fencingGuide)
	var want []string
	for _, block := range page.Section("Drill: pause the holder").Samples("text") {
		_, output, _ := strings.Cut(block, "\n")
		want = append(want, tokenPattern.ReplaceAllString(strings.TrimSuffix(output, "^Z\n"), "TOKEN"))
	}
	for _, r := range sampleRunners() {
		sample := page.Sample(r.language)
		t.Run(r.language+"/fenced", func(t *testing.T) {
			t.Parallel()
			outputs, balance := drill(t, r, sample)
			assert.Equal(t, want[:2], outputs[:2])
			_, refusal, _ := strings.Cut(want[2], "\n") // after a warning that only Python prints
			require.NotEmpty(t, refusal)
			assert.Contains(t, outputs[2], refusal)
			assert.Equal(t, "600", balance)
		})
		t.Run(r.language+"/unfenced", func(t *testing.T) {
			t.Parallel()
			outputs, balance := drill(t, r, strings.Replace(sample, "fence <= ?", "0 <= ?", 1))
			assert.Contains(t, outputs[2], "wrote 110")
			assert.Equal(t, "110", balance)
		})
	}
}

// drill returns what each of the three steps prints, and the balance that a later holder reads.
func drill(t *testing.T, r sampleRunner, sample string) (outputs []string, balance string) {
	tr := r.install(t, sample, "LOCKD_ENDPOINTS="+startDev(t))
	deposit := func(amount string) *servers.Process {
		p := servers.LaunchCmd(t, tr.shell("exec "+tr.command+" "+amount))
		p.Await(t, "a whole line", func() bool { return strings.HasSuffix(p.Stdout.String(), "\n") })
		return p
	}
	holder := deposit("10")
	holder.Signal(syscall.SIGSTOP)
	beforePause := holder.Output()
	rival := deposit("500")
	<-rival.Exited()
	holder.Signal(syscall.SIGCONT)
	<-holder.Exited()
	assert.False(t, holder.Cmd.ProcessState.Success(), "want the paused holder to fail")

	for _, output := range []string{beforePause, rival.Output(), strings.TrimPrefix(holder.Output(), beforePause)} {
		outputs = append(outputs, tokenPattern.ReplaceAllString(output, "TOKEN"))
	}
	return outputs, strings.Fields(deposit("0").Stdout.String())[1]
}

// startDev runs lockd dev on free ports, and returns its endpoints.
func startDev(t *testing.T) string {
	dev := servers.Launch(t, servers.Program(t), "dev", "--dir", t.TempDir(), "--listen", "127.0.0.1:0")
	const ready = "ready endpoints="
	dev.AwaitText(t, ready)
	_, rest, _ := strings.Cut(dev.Stdout.String(), ready)
	return strings.Fields(rest)[0]
}

// TestFencingScript replays the guide's session with Redis. Its two tokens are equal in the 14
// digits that Lua prints.
func TestFencingScript(t *testing.T) {
	section := markdown.Read(t, fencingGuide).Section("Fence a key in Redis")
	host, port, err := net.SplitHostPort(redistest.Start(t, false).Address)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "fenced.lua"), []byte(section.Sample("lua")), 0o600))
	for _, step := range strings.Split(section.Sample("text"), "$ redis-cli ")[1:] {
		arguments, want, _ := strings.Cut(step, "\n")
		cmd := exec.Command("redis-cli", "--no-raw", "-h", host, "-p", port)
		cmd.Args = append(cmd.Args, strings.Fields(arguments)...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, string(out))
		assert.Equal(t, want, string(out))
	}
}
