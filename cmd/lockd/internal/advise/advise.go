// Package advise has lockd advise: what will go wrong with locks one day.
package advise

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/lockd/internal/nodes"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/transport/advice"
)

// Command returns lockd advise.
func Command() *cobra.Command {
	var service cli.Service
	var asJSON bool
	command := &cobra.Command{
		Use:   "advise",
		Short: "Say what will go wrong with locks one day, such as deadlocks",
		Long: `advise lists what a node has found out from how its locks are used:

  order     Locks that are taken in different orders: one program had a and asked for b, another
            one had b and asked for a. Nobody has waited for ever yet, but will if both do so at
            the same time. Take them in the same order everywhere, or all at once.
  wait      A lock that somebody has waited for longer than a minute, and whether one holder
            has kept it, or many others were first.
  renewal   A session that was renewed late more than once. A little later, and it loses its locks.

A node can only tell that a program has one lock while it asks for another one if the program says
so: lockd run within lockd run does, and in Go an acquire with the context of the first grant, or
with the same owner. It knows what has happened since it was started, and since its last snapshot
before that. An order that was not repeated for a day is left out.

The exit code is 0 whether or not there is advice, and 69 if no node answers.`,
		Example: `  lockd advise
  lockd advise --json | jq -r '.orders[].text'`,
		RunE: func(command *cobra.Command, _ []string) error {
			web, err := service.Web()
			if err != nil {
				return err
			}
			defer web.Close()
			var all advice.Advice
			text, err := nodes.Once(command.Context(), web, "/v1/advice", func(text []byte) error {
				if err := json.Unmarshal(text, &all); err != nil || all.Orders == nil {
					return nodes.ErrForeign
				}
				return nil
			})
			if err != nil {
				return cli.WithExitCode(err)
			}
			if !asJSON {
				return show(command.OutOrStdout(), &all)
			}
			var indented bytes.Buffer
			if err := json.Indent(&indented, text, "", "  "); err != nil {
				return err
			}
			_, err = command.OutOrStdout().Write(indented.Bytes())
			return err
		},
	}
	service.AddFlags(command)
	command.Flags().BoolVar(&asJSON, "json", false, "print a JSON object, as GET /v1/advice has it")
	return command
}

// show prints a table, and beneath it what each line means.
func show(out io.Writer, all *advice.Advice) error {
	var page, texts bytes.Buffer
	table := tabwriter.NewWriter(&page, 0, 8, 2, ' ', 0)
	fmt.Fprintln(table, "ADVICE\tLOCKS\tWHO\tWHEN")
	add := func(kind, locks, who, when, text string) {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", kind, cli.Printable(locks), cli.Printable(who), when)
		fmt.Fprintf(&texts, "\n%s\n", cli.Printable(text))
	}
	for _, c := range all.Orders {
		var who []string
		latest := c.Orders[0].AgoMS
		for _, o := range c.Orders {
			who, latest = append(who, o.Label), min(latest, o.AgoMS)
		}
		add("order", strings.Join(c.Locks, ", "), strings.Join(who, ", "), duration(latest)+" ago", c.Text)
	}
	for _, w := range all.Waits {
		add("wait", w.Name, w.Waiter, "for "+duration(w.WaitingMS), w.Text)
	}
	for _, r := range all.Renewals {
		add("renewal", "", r.Label, fmt.Sprintf("%d times", r.Times), r.Text)
	}
	if texts.Len() == 0 {
		_, err := fmt.Fprintln(out, "No advice: no locks are taken in different orders, nobody has waited for a minute, and all sessions are renewed in time.")
		return err
	}
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := out.Write(append(page.Bytes(), texts.Bytes()...))
	return err
}

// duration is in seconds.
func duration(ms int64) string {
	return (time.Duration(ms) * time.Millisecond).Truncate(time.Second).String()
}
