package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
)

func accounts() fence.Table {
	return fence.Table{Name: "accounts", Key: "id", Placeholder: placeholders[len(placeholders)-1]}
}

// change claims the account with the token, reads its balance, and sets it to what next returns.
func change(db *sql.DB, table fence.Table, id int64, token lockapi.Token, next func(balance int64) int64) error {
	ctx := context.Background()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := table.Claim(ctx, tx, id, token); err != nil {
		return err
	}
	var balance int64
	if err := tx.QueryRow("SELECT balance FROM accounts").Scan(&balance); err != nil {
		return err
	}
	if _, err := tx.Exec("UPDATE accounts SET balance = " + lockapi.Token(next(balance)).String()); err != nil {
		return err
	}
	return tx.Commit()
}

// row returns the balance of the account and its token.
func row(t *testing.T, db *sql.DB) (balance int64, token lockapi.Token) {
	t.Helper()
	if err := db.QueryRow("SELECT balance, fence FROM accounts").Scan(&balance, &token); err != nil {
		t.Fatal(err)
	}
	return balance, token
}

// A lower token than one that has claimed the row is refused, and changes nothing.
func TestClaim(t *testing.T) {
	for _, placeholder := range placeholders {
		db := open(t)
		table := fence.Table{Name: "accounts", Key: "id", Column: "fence", Placeholder: placeholder}
		changes := int64(0)
		highest := lockapi.Token(0)
		for _, token := range []lockapi.Token{7, 7, 6, 9, 7, 1<<63 - 1, 9} {
			err := change(db, table, 1, token, func(b int64) int64 { return b + 1 })
			if stale := token < highest; errors.Is(err, fence.ErrStale) != stale || err != nil && !stale {
				t.Errorf("%q: token %d after %d: %v", placeholder, token, highest, err)
			} else if stale &&
				!(strings.Contains(err.Error(), token.String()) && strings.Contains(err.Error(), highest.String())) {
				t.Errorf("the error does not have both tokens: %v", err)
			} else if !stale {
				changes++
			}
			highest = max(highest, token)
			if balance, seen := row(t, db); balance != changes || seen != highest {
				t.Errorf("%q: after token %d: balance %d, token %d", placeholder, token, balance, seen)
			}
		}
	}
}

// The first holder has read, is paused, and writes after the second one has read: then the
// second would overwrite that with a result that is based on old data.
func TestPausedAfterReading(t *testing.T) {
	db := open(t)
	claim := func(token lockapi.Token) error {
		return change(db, accounts(), 1, token, func(b int64) int64 { return b })
	}
	if err := errors.Join(claim(1), claim(2)); err != nil { // both only read
		t.Fatal(err)
	}
	if err := change(db, accounts(), 1, 1, func(int64) int64 { return 100 }); !errors.Is(err, fence.ErrStale) {
		t.Errorf("the first: %v", err)
	}
	if balance, _ := row(t, db); balance != 0 {
		t.Errorf("the balance is %d", balance)
	}
}

// Concurrent transactions see each other's tokens: the balance never reverts to a lower token's.
func TestConcurrentClaims(t *testing.T) {
	db := open(t)
	var all sync.WaitGroup
	for first := range 4 {
		all.Go(func() {
			for i := range 25 {
				token := lockapi.Token(4*i + first + 1)
				err := change(db, accounts(), 1, token, func(b int64) int64 {
					if b > int64(token) {
						t.Errorf("token %d writes after %d", token, b)
					}
					return int64(token)
				})
				if err != nil && !errors.Is(err, fence.ErrStale) {
					t.Errorf("token %d: %v", token, err)
				}
			}
		})
	}
	all.Wait()
	if balance, seen := row(t, db); balance != 100 || seen != 100 {
		t.Errorf("at the end: balance %d, token %d", balance, seen)
	}
}

func TestClaimRefusals(t *testing.T) {
	db := open(t)
	same := func(b int64) int64 { return b }
	if err := change(db, accounts(), 2, 1, same); !errors.Is(err, lockapi.ErrInvalid) {
		t.Errorf("no such row: %v", err)
	}
	for _, bad := range []fence.Table{{}, {Name: "accounts"}, {Name: "accounts", Key: "id", Placeholder: "$"}} {
		if err := change(db, bad, 1, 1, same); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%+v: got %v; want ErrInvalid", bad, err)
		}
	}
	if err := change(db, accounts(), 1, 0, same); !errors.Is(err, lockapi.ErrInvalid) {
		t.Errorf("no token: %v", err)
	}
	if _, seen := row(t, db); seen != 0 {
		t.Errorf("the row has token %d", seen)
	}
}

// The documented upsert is fenced: the later holder only reads the new row, and the earlier one
// can then not write it.
func TestUpsert(t *testing.T) {
	db := open(t)
	claim := func(token lockapi.Token) error {
		tx, err := db.BeginTx(t.Context(), nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.Exec("INSERT INTO accounts (id, balance) VALUES (2, 0) ON CONFLICT DO NOTHING"); err != nil {
			return err
		}
		if err := accounts().Claim(t.Context(), tx, 2, token); err != nil {
			return err
		}
		return tx.Commit()
	}
	if err := claim(2); err != nil {
		t.Fatal(err)
	}
	if err := claim(1); !errors.Is(err, fence.ErrStale) {
		t.Errorf("got %v; want ErrStale", err)
	}
}
