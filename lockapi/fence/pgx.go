package fence

import (
	"context"
	"database/sql"

	"github.com/lockd-io/lockd/lockapi"
)

// A PgxTx is a transaction of github.com/jackc/pgx: a pgx.Tx, from a connection or a pool. The type
// parameters stand for pgx's own types, so that this module does not depend on pgx. The compiler
// infers them.
type PgxTx[Tag interface{ RowsAffected() int64 }, Row interface{ Scan(dest ...any) error }] interface {
	Exec(ctx context.Context, sql string, args ...any) (Tag, error)
	QueryRow(ctx context.Context, sql string, args ...any) Row
	Rollback(ctx context.Context) error
}

// ClaimPgx is Claim for a pgx.Tx, with the same errors. It never returns pgx.ErrNoRows.
//
// Pass the outermost transaction. One from Tx.Begin is only a savepoint: its rollback undoes the
// claim, and lets the enclosing transaction continue unfenced.
func (t Table) ClaimPgx[Tag interface{ RowsAffected() int64 }, Row interface{ Scan(dest ...any) error }](
	ctx context.Context, tx PgxTx[Tag, Row], key any, token lockapi.Token,
) error {
	t.Placeholder = "$1"
	return t.claimOrRollBack(ctx, pgxTx[Tag, Row]{tx}, key, token)
}

type pgxTx[Tag interface{ RowsAffected() int64 }, Row interface{ Scan(dest ...any) error }] struct {
	tx PgxTx[Tag, Row]
}

func (p pgxTx[Tag, Row]) update(ctx context.Context, statement string, args ...any) (int64, error) {
	tag, err := p.tx.Exec(ctx, statement, args...)
	if err != nil {
		return 0, err
	}
	return tag.RowsAffected(), nil
}

// token asks for an array, which is one row even if it is empty. pgx.ErrNoRows cannot be named
// here, and does not match sql.ErrNoRows in every version.
func (p pgxTx[Tag, Row]) token(ctx context.Context, query string, key any) (int64, error) {
	var seen []int64
	if err := p.tx.QueryRow(ctx, "SELECT ARRAY("+query+")", key).Scan(&seen); err != nil {
		return 0, err
	}
	if len(seen) == 0 {
		return 0, sql.ErrNoRows
	}
	return seen[0], nil
}

func (p pgxTx[Tag, Row]) rollBack(ctx context.Context) error { return p.tx.Rollback(ctx) }
