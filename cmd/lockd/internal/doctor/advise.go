package doctor

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/plumbing/operator"
)

// Advise returns lockd advise.
func Advise() *cobra.Command {
	var service cli.Service
	var asJSON bool
	command := &cobra.Command{
		Use:   "advise",
		Short: "Find risky lock usage, such as potential deadlocks" + cli.Experimental,
		Long: `This command is experimental: it can change in a minor release.

advise lists problems in the way that applications use locks:

` + checksHelp(true) + `
Conflicting orders deadlock once the programs run at the same time. Acquire the
locks in the same order everywhere, or all in one request.

A node sees the order only if a program says which locks belong together. Nested
lockd run commands do. In Go, acquire with the first grant's context, or use the
same owner. A node knows the history since the last snapshot before it started,
and forgets an order that has not recurred for a day.

A client that waits for one mutex without a timeout counts as the standby of an
election if both it and the holder have named their owners, as the libraries'
elections do. Give a wait a timeout to have it reported.

The exit code is 0 with or without advice, and 69 if no node responds.`,
		Example: `  lockd advise
  lockd advise --json | jq -r '.orders[].text'`,
		RunE: func(command *cobra.Command, _ []string) error {
			nodes, err := service.Operator()
			if err != nil {
				return err
			}
			defer nodes.Close()
			if asJSON {
				evidence, _, err := operator.Fetch[json.RawMessage](command.Context(), nodes, "/v1/advice", "orders")
				if err != nil {
					return cli.WithExitCode(err)
				}
				return cli.PrintJSON(command.OutOrStdout(), evidence)
			}
			all, err := fetchFrom(command.Context(), nodes)()
			if err != nil {
				return cli.WithExitCode(err)
			}
			return printList(command.OutOrStdout(), filter(all, true),
				"No advice: no deadlocks, conflicting lock orders, long waits, late renewals or recall timeouts.")
		},
	}
	service.AddFlags(command)
	command.Flags().BoolVar(&asJSON, "json", false, "print the evidence as a JSON object, like GET /v1/advice")
	return command
}
