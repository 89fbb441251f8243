//go:build external

package postgresql

import (
	"context"
	"database/sql"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
)

func TestPgxTransactions(t *testing.T) {
	_, url := open(t)
	ctx, table := t.Context(), fence.Table{Name: "accounts", Key: "id"}
	var token lockapi.Token = 1 << 60
	for _, mode := range []string{"cache_statement", "exec", "simple_protocol"} {
		pool, err := pgxpool.New(ctx, url+"?default_query_exec_mode="+mode)
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		begin := func() pgx.Tx {
			tx, err := pool.Begin(ctx)
			require.NoError(t, err)
			t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
			return tx
		}
		refusal := func(ctx context.Context, table fence.Table, id int64, token lockapi.Token) error {
			tx := begin()
			err := table.ClaimPgx(ctx, tx, id, token)
			_, after := tx.Exec(t.Context(), "UPDATE accounts SET balance = -1")
			require.ErrorIs(t, after, pgx.ErrTxClosed, "%s: the transaction continues after %v", mode, err)
			return err
		}

		token++
		for range 2 { // a holder can claim again
			tx := begin()
			require.NoError(t, table.ClaimPgx(ctx, tx, 1, token), mode)
			_, err := pool.Exec(ctx, "SELECT FROM accounts FOR UPDATE NOWAIT")
			require.ErrorContains(t, err, "55P03", "%s: the row is not locked", mode)
			require.NoError(t, tx.Commit(ctx))
		}
		require.ErrorIs(t, refusal(ctx, table, 1, token-1), fence.ErrStale, mode)
		require.ErrorIs(t, refusal(ctx, table, 1, 0), lockapi.ErrInvalid, mode)

		missing := refusal(ctx, table, 2, token)
		require.ErrorIs(t, missing, lockapi.ErrInvalid, mode)
		require.NotErrorIs(t, missing, pgx.ErrNoRows, mode)
		require.NotErrorIs(t, missing, sql.ErrNoRows, mode)

		require.ErrorAs(t, refusal(ctx, fence.Table{Name: "absent", Key: "id"}, 1, token), new(*pgconn.PgError), mode)
		ended, cancel := context.WithCancel(ctx)
		cancel()
		require.ErrorIs(t, refusal(ended, table, 1, token), context.Canceled, mode)
	}
}
