package stored

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/revision"
	"github.com/lockd-io/lockd/test/kit/sample"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const changelog = "../../CHANGELOG.md"

var oldCommit = flag.String("old", "", "build the changelog's lockd-old from this `commit`, instead of this tree")

// A terminal runs the changelog's code blocks as they are written, each once and in their order.
type terminal struct {
	t      *testing.T
	dir    string // the working directory, which also stands for /run
	old    string // lockd-old
	blocks []string
}

func newTerminal(t *testing.T) *terminal {
	term := &terminal{t: t, dir: t.TempDir(), old: servers.Program(t)}
	for _, block := range markdown.Read(t, changelog).Blocks() {
		term.blocks = append(term.blocks, block.Code)
	}
	if *oldCommit != "" {
		source, err := revision.Source(t.Context(), *oldCommit)
		require.NoError(t, err)
		term.old = filepath.Join(t.TempDir(), "lockd")
		kit.Run(t, "go", "build", "-C", source, "-o", term.old, "./cmd/lockd")
	}
	require.NoError(t, os.Symlink(term.old, filepath.Join(term.dir, "lockd-old")))
	require.NoError(t, os.Symlink(servers.Program(t), filepath.Join(term.dir, "lockd")))
	return term
}

// next runs the next block, which must contain the given words.
func (term *terminal) next(node sample.Service, words string) (output string) {
	term.t.Helper()
	require.NotEmpty(term.t, term.blocks, "the changelog has no block with %q", words)
	block := term.blocks[0]
	term.blocks = term.blocks[1:]
	require.Contains(term.t, block, words, "this test must run the changelog's blocks in their order")
	return term.run(node, block)
}

func (term *terminal) run(node sample.Service, script string) (output string) {
	term.t.Helper()
	node.Program = "sh"
	cmd := node.Command(term.t.Context(), term.dir, "-ec", strings.ReplaceAll(script, "///run/", "//"+term.dir+"/"))
	cmd.Dir, cmd.Env = term.dir, append(cmd.Env, "PATH="+term.dir+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	require.NoError(term.t, err, "%s\n%s", script, out)
	return string(out)
}

func TestChangelogCodeBlocks(t *testing.T) {
	t.Parallel()
	term := newTerminal(t)
	term.finalizeUpgrade()
	term.moveCluster()
	term.moveLocalValue()
	require.Empty(t, term.blocks, "no test runs these blocks")
}

// finalizeUpgrade begins with a node that the previous release has stopped.
func (term *terminal) finalizeUpgrade() {
	t, previous := term.t, releases[len(releases)-1]
	service, data := openDataDirectory(t, previous, "wal")
	assert.Contains(t, term.next(service, "upgrade finalize"), "all features of this version are enabled")
	require.NoError(t, data.Compare(t.Context(), service))
	require.NoError(t, data.Use(t.Context(), service))
}

func (term *terminal) moveCluster() {
	t := term.t
	old, before := newNode(t)
	old.Program, before.Program = term.old, term.old
	servers.Boot(t, old).AwaitReady(t)
	var data sample.Data
	require.NoError(t, data.Store(t.Context(), before, sample.ByCommand...))
	term.next(before, "lockd-old snapshot save")
	term.next(before, "--dry-run")
	old.Kill()

	after := awaitBackup(t)
	term.next(after, "lockd snapshot restore")
	require.NoError(t, data.Compare(t.Context(), after))
}

func (term *terminal) moveLocalValue() {
	const store = "lockd-old run --backend local:///run/locks import -- lockd-old value import --set 'page 18'"
	var none sample.Service
	term.run(none, store+" || "+store+" --ephemeral") // only builds that have the flag need it
	term.next(none, "lockd-old value")
	assert.Equal(term.t, "page 18", term.run(none, "lockd value --backend local:///run/locks-new import"))
}

// A command in a sentence lacks its arguments, so only its subcommands and flags can be checked.
func TestChangelogNamesCommands(t *testing.T) {
	t.Parallel()
	document := markdown.Read(t, changelog)
	text := document.Text()
	for _, row := range document.Rows("removed", "instead") {
		text = strings.Replace(text, row[0], "", 1)
	}
	commands := regexp.MustCompile("`lockd((?: [a-z][a-z-]*)+)([^`]*)`").FindAllStringSubmatch(text, -1)
	require.NotEmpty(t, commands)
	service := sample.Service{Program: servers.Program(t)}
	for _, command := range commands {
		out, err := service.Command(t.Context(), t.TempDir(), append(strings.Fields(command[1]), "--help")...).Output()
		require.NoError(t, err, command[0])
		assert.Contains(t, string(out), "Usage:\n  lockd"+command[1], command[0])
		flags := regexp.MustCompile(`--[a-z][a-z-]*`)
		known := flags.FindAllString(string(out), -1)
		for _, name := range flags.FindAllString(command[2], -1) {
			assert.True(t, slices.Contains(known, name), "%s has no flag %s", command[0], name)
		}
	}
}
