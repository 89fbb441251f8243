// Package doctor implements lockd doctor, which prints a node's findings. The checks are in package
// diagnose.
package doctor

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// A diagnosis is the output of lockd doctor --json.
type diagnosis struct {
	Healthy  bool               `json:"healthy"`
	Nodes    int                `json:"nodes"`    // how many responded
	Findings []diagnose.Finding `json:"findings"` // most severe first; never null
	// Indirect means that the members were not reached at their own addresses, so only the nodes'
	// checks ran.
	Indirect bool `json:"indirect,omitempty"`
	// Fleet is set if the nodes manage their own membership.
	Fleet *fleet `json:"fleet,omitempty"`

	status      admin.Status
	whyIndirect string // for the note
}

type fleet struct {
	diagnose.Fleet
	Members []member `json:"members"`
}

type member struct {
	admin.NodeStatus
	Role string `json:"role"`
}

func (r *diagnosis) addFleet(probes []diagnose.Probe) {
	summary := diagnose.FleetOf(&r.status)
	if summary == nil {
		return
	}
	r.Fleet = &fleet{Fleet: *summary}
	r.status.Nodes = slices.Clone(r.status.Nodes)
	for i := range r.status.Nodes {
		n := &r.status.Nodes[i]
		if r.status.Leader == "" && !r.Indirect { // then no node knows which others are alive
			p := &probes[i]
			n.Alive = p.Err == nil && p.Second.Node == n.ID && p.Second.Fleet != nil && !p.Second.Fleet.Spare
		}
		r.Fleet.Members = append(r.Fleet.Members, member{*n, diagnose.Role(&r.status, *n)})
	}
}

// addOwnCertificate does not rely on the nodes' finding, which this client might lack the right to
// see.
func (r *diagnosis) addOwnCertificate(problem string) {
	own := diagnose.Finding{
		Check: diagnose.ClientCertificate, Severity: diagnose.Warning, Problem: problem, Remedy: expiry.Remedy,
	}
	r.Findings = diagnose.AddProbes(slices.Insert(r.Findings, 0, own), nil) // sorts them
	r.Healthy = false
}

// Command returns lockd doctor.
func Command() *cobra.Command {
	service := cli.Service{NoExpiryWarning: true}
	var asJSON bool
	command := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose the cluster and suggest fixes",
		Long: `doctor checks the cluster and prints each problem with its remedy, most severe
first. It takes a few seconds and changes no lock. The checks are:

` + checksHelp() + `
Run it before you restart a node: each node validates the configuration file,
policy, certificates and keys that it would read then.

The checks address, clock and data-dir connect to each node's own address. If no
such address is reachable, as behind a proxy, doctor says so and runs the others.

For a fleet, doctor first lists the roles and zones, and how many voters can fail
right now. It checks the members, not the replicas that have no log.

The exit code is 0 if the cluster is healthy, 65 if there are problems, and 69
if no node responds. A stuck lock is listed, but does not change the exit code:
its holder is at fault, not the cluster.`,
		Example: `  lockd doctor
  lockd doctor --json | jq -r '.findings[] | .node + ": " + .problem'
  lockd doctor > /dev/null || mail -s "lockd needs attention" ops@example.com < /dev/null`,
		RunE: func(command *cobra.Command, _ []string) error {
			nodes, err := service.Operator()
			if err != nil {
				return err
			}
			defer nodes.Close()
			r, err := examine(command.Context(), nodes, fetchFrom(command.Context(), nodes))
			if err != nil {
				return cli.WithExitCode(err)
			}
			if problem, _ := service.Expiring(time.Now()); problem != "" {
				r.addOwnCertificate(problem)
			}
			return r.print(command.OutOrStdout(), asJSON)
		},
	}
	service.AddFlags(command)
	command.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	return command
}

func fetchFrom(ctx context.Context, nodes *operator.Client) fetcher {
	return func(preferred ...string) ([]diagnose.Finding, error) {
		r, _, err := operator.Fetch[diagnose.FindingsResponse](ctx, nodes, "/v1/findings", "findings", preferred...)
		return r.Findings, err
	}
}

func checksHelp() string {
	var text strings.Builder
	for _, c := range diagnose.Checks() {
		fmt.Fprintf(&text, "  %-18s %s\n", c.Name, c.About)
	}
	return text.String()
}

func (r *diagnosis) print(out io.Writer, asJSON bool) (err error) {
	if asJSON {
		err = cli.PrintJSON(out, r)
	} else {
		err = r.printText(out)
	}
	if err == nil && !r.Healthy {
		return cli.Error(cli.ExitProblemsFound, nil)
	}
	return err
}

func (r *diagnosis) printText(out io.Writer) error {
	if r.Fleet != nil {
		table := cli.Table(out)
		cli.PrintMembers(table, r.status)
		fmt.Fprintln(table)
		if err := table.Flush(); err != nil {
			return err
		}
	}
	err := printList(out, r.Findings, fmt.Sprintf("All is well. Nodes: %d. Leader: %s.", r.Nodes, r.status.Leader))
	if err == nil && r.Indirect {
		_, err = fmt.Fprintf(out, "\nThe checks address, clock and data-dir did not run, because %s\n", r.whyIndirect)
	}
	return err
}

const (
	unreachedReason = `no node is reachable
at its own address (%s).
That is normal behind a proxy or a port-forward. Otherwise, check --advertise.`
	restrictedReason = `a node was not dialed
at its own address (%s).`
)

func printList(out io.Writer, all []diagnose.Finding, ifEmpty string) error {
	var text strings.Builder
	for i, f := range all {
		fmt.Fprintf(&text, "%d. %s\n   %s\n", i+1, cli.Printable(f.Summary()), cli.Printable(f.Remedy))
	}
	if len(all) == 0 {
		fmt.Fprintln(&text, cli.Printable(ifEmpty))
	}
	_, err := io.WriteString(out, text.String())
	return err
}
