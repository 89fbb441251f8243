package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func newMembers() *cobra.Command {
	var l readFlags
	command := &cobra.Command{
		Use:   "members",
		Short: "List the nodes of the cluster, and change them",
		Long: `members lists the nodes of the cluster as the leader sees it or, without one, as the
first of --endpoints that answers. A node is alive if the leader has heard from it
within an election timeout; without a leader, only the node that answers is shown as
alive. If that node is not a member yet, members says what it is waiting for (with
--json, on standard error).` + readHelp,
		Example: `  lockd members
  lockd members add n4 10.0.0.4:7600
  lockd members --json | jq -r 'select(.alive | not) | .id'   # who is missing`,
		RunE: func(command *cobra.Command, _ []string) error {
			return l.status(command.Context(), func(s admin.Status) error {
				if l.asJSON {
					printWaiting(command.ErrOrStderr(), s)
					return membersJSON(command.OutOrStdout(), s)
				}
				w := table(command.OutOrStdout())
				printMembers(w, s)
				printWaiting(w, s)
				return w.Flush()
			})
		},
	}
	l.add(command, "one JSON object per line")
	command.AddCommand(membersChanges()...)
	return command
}

// A member is the JSON of one node.
type member struct {
	admin.NodeStatus
	Leader bool `json:"leader"`
}

func membersJSON(out io.Writer, s admin.Status) error {
	lines := json.NewEncoder(out)
	for _, n := range s.Nodes {
		if err := lines.Encode(member{n, n.ID == s.Leader}); err != nil {
			return err
		}
	}
	return nil
}

func printMembers(w io.Writer, s admin.Status) {
	fmt.Fprintln(w, "NODE\tADDRESS\tROLE\tALIVE")
	for _, n := range s.Nodes {
		role := "no vote"
		switch {
		case n.ID == s.Leader:
			role = "leader"
		case n.Voter:
			role = "voter"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", cli.Printable(n.ID), cli.Printable(n.Address), role, map[bool]string{true: "yes", false: "no"}[n.Alive])
	}
}

// changeTimeout is for changes of the members. A new node may have to get gigabytes first.
const changeTimeout = 10 * time.Minute

const changeHelp = `

It prints each step, and returns when all are done. Each leaves a majority of the
voters alive, or is refused. If it is interrupted, give the same command again. With
--dry-run it only says what it would do.`

// newMembersChange makes a command that changes the members. Its first word is the admin.MemberAction, and the words after it say what its arguments are.
func newMembersChange(use, short, long, example string) *cobra.Command {
	var f operatorFlags
	var c admin.MemberChange
	words := strings.Fields(use)
	c.Action = admin.MemberAction(words[0])
	meanings := map[string]*string{"ID": &c.ID, "HOST:PORT": &c.Address, "OLD": &c.Old}
	command := &cobra.Command{
		Use: use, Short: short, Long: long + changeHelp, Example: example,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(command *cobra.Command, args []string) error {
			for i, arg := range args {
				*meanings[words[i+1]] = arg
			}
			return f.operate(command.Context(), func(ctx context.Context, cluster admin.Operator) error {
				err := cluster.ChangeMembers(ctx, c, func(step string) { fmt.Fprintln(command.OutOrStdout(), cli.PrintableLines(step)) })
				if err == nil && !c.DryRun {
					fmt.Fprintln(command.OutOrStdout(), "done")
				}
				if errors.Is(err, lockapi.ErrUnknown) {
					return fmt.Errorf("%w. The last step may still be done: give the same command again to go on", err)
				}
				return err
			})
		},
	}
	f.add(command, changeTimeout)
	command.Flags().BoolVar(&c.DryRun, "dry-run", false, "only print the steps")
	switch c.Action {
	case admin.AddMember:
		command.Flags().BoolVar(&c.NonVoter, "non-voter", false, "do not give it a vote")
	case admin.TransferLeadership:
		command.Flags().StringVar(&c.ID, "to", "", "`ID` of the new leader (default: the voter with most data)")
	}
	return command
}

func membersChanges() []*cobra.Command {
	return []*cobra.Command{
		newMembersChange("add ID HOST:PORT", "Add a node", `add makes a node a member of the cluster. Start the node before or meanwhile, with an
empty data directory, and --join with the address of any member. It gets the data first,
and then its vote; with --non-voter it gets none, but serves clients, and can replace a
voter that dies (serve --replace-dead-after).`,
			`  lockd members add n4 10.0.0.4:7600`),
		newMembersChange("remove ID", "Remove a node for good", `remove removes a node, which may be dead. If it runs, it stops when it hears of that, and
clients move to other nodes. If it leads, it hands over first.`,
			`  lockd members remove n4`),
		newMembersChange("promote ID", "Give a node a vote", `promote gives a node a vote, once it has all data.`, ""),
		newMembersChange("demote ID", "Take a node's vote", `demote takes a node's vote. The node stays a member, has all data, and serves clients.`, ""),
		newMembersChange("transfer", "Make another node the leader", `transfer hands the leadership to another voter. Clients notice a short delay. A node that
is stopped (SIGTERM) does so by itself.`,
			`  lockd members transfer --to n2`),
		newMembersChange("replace OLD ID HOST:PORT", "Replace a node, also a dead one", `replace adds the node ID and removes the node OLD. Start the new one as for "members add".

A node whose disk was lost or damaged comes back as a new node under its old name: stop
it, empty its data directory, start it, and give its id twice.`,
			`  lockd members replace n3 n4 10.0.0.4:7600   # another machine takes its place
  lockd members replace n3 n3 10.0.0.3:7600   # the same one, with an empty disk`),
	}
}
