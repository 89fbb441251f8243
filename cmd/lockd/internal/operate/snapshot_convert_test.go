package operate

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// A node of 3102c1440 with --guard legacy/ saved this file. It has manual holds of the prefixes
// "deploy/" and "db:" and of the name "report", all with the key k; a value; and four jobs. A
// session holds the prefix "cache/". Another, with a TTL of 45 s, holds a guarded name that has a
// waiter.
const prefixLocks = "testdata/prefix-locks.backup"

// The holder of a prefix lock would go on relying on it, so only the operator can give it up.
//
//fault:uncarried-hold-is-dropped
func TestRestoreStopsAtPrefixLocks(t *testing.T) {
	term := serveNode(t)
	const restore = "snapshot restore --clients-stopped " + prefixLocks
	term.run("snapshot inspect "+prefixLocks, 0, `(?s)waiting +1\n.*cache/ +1\n.*nothing is granted for 45s.*`+
		`converted from format 1-5c91d3\nwarning: .*"legacy/".*NOT CARRIED.*\ndeploy/ +no expiry +\d+ +release +freeze\n`+
		`db: +2h0m0s`)
	term.run(restore+" --dry-run", cli.ExitFailure, `"deploy/", "db:" cannot be restored.*--drop-hold`)
	term.run(restore+" --drop-hold deploy/ --drop-hold db: --drop-hold report", cli.ExitUsage, `"report".*no such hold`)
	term.run(restore+" --drop-hold deploy/", cli.ExitFailure, `the holds of "db:" cannot be restored`)
	term.run("status", 0, "until a backup is restored")

	term.run(restore+" --drop-hold deploy/ --drop-hold db: --json", 0,
		`(?s)"jobs": 4.*"name": "report".*"format": "1-5c91d3".*"name": "deploy/".*"guarded": \[\s*"legacy/"`)
	term.run("value import", 0, "^page 18$")
	term.run("hold deploy/web --for 1m --hold-key other", 0, "")
	term.run("free report --hold-key other", 75, "do not have its key")
	term.run("free report --hold-key k", 0, "")

	file, err := os.Open(prefixLocks)
	require.NoError(t, err)
	defer file.Close()
	_, _, err = backup.Read(file)
	require.ErrorIs(t, err, backup.ErrUncarried, "as a node reads it, for a program or over HTTP")
}
