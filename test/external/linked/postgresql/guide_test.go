//go:build external

package postgresql

import (
	"context"
	"database/sql"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
)

const addFence = "ALTER TABLE accounts ADD COLUMN fence BIGINT NOT NULL DEFAULT 0"

var accounts = fence.Table{Name: "accounts", Key: "id", Placeholder: "$1"}

func setBalance(ctx context.Context, db *sql.DB, token lockapi.Token, id, balance int64) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // has no effect after Commit
	if err := accounts.Claim(ctx, tx, id, token); err != nil {
		return err // fence.ErrStale if a later holder has claimed the row
	}
	if _, err := tx.ExecContext(ctx, "UPDATE accounts SET balance = $1 WHERE id = $2", balance, id); err != nil {
		return err
	}
	return tx.Commit()
}
