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

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func newMembers() *cobra.Command {
	var l readFlags
	command := &cobra.Command{
		Use:   "members",
		Short: "List, add, remove and replace nodes",
		Long: `List the cluster's nodes as the leader sees them. A node is alive if the leader
has had contact with it within an election timeout.

Empty nodes that have been discovered follow, each with the command that adds
it. --json prints only members: see .discovered in "lockd status --json".

Without a leader, this shows the view of the first endpoint that responds, and
only that node is marked alive. If it is not a member yet, the output says what
it is waiting for (on standard error with --json).` + cli.ReadHelp,
		Example: `  lockd members
  lockd members add n4 10.0.0.4:7600
  lockd members --json | jq -r 'select(.alive | not) | .id'   # who is missing`,
		RunE: func(command *cobra.Command, _ []string) error {
			return l.status(command.Context(), func(s admin.Status) error {
				if l.asJSON {
					printWaiting(command.ErrOrStderr(), s)
					return membersJSON(command.OutOrStdout(), s)
				}
				w := cli.Table(command.OutOrStdout())
				cli.PrintMembers(w, s)
				printWaiting(w, s)
				return w.Flush()
			})
		},
	}
	l.add(command, "print one JSON object per line")
	command.AddCommand(membersChanges()...)
	command.AddCommand(newOKToStop())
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

// changeTimeout bounds a membership change. A new node might have to copy gigabytes first.
const changeTimeout = 10 * time.Minute

const changeHelp = `

Prints each step, and returns when all are done. A step that would lose quorum
is rejected. If the command is interrupted, run it again. --dry-run only prints
the steps.`

// newMembersChange returns a membership subcommand. The first word of use is the
// admin.MemberAction, and the rest name its arguments.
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
			return f.operate(command.Context(), func(ctx context.Context, cluster *operator.Client) error {
				err := cluster.ChangeMembers(ctx, c, func(step string) {
					fmt.Fprintln(command.OutOrStdout(), cli.PrintableLines(step))
				})
				if err == nil && !c.DryRun {
					fmt.Fprintln(command.OutOrStdout(), "done")
				}
				if errors.Is(err, lockapi.ErrUnknown) {
					return fmt.Errorf("%w. The last step might still take effect: run the same command again to continue", err)
				}
				return err
			})
		},
	}
	f.add(command, changeTimeout)
	command.Flags().BoolVar(&c.DryRun, "dry-run", false, "only print the steps")
	switch c.Action {
	case admin.AddMember:
		command.Flags().BoolVar(&c.NonVoter, "non-voter", false, "add it as a non-voter")
	case admin.TransferLeadership:
		command.Flags().StringVar(&c.ID, "to", "", "`ID` of the new leader (default: the best-placed other voter)")
	default: // the other actions have no flags of their own
	}
	return command
}

func membersChanges() []*cobra.Command {
	return []*cobra.Command{
		newMembersChange("add ID HOST:PORT", "Add a node",
			`Add a node to the cluster. Start it with an empty data directory and --join set
to the members. It catches up first, and is then promoted to voter. With
--non-voter it stays a non-voter, which serves clients and can be promoted
later. Nodes that run with --voters add each other, and do not need this.`,
			`  lockd members add n4 10.0.0.4:7600`),
		newMembersChange("remove ID", "Remove a node permanently",
			`Remove a node, which can be dead. A running node transfers leadership if it
leads, redirects its clients, and exits.`,
			`  lockd members remove n4`),
		newMembersChange("promote ID", "Promote a non-voter to voter",
			`Promote a non-voter to voter, once it has caught up.`, ""),
		newMembersChange("demote ID", "Demote a voter to non-voter",
			`Demote a voter. It keeps replicating the log and serving clients.`, ""),
		newMembersChange("transfer", "Transfer leadership",
			`Transfer leadership to another voter. Clients see a short delay. A node does
this by itself on SIGTERM. If the node in --to already leads, the command
succeeds.

Leadership moves on if another voter is clearly better placed. To keep it in one
place, use lockd serve --leader-priority.`,
			`  lockd members transfer --to n2`),
		newMembersChange("replace OLD ID HOST:PORT", "Replace a node, even a dead one",
			`Add the node ID and remove the node OLD. Start the new node as for "members add".

To bring back a node whose disk was lost or corrupted, first check with "lockd
status" that the other nodes have a quorum. If they have none, erase nothing:
its disk might have the last copy of the data (see lockd snapshot save --help).
Otherwise stop it, empty its data directory, start it, and pass its ID twice.`,
			`  lockd members replace n3 n4 10.0.0.4:7600   # with another host
  lockd members replace n3 n3 10.0.0.3:7600   # with itself, on an empty disk`),
	}
}
