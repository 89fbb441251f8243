package operate

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/transport/serving/access"
)

func TestIssuedCertificatesWork(t *testing.T) {
	t.Chdir(t.TempDir())
	term := &terminal{t: t, endpoint: "h:1"}
	term.run("cert ca --out ca --days 0", cli.ExitUsage, "--days")
	term.run("cert ca --out ca", 0, "^ca/ca.pem\n")
	term.run("cert ca --out ca", cli.ExitUsage, "--out")
	term.run("cert node --ca ca --id n1 --host a,b --out n1 --days 2", 0, "valid until")
	files := certs.Files{CA: "n1/ca.pem", Cert: "n1/cert.pem", Key: "n1/key.pem"}
	node, err := certs.OpenNode(cli.NoLog(), files, "n1", "b")
	require.NoError(t, err)
	defer node.Close()
	require.Equal(t, 48*time.Hour, time.Until(node.Until()).Round(24*time.Hour), "--days has no effect")
	for _, c := range []struct{ flags, file, want string }{
		{"--out a", "a/client.json", `(?s)h:1.*"ca": "ca.pem".*"cert": "cert.pem".*"key": "key.pem"`},
		{"--out b --config etc/c.json", "etc/c.json", `"key": "/.*/b/key.pem"`},
	} {
		term.run("cert client --ca ca --name anna "+c.flags, 0, c.file)
		term.run("cert client --ca ca --name ben --out other --config "+c.file, cli.ExitUsage, "not be overwritten")
		text, err := os.ReadFile(c.file)
		require.NoError(t, err)
		require.True(t, regexp.MustCompile(c.want).Match(text), string(text))
	}
}

func TestAuthTokenFileIsPrivateAndKept(t *testing.T) {
	t.Chdir(t.TempDir())
	term := &terminal{t: t}
	term.run("auth-token file", 0, `^sha256  \w+\n$`)
	text, err := os.ReadFile("file")
	require.NoError(t, err)
	term.run("auth-token file", 0, fmt.Sprint(access.HashAuthToken(strings.TrimSpace(string(text)))))
	info, err := os.Stat("file")
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm(), "other users can read the auth token")
	require.NoError(t, os.Truncate("file", 0))
	term.run("auth-token file", cli.ExitUsage, "is empty")
}

// These variables are meant for other commands, such as LOCKD_TOKEN inside lockd run.
func TestFlagsThatIgnoreVariables(t *testing.T) {
	t.Setenv("LOCKD_CONFIG", os.DevNull)
	for flag, command := range map[string]*cobra.Command{
		"token": newRevoke(), "why": newShow(), "set": newValue(), "from": newValue(), "data-dir": newSnapshotSave(),
	} {
		t.Setenv(cli.Variable(flag), "1")
		require.NoError(t, cli.Configure(command.Flags()))
		require.False(t, command.Flags().Changed(flag), command.Name()+" reads "+cli.Variable(flag))
	}
}
