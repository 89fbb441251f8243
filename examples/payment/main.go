// Command payment stores a clerk's decision on a payment. If the clerk walks away or the process is
// paused, another clerk gets the lock after 5 s and decides. When the first resumes, the database
// rejects its decision, because the row has seen the second clerk's higher fencing token:
//
//	cd examples/payment && go run . local:///dev/shm/locks /tmp/payments.db anna
//
// At the prompt, press Ctrl-Z. Decide as berta in another terminal, then resume anna with "fg".
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"time"

	_ "modernc.org/sqlite" // the reason this is a separate module

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
	_ "github.com/lockd-io/lockd/lockapi/local" // local://; import lockapi/remote for lockd://
)

const schema = `CREATE TABLE IF NOT EXISTS payments (id INTEGER PRIMARY KEY, decision TEXT, fence BIGINT NOT NULL DEFAULT 0);
	INSERT OR IGNORE INTO payments (id) VALUES (7)`

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: payment URL DATABASE CLERK")
	}
	ctx := context.Background()
	db, err := sql.Open("sqlite", "file:"+os.Args[2]+"?_pragma=busy_timeout(10000)")
	must(err)
	_, err = db.Exec(schema)
	must(err)
	client, err := lockapi.Open(ctx, os.Args[1], lockapi.Options{})
	must(err)
	const reserved = 5 * time.Second // after this, the next clerk may decide regardless
	grant, err := client.Mutex("payment/7").WithMaxHold(reserved).Acquire(ctx)
	must(err)

	fmt.Println("Payment 7: yes or no?")
	var decision string
	_, err = fmt.Scanln(&decision)
	must(err)
	// Checking grant.Valid() is not enough: the process can be paused right after the check.
	must(store(ctx, db, grant.Token, decision+" by "+os.Args[3]))
	fmt.Println("stored:", decision)
	must(client.Close(ctx)) // releases the lock
}

// store updates the row. It returns fence.ErrStale if the row has seen a higher token.
func store(ctx context.Context, db *sql.DB, token lockapi.Token, decision string) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // has no effect after Commit
	// Call Claim first, even in a transaction that only reads the data that a decision is based on.
	if err := (fence.Table{Name: "payments", Key: "id"}).Claim(ctx, tx, 7, token); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "UPDATE payments SET decision = ? WHERE id = 7", decision); err != nil {
		return err
	}
	return tx.Commit()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
