package fence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/lockapi"
)

// A Table is a SQL table with a column for the highest token that each row has seen:
//
//	ALTER TABLE accounts ADD COLUMN fence BIGINT NOT NULL DEFAULT 0
//
// Only an existing row can store a token. Before an upsert, insert the row with the default token
// unless it exists (ON CONFLICT DO NOTHING), and then claim it. Mark a row as deleted instead of
// deleting it. The names are interpolated into statements unescaped: never take them from user
// input.
type Table struct {
	// Name is the name of the table.
	Name string
	// Key is the column that identifies a row. It must be unique.
	Key string
	// Column is the token column; "" means "fence".
	Column string
	// Placeholder is the database's syntax for the first statement parameter: "$1" for PostgreSQL,
	// or "" or "?" for SQLite and MySQL. ClaimPgx ignores it.
	Placeholder string
}

// Claim stores the token in the row with the given key and locks the row until the transaction
// ends. After the commit, lower tokens can no longer change the row. Call Claim first in every
// transaction that reads or changes the row. Commit even a read-only transaction.
//
// On error, Claim has rolled the transaction back, so that it cannot continue unfenced. The error
// is ErrStale if the row has seen a higher token; lockapi.ErrInvalid if there is no such row, the
// token is 0 or the Table is incomplete; or a database error. It is never sql.ErrNoRows.
//
// The statements for SQLite and MySQL, and for PostgreSQL, are:
//
//	UPDATE accounts SET fence = ? WHERE id = ? AND fence <= ?
//	UPDATE accounts SET fence = $1 WHERE id = $2 AND fence <= $3
//
// MySQL's driver must count matched rows rather than changed rows (clientFoundRows=true). Otherwise
// a second transaction with the same token is rejected.
func (t Table) Claim(ctx context.Context, tx *sql.Tx, key any, token lockapi.Token) error {
	return t.claimOrRollBack(ctx, sqlTx{tx}, key, token)
}

// A transaction is what a claim needs from a database's library.
type transaction interface {
	// update executes a statement, and returns the number of rows that it has matched.
	update(ctx context.Context, statement string, args ...any) (int64, error)
	// token runs a query for one row's token. The error is sql.ErrNoRows if there is no such row.
	token(ctx context.Context, query string, key any) (int64, error)
	rollBack(ctx context.Context) error
}

type sqlTx struct{ tx *sql.Tx }

func (s sqlTx) update(ctx context.Context, statement string, args ...any) (int64, error) {
	result, err := s.tx.ExecContext(ctx, statement, args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

func (s sqlTx) token(ctx context.Context, query string, key any) (seen int64, err error) {
	err = s.tx.QueryRowContext(ctx, query, key).Scan(&seen)
	return seen, err
}

func (s sqlTx) rollBack(context.Context) error { return s.tx.Rollback() }

func (t Table) claimOrRollBack(ctx context.Context, tx transaction, key any, token lockapi.Token) error {
	if err := t.claim(ctx, tx, key, token); err != nil {
		//fault:failed-claim-continues skip
		_ = tx.rollBack(ctx) // even if that fails, tx is done
		return fmt.Errorf("fence: claim a row of %s: %w", t.Name, err)
	}
	return nil
}

func (t Table) claim(ctx context.Context, tx transaction, key any, token lockapi.Token) error {
	if t.Column == "" {
		t.Column = "fence"
	}
	if err := errors.Join(t.validate(), checkToken(token)); err != nil {
		return err
	}
	update := fmt.Sprintf("UPDATE %s SET %s = %s WHERE %s = %s AND %s <= %s",
		t.Name, t.Column, t.parameter(1), t.Key, t.parameter(2), t.Column, t.parameter(3))
	if n, err := tx.update(ctx, update, int64(token), key, int64(token)); n > 0 || err != nil {
		return err
	}
	return t.refusal(ctx, tx, key, token)
}

// refusal determines why the row was not updated. It always returns an error.
func (t Table) refusal(ctx context.Context, tx transaction, key any, token lockapi.Token) error {
	query := fmt.Sprintf("SELECT %s FROM %s WHERE %s = %s", t.Column, t.Name, t.Key, t.parameter(1))
	seen, err := tx.token(ctx, query, key)
	//fault:unfenced-claim-looks-empty skip
	if errors.Is(err, sql.ErrNoRows) {
		return fmt.Errorf("%w: no row has that key, so none can store the token: insert the row first", lockapi.ErrInvalid)
	}
	if err != nil {
		return err
	}
	if err := checkOrder(token, lockapi.Token(seen)); err != nil {
		return err
	}
	// The transaction reads an older snapshot than it updates, or the driver counts changed rows.
	return fmt.Errorf("no row was updated, but its token is %d, which is not higher than %v: "+
		"claim the row before you read it; with MySQL, set clientFoundRows=true", seen, token)
}

func (t Table) validate() error {
	switch {
	case t.Name == "" || t.Key == "":
		return fmt.Errorf("%w: set Name and Key of the Table", lockapi.ErrInvalid)
	case t.Placeholder != "" && t.Placeholder != "?" && !strings.HasSuffix(t.Placeholder, "1"):
		return fmt.Errorf("%w: the placeholder %q is neither \"?\" nor one like \"$1\"", lockapi.ErrInvalid, t.Placeholder)
	}
	return nil
}

// parameter returns the placeholder for the nth parameter, counting from 1.
func (t Table) parameter(n int) string {
	if prefix, numbered := strings.CutSuffix(t.Placeholder, "1"); numbered {
		return prefix + strconv.Itoa(n)
	}
	return "?"
}
