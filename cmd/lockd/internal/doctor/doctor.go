// Package doctor has "lockd doctor", which asks all nodes of a cluster how they are, and says what to mend.
//
// ask.go asks each node twice, since lags and clocks show only in how things change. checks.go is a table: one row for one check, the most dangerous first. To add one,
// let nodes report what it needs in admin.Condition, write the row, and produce the finding in a test.
package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Finding is something to mend.
type Finding struct {
	Check   string `json:"check"`
	Node    string `json:"node,omitempty"` // "" if it is about the whole cluster
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
}

// A report is what --json prints.
type report struct {
	Well     bool      `json:"well"`
	Nodes    int       `json:"nodes"`    // that have answered
	Findings []Finding `json:"findings"` // the most dangerous first
}

// Command returns "lockd doctor".
func Command() *cobra.Command {
	var s cli.Service
	var asJSON bool
	command := &cobra.Command{
		Use:   "doctor",
		Short: "Find out what is wrong with the cluster, and how to mend it",
		Long: `doctor asks every node of the cluster how it is, and compares what they say. It takes a few
seconds, changes nothing, and prints what to mend, the most dangerous first:

` + checksHelp() + `
Run it where clients run: it needs to reach all nodes, as they do.

It exits with 0 if all is well, with 65 if there is something to mend, and with 69 if no node
answers.`,
		Example: `  lockd doctor
  lockd doctor --json | jq -r '.findings[] | .node + ": " + .problem'
  lockd doctor > /dev/null || mail -s "lockd needs care" ops@example.com < /dev/null   # from cron`,
		RunE: func(command *cobra.Command, _ []string) error {
			var found *cluster
			err := s.Read(command.Context(), func(ctx context.Context, b backend.Backend) (err error) {
				asked, ok := b.(nodes)
				if !ok {
					return cli.Usagef("%s has no nodes: only a cluster has (lockd://HOST:PORT,...)", &s)
				}
				found, err = ask(ctx, asked, lookInterval)
				return err
			})
			if err != nil {
				return err
			}
			return print(command.OutOrStdout(), found, asJSON)
		},
	}
	s.AddFlags(command)
	command.Flags().BoolVar(&asJSON, "json", false, "one JSON object")
	return command
}

func print(out io.Writer, c *cluster, asJSON bool) error {
	r := report{Findings: examine(c)}
	r.Well = len(r.Findings) == 0
	for _, n := range c.nodes {
		if n.err == nil {
			r.Nodes++
		}
	}
	switch {
	case asJSON:
		e := json.NewEncoder(out)
		e.SetIndent("", "  ")
		if err := e.Encode(r); err != nil {
			return err
		}
	case r.Well:
		fmt.Fprintf(out, "All is well with %d nodes; %s leads.\n", r.Nodes, cli.Printable(c.Leader))
	}
	if r.Well {
		return nil
	}
	for i, f := range r.Findings {
		if asJSON {
			break
		}
		if f.Node != "" {
			f.Problem = f.Node + ": " + f.Problem
		}
		fmt.Fprintf(out, "%d. %s\n   %s\n", i+1, cli.Printable(f.Problem), cli.Printable(f.Remedy))
	}
	return cli.Error(cli.ExitUnwell, nil)
}

// lookInterval is the time between two looks at each node. A clock that is a hundredth wrong shows in it, and so does a node that is behind.
const lookInterval = 2 * time.Second
