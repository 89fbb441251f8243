package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
)

const ledger = "invoices.txt"

// lead runs on the leader. ctx ends if the replica loses the leadership, or shuts down.
func lead(ctx context.Context, token lockapi.Token) error {
	log.Println("leading with token", token)
	for ctx.Err() == nil {
		if err := issueInvoice(token); err != nil {
			log.Println("stepping down:", err)
			return err
		}
	}
	return ctx.Err()
}

// issueInvoice adds the next invoice to the ledger, unless a later leader has used the ledger.
func issueInvoice(token lockapi.Token) error {
	invoices, err := fence.ReadFile(ledger, token)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	number := bytes.Count(invoices, []byte("\n")) + 1
	log.Println("preparing invoice", number)
	time.Sleep(3 * time.Second) // stands for the real work
	invoices = fmt.Appendf(invoices, "invoice %d, token %v\n", number, token)
	return fence.WriteFile(ledger, invoices, 0o644, token)
}
