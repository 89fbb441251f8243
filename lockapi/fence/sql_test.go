package fence_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
)

// A database is a scripted SQL driver that records its statements. test/external/linked/sqlite
// runs them against a real one.
type database struct {
	driver.Conn
	driver.Tx
	updated    int64
	row        []driver.Value // nil if there is none
	err        error
	statements []string
}

func (d *database) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *database) Driver() driver.Driver                        { return nil }
func (d *database) Begin() (driver.Tx, error)                    { return d, nil }
func (d *database) Rollback() error                              { return nil }
func (d *database) Close() error                                 { return nil }
func (d *database) Columns() []string                            { return []string{"token"} }

func (d *database) Next(row []driver.Value) error {
	if copy(row, d.row) == 0 {
		return io.EOF
	}
	return nil
}

func (d *database) ExecContext(_ context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	for _, arg := range args {
		query += fmt.Sprint(", ", arg.Value)
	}
	d.statements = append(d.statements, query)
	return driver.RowsAffected(d.updated), d.err
}

func (d *database) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	_, err := d.ExecContext(ctx, query, args)
	return d, err
}

func (d *database) claim(t *testing.T, table fence.Table, token lockapi.Token) error {
	db := sql.OpenDB(d)
	defer func() { _ = db.Close() }()
	tx, err := db.BeginTx(t.Context(), nil)
	require.NoError(t, err)
	defer func() { _ = tx.Rollback() }()
	return table.Claim(t.Context(), tx, "k", token)
}

func TestClaimStatements(t *testing.T) {
	for table, want := range map[fence.Table][]string{
		{Name: "t", Key: "id"}: {
			"UPDATE t SET fence = ? WHERE id = ? AND fence <= ?, 7, k, 7", "SELECT fence FROM t WHERE id = ?, k",
		},
		{Name: "t", Key: "id", Column: "c", Placeholder: "@p1"}: {
			"UPDATE t SET c = @p1 WHERE id = @p2 AND c <= @p3, 7, k, 7", "SELECT c FROM t WHERE id = @p1, k",
		},
	} {
		d := &database{row: []driver.Value{int64(8)}}
		assert.ErrorIs(t, d.claim(t, table, 7), fence.ErrStale)
		if !slices.Equal(d.statements, want) {
			t.Errorf("got %q, want %q", d.statements, want)
		}
	}
}

func TestClaimResults(t *testing.T) {
	table, accepting := fence.Table{Name: "t", Key: "id", Placeholder: "?"}, &database{updated: 1}
	assert.NoError(t, accepting.claim(t, table, 7))
	assert.ErrorIs(t, accepting.claim(t, table, 0), lockapi.ErrInvalid)
	for _, invalid := range []fence.Table{{Name: "t"}, {Key: "id"}, {Name: "t", Key: "id", Placeholder: "$"}} {
		assert.ErrorIs(t, accepting.claim(t, invalid, 7), lockapi.ErrInvalid)
	}
	assert.ErrorIs(t, (&database{err: io.ErrClosedPipe}).claim(t, table, 7), io.ErrClosedPipe)
	unchanged := &database{row: []driver.Value{int64(7)}}
	if err := unchanged.claim(t, table, 7); err == nil || errors.Is(err, fence.ErrStale) {
		t.Errorf("a row that was not updated although its token is not higher: %v", err)
	}
}

// A missing row stores no token. Callers take ErrNoRows for permission to insert, and an earlier
// holder could insert too.
//
//fault:unfenced-claim-looks-empty
//fault:failed-claim-continues
func TestClaimOfMissingRow(t *testing.T) {
	db := sql.OpenDB(new(database))
	defer db.Close()
	tx, err := db.BeginTx(t.Context(), nil)
	require.NoError(t, err)
	defer tx.Rollback()
	err = fence.Table{Name: "t", Key: "id"}.Claim(t.Context(), tx, "k", 7)
	if !errors.Is(err, lockapi.ErrInvalid) || errors.Is(err, sql.ErrNoRows) {
		t.Errorf("got %v; want ErrInvalid, and not ErrNoRows", err)
	}
	_, err = tx.ExecContext(t.Context(), "INSERT INTO t VALUES ('k')")
	assert.ErrorIs(t, err, sql.ErrTxDone)
}
