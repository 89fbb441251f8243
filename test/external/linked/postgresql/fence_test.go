//go:build external

package postgresql

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// open starts a server, and returns a database whose table accounts has the fenced row 1.
func open(t *testing.T) (db *sql.DB, url string) {
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	require.NotEmpty(t, found, "want Debian's PostgreSQL: run .ci/deps others")
	data, err := os.MkdirTemp("", "postgresql") // other users cannot access t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(data) })
	var user *syscall.Credential
	if os.Getuid() == 0 { // PostgreSQL refuses root
		const unprivileged = 65534
		user = &syscall.Credential{Uid: unprivileged, Gid: unprivileged}
		require.NoError(t, os.Chown(data, unprivileged, unprivileged))
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(found[0]), name), append(args, "-D", data)...)
		cmd.Dir = data
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		return cmd
	}
	out, err := command("initdb", "--no-sync", "--auth=trust", "--username=test").CombinedOutput()
	require.NoError(t, err, string(out))
	port := porttest.Port(t)
	server := servers.LaunchCmd(t, command("postgres", "-h", "127.0.0.1", "-p", strconv.Itoa(port), "-k", data))
	t.Cleanup(server.Interrupt) // a killed server would leave its shared memory behind

	url = fmt.Sprintf("postgres://test@127.0.0.1:%d/postgres", port)
	db, err = sql.Open("pgx", url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	server.Await(t, "PostgreSQL accepts connections", func() bool { return db.Ping() == nil })
	_, err = db.Exec("CREATE TABLE accounts (id BIGINT PRIMARY KEY, balance BIGINT); " +
		"INSERT INTO accounts VALUES (1, 0); " + addFence)
	require.NoError(t, err)
	return db, url
}

func TestFormerHolderIsRejected(t *testing.T) {
	db, _ := open(t)
	locks := locktest.New(t)
	acquire := func() lockapi.Token {
		grant, err := locks.Client().Mutex("account/1").Acquire(t.Context())
		require.NoError(t, err)
		return grant.Token
	}
	former := acquire()
	require.NoError(t, setBalance(t.Context(), db, former, 1, 10))
	locks.Lose("account/1")
	current := acquire()
	require.NoError(t, setBalance(t.Context(), db, current, 1, 20))
	require.NoError(t, setBalance(t.Context(), db, current, 1, 30), "a second write with the same token")
	require.ErrorIs(t, setBalance(t.Context(), db, former, 1, 40), fence.ErrStale)
	require.ErrorIs(t, setBalance(t.Context(), db, current, 2, 50), lockapi.ErrInvalid)

	var balance int
	require.NoError(t, db.QueryRow("SELECT balance FROM accounts").Scan(&balance))
	if balance != 30 {
		t.Errorf("got the balance %d; want the current holder's 30", balance)
	}
}
