package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// sessionFlags select sessions.
type sessionFlags struct {
	cli.Service
	label, identity string
	asJSON          bool
}

func (f *sessionFlags) add(command *cobra.Command) {
	f.AddFlags(command)
	flags := command.Flags()
	flags.StringVar(&f.label, "label", "", "only sessions whose label contains this `text`, such as a host name")
	flags.StringVar(&f.identity, "identity", "",
		"only what belongs to this `identity`: a name in the policy, or an address")
	flags.BoolVar(&f.asJSON, "json", false, "print one JSON object")
}

func newSessions() *cobra.Command {
	var f sessionFlags
	command := &cobra.Command{
		Use:   "sessions",
		Short: "List and end client sessions",
		Long: `List each client's session, what it holds and waits for, and each identity's
quota usage. An identity is a name in the policy or, without one, the name in a
client's certificate, or its address.

Redis keys, etcd keys and leases, and HTTP locks without a session
count against their identity too. Those clients wait in their node's session
("node n1"), which has no identity (-).

"lockd sessions end" ends sessions. Both commands need the right "admin".` + cli.ReadHelp,
		Example: `  lockd sessions
  lockd sessions --label build-17
  lockd sessions --identity 10.1.2.3 --json`,
		RunE: func(command *cobra.Command, _ []string) error {
			return f.each(func(w *operator.Client) error {
				all, err := f.list(command.Context(), w)
				if err != nil {
					return cli.WithExitCode(err)
				}
				if f.asJSON {
					return cli.PrintJSON(command.OutOrStdout(), all)
				}
				return printSessions(command.OutOrStdout(), all)
			})
		},
	}
	f.add(command)
	command.AddCommand(newEndSessions())
	return command
}

func newEndSessions() *cobra.Command {
	var f sessionFlags
	var yes bool
	command := &cobra.Command{
		Use:   "end [SESSION...]",
		Short: "End sessions, releasing their locks and canceling their waits",
		Long: `End the sessions with these IDs, or all sessions of a client or an identity.
Their locks go to the next waiters. The clients are notified, but can still
write briefly, so this is safe only if the resource checks fencing tokens.

--identity without --label also ends the identity's Redis keys, etcd keys and
leases, HTTP locks, manual holds, and the detached locks of its queued jobs. A
running client can open new sessions, so revoke its rights or token first.

--label and --identity only list what would end, unless you add --yes. They
never select a node's own session ("node n1"): pass its ID.

Exits with 1 if there was nothing to end. The action is audited.`,
		Example: `  lockd sessions end 12686403372843
  lockd sessions end --label build-17
  lockd sessions end --identity 10.1.2.3 --yes`,
		RunE: func(command *cobra.Command, args []string) error {
			if (len(args) == 0) == (f.label == "" && f.identity == "") {
				return cli.Usagef("specify session IDs, --label or --identity (see lockd sessions)")
			}
			return f.each(func(w *operator.Client) error {
				ctx := command.Context()
				ids, err := parseSessions(args)
				if err != nil {
					return err
				}
				if len(args) == 0 {
					all, err := f.listToEnd(ctx, w)
					if err != nil {
						return cli.WithExitCode(err)
					}
					if !yes {
						return f.preview(command.OutOrStdout(), all)
					}
					for _, s := range all.Sessions {
						ids = append(ids, s.Session)
					}
				}
				ended, err := f.end(ctx, w, ids)
				if err != nil {
					return cli.Error(cli.ExitFailure, err)
				}
				return f.report(command.OutOrStdout(), ended)
			})
		},
	}
	f.add(command)
	command.Flags().BoolVar(&yes, "yes", false, "end everything that --label or --identity selects")
	return command
}

var errNothingToEnd = errors.New("there was nothing to end")

// listToEnd lists what the filters would end. That never includes a node's session, in which the
// node's HTTP, Redis and etcd clients wait.
func (f *sessionFlags) listToEnd(ctx context.Context, w *operator.Client) (jsondoc.Clients, error) {
	all, err := f.list(ctx, w)
	all.Sessions = slices.DeleteFunc(all.Sessions, func(s jsondoc.ClientSession) bool {
		return s.Identity == "" && strings.HasPrefix(s.Label, "node ")
	})
	if f.label != "" { // only sessions end
		all.Identities = []jsondoc.ClientIdentity{}
	}
	return all, err
}

// preview prints what would end. It always returns an error, because nothing has ended.
func (f *sessionFlags) preview(out io.Writer, all jsondoc.Clients) error {
	found := len(all.Sessions)+len(all.HoldNames)+len(all.Identities) > 0
	var err error
	if f.asJSON {
		err = cli.PrintJSON(out, all)
	} else if found {
		err = printSessions(out, all)
	}
	if !found {
		return cmp.Or(err, cli.Error(cli.ExitFailure, errNothingToEnd))
	}
	return cmp.Or(err, cli.Usagef("nothing was ended: add --yes to confirm"))
}

// report prints how many things were ended, and returns an error if none were.
func (f *sessionFlags) report(out io.Writer, ended int) (err error) {
	if f.asJSON {
		err = cli.PrintJSON(out, jsondoc.Ended{Ended: ended})
	} else if ended > 0 {
		fmt.Fprintf(out, "ended %d: sessions, and sessionless locks, keys and leases\n", ended)
	}
	if err == nil && ended == 0 {
		return cli.Error(cli.ExitFailure, errNothingToEnd)
	}
	return err
}

func parseSessions(args []string) (ids []api.SessionID, err error) {
	for _, arg := range args {
		id, err := strconv.ParseUint(arg, 10, 64)
		if err != nil || id == 0 {
			return nil, cli.Usagef("%s is not a session ID: see lockd sessions", usertext.Quote(arg))
		}
		ids = append(ids, api.SessionID(id))
	}
	return ids, nil
}

func (f *sessionFlags) each(do func(*operator.Client) error) error {
	w, err := f.Operator()
	if err != nil {
		return err
	}
	defer w.Close()
	return do(w)
}

// list reads all pages.
func (f *sessionFlags) list(ctx context.Context, w *operator.Client) (all jsondoc.Clients, err error) {
	all = jsondoc.Clients{Sessions: []jsondoc.ClientSession{}, Identities: []jsondoc.ClientIdentity{}}
	const limit = 1000
	for after, afterIdentity := "", ""; ; {
		query := url.Values{
			"limit": {fmt.Sprint(limit)}, "after": {after}, "after_identity": {afterIdentity}, "label": {f.label},
			"identity": {f.identity},
		}
		page, _, err := operator.Fetch[jsondoc.Clients](ctx, w, "/v1/sessions?"+query.Encode(), "sessions")
		if err != nil {
			return all, err
		}
		all.Sessions, all.HoldNames = append(all.Sessions, page.Sessions...), page.HoldNames
		for _, i := range page.Identities {
			afterIdentity = i.Identity
			if f.identity == "" || f.identity == i.Identity {
				all.Identities = append(all.Identities, i)
			}
		}
		after = cmp.Or(page.More, after)
		if page.More == "" && len(page.Identities) < limit {
			return all, nil
		}
		if page.More == "" {
			after = "9223372036854775807" // only identities are left
		}
	}
}

// end ends sessions or, with only --identity, all that the identity has. It returns how many things
// were ended.
func (f *sessionFlags) end(ctx context.Context, w *operator.Client, ids []api.SessionID) (ended int, err error) {
	if f.label == "" && f.identity != "" {
		return w.EndIdentity(ctx, f.identity)
	}
	for _, id := range ids {
		switch err := w.EndSession(ctx, id); {
		case err == nil:
			ended++
		case f.label == "" || !errors.Is(err, lockapi.ErrSessionGone): // a listed session can end on its own
			return ended, err
		}
	}
	return ended, nil
}

func printSessions(out io.Writer, all jsondoc.Clients) error {
	t := cli.Table(out)
	fmt.Fprintln(t, "SESSION\tLABEL\tIDENTITY\tAGE\tHOLDS\tWAITS FOR")
	for _, s := range all.Sessions {
		age := (time.Duration(s.AgeMillis) * time.Millisecond).Round(time.Second)
		fmt.Fprintf(t, "%s\t%s\t%s\t%v\t%s\t%s\n",
			s.Session, cli.Printable(s.Label), cli.Printable(cmp.Or(s.Identity, "-")), age,
			namesOf(s.Holds, s.HoldNames), namesOf(s.Waits, s.WaitNames))
	}
	if len(all.HoldNames) > 0 {
		fmt.Fprintf(t, "\nheld without a session: %s\n", cli.Printable(strings.Join(all.HoldNames, " ")))
	}
	if len(all.Identities) > 0 {
		fmt.Fprintln(t, "\nIDENTITY\tUSES\tOF ITS QUOTA\tRESOURCE")
	}
	for _, i := range all.Identities {
		for _, q := range i.Quotas {
			fmt.Fprintf(t, "%s\t%d\t%d%%\t%s\n",
				cli.Printable(i.Identity), q.Used, q.Used*100/max(q.Allowed, 1), q.Resource)
		}
	}
	return t.Flush()
}

// namesOf formats the first names and their total.
func namesOf(n uint32, first []string) string {
	if n == 0 {
		return "-"
	}
	shown := cli.Printable(strings.Join(slices.Compact(first), " "))
	if int(n) > len(first) {
		shown = fmt.Sprintf("%d: %s ...", n, shown)
	}
	return shown
}
