package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func newFleet() *cobra.Command {
	command := &cobra.Command{
		Use:   "fleet",
		Short: "Recover a fleet from quorum loss",
		Long: `A fleet is a cluster whose replicas manage their own membership: nodes that run
"lockd serve --voters", or programs that call fleet.Open. It needs an operator
only if it has no leader because hosts are dead. To inspect one, use lockd
status, top or doctor.`,
		Example: `  lockd fleet recover --help`,
		RunE:    func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	command.AddCommand(newFleetRecover())
	return command
}

const recoverHelp = `The replicas of a fleet cannot tell dead hosts from unreachable ones, so without
a leader they wait. This command tells them which addresses are dead. It needs
the admin right, which the fleet's key has, and must reach every running replica.

Start with --dry-run. It shows which addresses are silent, what would be kept,
and how long nothing would be granted. If the missing voters can restart with
their directories, do that instead: nothing is lost then. If they are only
partitioned, they keep granting the same locks as a new cluster would.

Then name every silent address in --dead. If the running voters are a quorum,
their cluster resumes. Otherwise a new one restores the best surviving log, as
lockd snapshot restore would a backup. That log can lack the latest writes and
sessions, so set --longest-ttl if a client's TTL can exceed the wait.

The command returns once a quorum has confirmed a leader. If the fleet already
has one, nothing changes, so it is safe to repeat. It exits with 1 if it refuses
or times out.
Delete a dead host's data directory before it starts again.`

const (
	// recoverTimeout allows for DNS caches, which can take 30 s to list a replacement.
	recoverTimeout = 2 * time.Minute
	// recoverInterval is how often the replicas are reminded, because they restart meanwhile.
	recoverInterval = time.Second
)

func newFleetRecover() *cobra.Command {
	var f operatorFlags
	var r recovery
	var asJSON bool
	command := &cobra.Command{
		Use:   "recover",
		Short: "Continue a fleet without its dead hosts",
		Long:  recoverHelp,
		Example: `  export LOCKD_FLEET_KEY=... LOCKD_ENDPOINTS=10.0.0.7:7600
  lockd fleet recover --dry-run
  lockd fleet recover --dead 10.0.0.8:7600,10.0.0.9:7600`,
		RunE: func(command *cobra.Command, _ []string) error {
			r.out = command.OutOrStdout()
			if asJSON {
				r.out = command.ErrOrStderr()
			}
			if err := f.operate(command.Context(), r.run); err != nil || !asJSON {
				return err
			}
			return cli.PrintJSON(command.OutOrStdout(), r)
		},
	}
	f.add(command, recoverTimeout)
	flags := command.Flags()
	flags.StringSliceVar(&r.dead, "dead", nil, "the `addresses` of the hosts that are gone for good")
	flags.Lookup("dead").Annotations = map[string][]string{cli.TypedOnly: {}}
	addLeaseFlags(flags, &r.options)
	flags.BoolVar(&r.DryRun, "dry-run", false, "only show the plan")
	flags.BoolVar(&asJSON, "json", false, "print one JSON object, and the rest to standard error")
	return command
}

// A recovery is one run of lockd fleet recover. Scripts read its JSON.
type recovery struct {
	DryRun bool                `json:"dry_run"`
	Silent []string            `json:"silent,omitempty"` // these must be named in --dead
	Lost   []string            `json:"lost,omitempty"`   // the clusters that are replaced
	Plan   *admin.RecoveryPlan `json:"plan,omitempty"`   // absent if no new cluster is needed
	Leader string              `json:"leader,omitempty"` // absent if a dry run has found none

	dead    []string
	options admin.Restore
	out     io.Writer

	unconfirmed error // why the last replica that claimed to lead was not believed
}

func (r *recovery) run(ctx context.Context, nodes *operator.Client) error {
	found, err := r.settledSurvey(ctx, nodes)
	if err != nil {
		return err
	}
	if r.Leader != "" {
		fmt.Fprintln(r.out, "nothing was changed, and no option has had an effect")
		return nil
	}
	if err := r.plan(ctx, nodes, found); err != nil {
		return err
	}
	unnamed := func(address string) bool { return !slices.Contains(r.dead, address) }
	advice := "repeat this command without --dry-run"
	if len(r.Silent) > 0 {
		advice = "if those hosts are gone for good, " + advice + ", and with --dead " +
			usertext.Word(strings.Join(r.Silent, ","))
	}
	switch {
	case r.DryRun:
		fmt.Fprintln(r.out, "nothing was changed:", cli.Printable(advice))
		return nil
	//fault:silence-counts-as-death false
	case slices.ContainsFunc(r.Silent, unnamed):
		return refusal("%s", cli.Printable(advice))
	}
	return r.carryOut(ctx, nodes, found)
}

func refusal(format string, args ...any) error {
	return cli.Error(cli.ExitFailure, fmt.Errorf("refused: "+format, args...))
}

// settledSurvey returns a survey in which a quorum has confirmed a leader, or no replica claims to
// lead. A leader whose voters have just died needs a moment to step down. Until then, neither
// verdict has evidence.
func (r *recovery) settledSurvey(ctx context.Context, nodes *operator.Client) (*survey, error) {
	for {
		found, err := surveyFleet(ctx, nodes, nodes.Endpoints(), nil)
		if err != nil || !slices.ContainsFunc(found.replies, claimsToLead) || r.foundLeader(ctx, nodes, found) {
			return found, err
		}
		if errors.Is(r.unconfirmed, lockapi.ErrForbidden) {
			return nil, r.unconfirmed
		}
		if !wait.For(ctx, nil, recoverInterval) {
			return nil, refusal("a replica claims to lead, but no quorum has confirmed that: %s",
				cli.PrintableLines(r.unconfirmed.Error()))
		}
	}
}

// claimsToLead reports whether a replica names itself. The others can name one that has died.
func claimsToLead(at operator.Reply) bool { return at.Leader == at.Node }

// foundLeader reports, and prints, whether a replica leads, and a quorum has just confirmed that.
func (r *recovery) foundLeader(ctx context.Context, nodes *operator.Client, found *survey) bool {
	i := slices.IndexFunc(found.replies, func(at operator.Reply) bool {
		if !claimsToLead(at) {
			return false
		}
		r.unconfirmed = nodes.Confirm(ctx, at)
		//fault:deposed-leader-counts r.unconfirmed == nil -> true
		return r.unconfirmed == nil
	})
	if i < 0 {
		return false
	}
	at := found.replies[i]
	r.Leader = at.Leader
	fmt.Fprintf(r.out, "the fleet has a leader: %s, of cluster %s\n",
		cli.Printable(at.Leader), cli.Printable(at.ClusterID))
	if at.Waiting != "" {
		fmt.Fprintln(r.out, cli.Printable(at.Waiting))
	}
	return true
}

// plan decides and prints what the recovery does.
func (r *recovery) plan(ctx context.Context, nodes *operator.Client, found *survey) error {
	if err := found.checkReach(); err != nil {
		return err
	}
	best := found.replies[0]
	for _, f := range found.silent(best) {
		r.Silent = append(r.Silent, f.Endpoint)
		fmt.Fprintf(r.out, "%s does not respond (%s)\n", cli.Printable(f.Endpoint), cli.PrintableLines(f.Err.Error()))
	}
	//fault:running-quorum-is-replaced false
	if slices.ContainsFunc(found.replies, found.couldLead) {
		fmt.Fprintln(r.out, "the running voters are a quorum, so nothing is lost. "+
			"If they elect no leader, check the network between them")
		return nil
	}
	for _, at := range found.replies {
		if at.ClusterID != "" && !slices.Contains(r.Lost, at.ClusterID) {
			r.Lost = append(r.Lost, at.ClusterID)
			fmt.Fprintf(r.out, "cluster %s has lost quorum, and its sessions lose their locks\n", cli.Printable(at.ClusterID))
		}
	}
	plan, err := nodes.Recover(ctx, best, r.request(true))
	if err != nil {
		return err
	}
	r.Plan = &plan
	r.options.LongestTTL = min(time.Duration(plan.GraceMS)*time.Millisecond, time.Duration(api.TTLMax))
	if best.Fleet.LastIndex == 0 {
		fmt.Fprintln(r.out, "no running replica has a log: stored values and manual holds vanish, "+
			"and a job's slot can run again")
	} else {
		fmt.Fprintf(r.out, "replica %s has the best log, up to entry %d\n", cli.Printable(best.Node), best.Fleet.LastIndex)
	}
	if !plan.LogEnds.IsZero() { // a replica that was scaled away long ago still has a log
		fmt.Fprintf(r.out, "that log ends at about %s: if you have a later backup, restore it instead\n",
			plan.LogEnds.Local().Format(time.DateTime))
	}
	printKept(r.out, plan)
	if running := found.running(); running < plan.MinReplicas {
		return refusal("a new cluster needs %d replicas, and only %d responded. "+
			"Unless the others are only cut off, start more first", plan.MinReplicas, running)
	}
	return nil
}

func (r *recovery) request(dryRun bool) admin.Recovery {
	return admin.Recovery{
		Dead: usertext.Word(strings.Join(r.Silent, ",")), DryRun: dryRun,
		MinToken: r.options.MinToken, ClientsStopped: r.options.ClientsStopped, LongestTTLMS: millisUp(r.options.LongestTTL),
	}
}

// tell sends the operator's word to every replica. Only the best one of each lost cluster is told
// to end it, because that replica then calls all the others.
func (r *recovery) tell(ctx context.Context, nodes *operator.Client, found *survey) error {
	lost := slices.Clone(r.Lost)
	for _, at := range found.replies {
		q := r.request(false)
		if i := slices.Index(lost, at.ClusterID); i >= 0 {
			q.Lost, lost = at.ClusterID, slices.Delete(lost, i, i+1)
		}
		call, cancel := context.WithTimeout(ctx, 2*recoverInterval)
		_, err := nodes.Recover(call, at, q)
		cancel()
		if errors.Is(err, lockapi.ErrForbidden) || errors.Is(err, lockapi.ErrInvalid) {
			return err // any other is from a replica that restarts or stalls
		}
	}
	return nil
}

// carryOut repeats the operator's word until a replica leads.
func (r *recovery) carryOut(ctx context.Context, nodes *operator.Client, found *survey) error {
	var running []string
	for _, at := range found.replies {
		running = append(running, at.Endpoint)
	}
	for waiting := ""; !r.foundLeader(ctx, nodes, found); {
		if err := r.tell(ctx, nodes, found); err != nil {
			return err
		}
		if !wait.For(ctx, nil, recoverInterval) {
			return cli.Error(cli.ExitFailure, fmt.Errorf("no leader yet: %w. The command can be repeated", context.Cause(ctx)))
		}
		if next, err := surveyFleet(ctx, nodes, running, r.Silent); err == nil {
			found = next
		}
		if best := found.replies[0]; best.Waiting != waiting && best.Leader == "" && best.Waiting != "" {
			waiting = best.Waiting
			fmt.Fprintf(r.out, "%s: %s\n", cli.Printable(best.Node), cli.Printable(waiting))
		}
	}
	return nil
}
