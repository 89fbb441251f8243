package fence_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
	_ "github.com/lockd-io/lockd/lockapi/mem" // mem://
)

// The first holder sends a write, gets no response, and gives up. When that write finally arrives,
// the second holder has already written, so it is rejected.
func Example() {
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "mem://fence", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)
	dir, err := os.MkdirTemp("", "fence")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	report := filepath.Join(dir, "report")

	first, err := client.Mutex("report").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if err := first.Release(ctx); err != nil { // its write is still in flight
		log.Fatal(err)
	}
	second, err := client.Mutex("report").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("second:", fence.WriteFile(report, []byte("new"), 0o600, second.Token))

	// The late write arrives.
	err = fence.WriteFile(report, []byte("old"), 0o600, first.Token)
	fmt.Println("first is refused:", errors.Is(err, fence.ErrStale))
	content, _ := os.ReadFile(report)
	fmt.Printf("the report is %s\n", content)
	// Output:
	// second: <nil>
	// first is refused: true
	// the report is new
}

func ExampleHandler() {
	store := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Println("stored by", r.Header.Get("From"))
	})
	server := httptest.NewServer(fence.Handler(store, func(r *http.Request) string { return r.URL.Path }))
	defer server.Close()

	put := func(from string, grant *lockapi.Grant) {
		r, err := http.NewRequest(http.MethodPut, server.URL+"/report", nil)
		if err != nil {
			log.Fatal(err)
		}
		r.Header.Set("From", from)
		fence.SetToken(r.Header, grant.Token)
		answer, err := server.Client().Do(r)
		if err != nil {
			log.Fatal(err)
		}
		answer.Body.Close()
		fmt.Println(from, "got", answer.StatusCode)
	}
	put("the new holder", &lockapi.Grant{Token: 8})
	put("the old holder", &lockapi.Grant{Token: 7})
	// Output:
	// stored by the new holder
	// the new holder got 200
	// the old holder got 412
}

// A transaction that reads a row and changes it begins with Claim.
func ExampleTable_Claim() {
	accounts := fence.Table{Name: "accounts", Key: "id", Placeholder: "$1"} // PostgreSQL
	withdraw := func(ctx context.Context, db *sql.DB, grant *lockapi.Grant, id, amount int64) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback() // has no effect after Commit
		if err := accounts.Claim(ctx, tx, id, grant.Token); err != nil {
			return err // fence.ErrStale: the lock has a newer holder
		}
		var balance int64
		if err := tx.QueryRowContext(ctx, "SELECT balance FROM accounts WHERE id = $1", id).Scan(&balance); err != nil {
			return err
		}
		if balance < amount {
			return errors.Join(errors.New("not enough money"), tx.Commit()) // a rollback would discard the token
		}
		if _, err := tx.ExecContext(ctx, "UPDATE accounts SET balance = $1 WHERE id = $2", balance-amount, id); err != nil {
			return err
		}
		return tx.Commit()
	}
	_ = withdraw
}
