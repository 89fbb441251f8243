// Package operate has the commands of whoever operates a cluster: those that show its locks and nodes, those that change it, and those that
// make what clients and nodes need for access.
package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// readHelp ends the help of commands that only read.
	readHelp = `

It exits with 69 if no node answers within 10 s, or if every endpoint refuses
connections for 2 s.`
	// readLocalHelp follows readHelp if the command works without a cluster.
	readLocalHelp = ` The same code means that no process has used the directory
of --backend local:///DIRECTORY for locks; nothing is made there.`
)

func Commands() []*cobra.Command {
	return []*cobra.Command{
		newList(), newShow(), newStatus(), newMembers(), // they only read
		newValue(),
		newHold(), newFree(), newRelease(), newSessions(), newSnapshot(), newUpgrade(),
		newCert(), newToken(),
	}
}

// A readFlags has the flags of commands that only read.
type readFlags struct {
	cli.Service
	asJSON bool
}

// add adds the flags; form describes what --json prints.
func (l *readFlags) add(command *cobra.Command, form string) {
	l.AddFlags(command)
	command.Flags().BoolVar(&l.asJSON, "json", false, form)
}

// status calls show with the status of the first node that answers.
func (l *readFlags) status(ctx context.Context, show func(admin.Status) error) error {
	return l.Read(ctx, func(ctx context.Context, b backend.Backend) error {
		cluster, ok := b.(interface {
			Status(context.Context) (admin.Status, error)
		})
		if !ok {
			return cli.Usagef("%s has no nodes: only a cluster has (lockd://HOST:PORT,...). For its locks, use lockd ls", l)
		}
		s, err := cluster.Status(ctx)
		if err != nil {
			return err
		}
		return show(s)
	})
}

// An operatorFlags has the flags of commands that change the cluster itself.
type operatorFlags struct {
	cli.Service
	timeout time.Duration
}

func (f *operatorFlags) add(command *cobra.Command, timeout time.Duration) {
	f.AddFlags(command)
	command.Flags().DurationVar(&f.timeout, "timeout", timeout, "give up after this time; what was begun may still be done")
}

// operate runs f with the cluster, once that can be reached.
func (f *operatorFlags) operate(ctx context.Context, do func(context.Context, admin.Operator) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("not done within %v (--timeout)", f.timeout))
	defer cancel()
	return f.Use(ctx, func(ctx context.Context, b backend.Backend) error {
		cluster, ok := b.(admin.Operator)
		if !ok {
			return cli.Usagef("%s has no nodes: only a cluster has (lockd://HOST:PORT,...)", f)
		}
		err := do(ctx, cluster)
		if errors.Is(err, backend.ErrRefused) {
			return cli.Error(cli.ExitFailure, err)
		}
		return err
	})
}

// table aligns columns that are separated by tabs. It must be flushed.
func table(out io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(out, 0, 8, 2, ' ', 0) }

func printJSON(w io.Writer, document any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(document)
}
