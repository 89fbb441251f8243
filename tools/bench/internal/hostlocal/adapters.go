package hostlocal

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"time"

	"github.com/gofrs/flock"
	_ "modernc.org/sqlite"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
)

// adapters are the locks that are used from Go. Each keeps its state in a directory.
var adapters = map[string]func(dir string) loadgen.Dial{
	"lockd":      lockapiMutex,
	"backend":    bareCommands,
	"gofrs":      gofrsFlock,
	"sqlite":     func(dir string) loadgen.Dial { return sqliteRow(dir, "") },
	"sqlite-wal": func(dir string) loadgen.Dial { return sqliteRow(dir, "&_pragma=journal_mode(wal)") },
}

// singleLock returns a connection to a service that has only one lock, whatever its name.
func singleLock(acquire func(context.Context) error, release loadgen.ReleaseFunc, close func() error) loadgen.Conn {
	mutex := func(ctx context.Context) (loadgen.Grant, error) { return loadgen.Grant{Lease: release}, acquire(ctx) }
	return loadgen.Conn{
		Mutex: func(string) loadgen.Mutex { return mutex },
		Close: func(context.Context) error { return close() },
	}
}

func gofrsFlock(dir string) loadgen.Dial {
	return func(context.Context) (loadgen.Conn, error) {
		f := flock.New(filepath.Join(dir, "file"))
		acquire := func(ctx context.Context) error {
			_, err := f.TryLockContext(ctx, time.Millisecond) // polls until it has the lock or an error
			return err
		}
		return singleLock(acquire, func(context.Context) error { return f.Unlock() }, f.Close), nil
	}
}

// sqliteRow uses a row as a lock, held from BEGIN IMMEDIATE to COMMIT.
func sqliteRow(dir, pragmas string) loadgen.Dial {
	return func(ctx context.Context) (loadgen.Conn, error) {
		db, err := sql.Open("sqlite", "file:"+filepath.Join(dir, "locks.db")+"?_pragma=busy_timeout(60000)"+pragmas)
		if err != nil {
			return loadgen.Conn{}, err
		}
		conn, err := db.Conn(ctx)
		if err != nil {
			return loadgen.Conn{}, err
		}
		prepare := func(query string) func(context.Context) error {
			statement, prepareErr := conn.PrepareContext(ctx, query)
			err = errors.Join(err, prepareErr)
			return func(ctx context.Context) error { _, err := statement.ExecContext(ctx); return err }
		}
		_, err = conn.ExecContext(ctx, `CREATE TABLE IF NOT EXISTS locks (name TEXT PRIMARY KEY, token INTEGER NOT NULL);
			INSERT OR IGNORE INTO locks VALUES ('x', 0)`)
		begin, update := prepare("BEGIN IMMEDIATE"), prepare("UPDATE locks SET token = token + 1 WHERE name = 'x'")
		commit := prepare("COMMIT")
		acquire := func(ctx context.Context) error { return errors.Join(begin(ctx), update(ctx)) }
		return singleLock(acquire, commit, func() error { return errors.Join(conn.Close(), db.Close()) }), err
	}
}
