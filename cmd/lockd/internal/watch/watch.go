// Package watch implements lockd watch, which prints lock events as they happen.
package watch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

type flags struct {
	cli.Service
	position
	asJSON bool
	prefix string
	clock  clock
}

// A clock converts machine time to wall-clock time.
type clock struct {
	set time.Time
	ms  int64 // machine time when the clock was set
}

// time returns an event's wall-clock time. Events after the clock was set are assumed to be live.
func (c *clock) time(atMS int64) time.Time {
	if past := c.ms - atMS; past > 0 {
		return c.set.Add(-time.Duration(past) * time.Millisecond)
	}
	return time.Now()
}

// setClock reads a node's machine time, and returns its applied index. On failure it returns 0, and
// all events are treated as live.
func (f *flags) setClock(ctx context.Context, nodes *operator.Client, endpoint string) (last uint64) {
	f.clock = clock{}
	response, err := nodes.Get(ctx, endpoint, "/v1/locks?limit=1&prefix="+url.QueryEscape(f.prefix), http.Header{})
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	ms, _ := strconv.ParseInt(response.Header.Get("Lockd-Machine-Time-Ms"), 10, 64) // 0 if absent
	f.clock = clock{time.Now(), ms}
	last, _ = strconv.ParseUint(response.Header.Get("Lockd-Applied-Index"), 10, 64)
	return last
}

// checkAfter rejects an --after beyond the applied index of the first node that reports one.
func (f *flags) checkAfter(ctx context.Context, nodes *operator.Client) error {
	if f.after == 0 {
		return nil
	}
	for _, endpoint := range nodes.Endpoints() {
		if last := f.setClock(ctx, nodes, endpoint); last >= f.after {
			return nil
		} else if last > 0 {
			return cli.Usagef("--after %d: no such event yet (the last index is %d); "+
				"omit --after to follow new events", f.after, last)
		}
	}
	return nil
}

// Command returns lockd watch.
func Command() *cobra.Command {
	var f flags
	command := &cobra.Command{
		Use:   "watch [PREFIX]",
		Short: "Print lock events as they happen",
		Long: `watch prints a line whenever a lock whose name starts with PREFIX is granted or
released, or a wait for it begins or ends. Press Ctrl-C to stop.

If the node fails, watch resumes at the next one. --after INDEX replays earlier
events; --json shows each event's index, which is the same on all nodes. A node
keeps its last 65,536 events, or after a restart those since its last snapshot.
If no node has the next events, for example after a restore, watch warns and
continues with the oldest event that any node has. So does --after 1.`,
		Example: `  lockd watch deploy
  lockd watch --json jobs/ | jq -r 'select(.kind == "ended" and .reason) | .name + ": " + .reason'`,
		RunE: func(command *cobra.Command, args []string) error {
			f.prefix = strings.Join(args, "")
			return f.watch(command.Context(), command.OutOrStdout(), command.ErrOrStderr())
		},
	}
	f.AddFlags(command)
	command.Flags().Uint64Var(&f.after, "after", 0, "start after the event with this index (default: only new events)")
	command.Flags().BoolVar(&f.asJSON, "json", false, "print each event as one line of JSON")
	return command
}

func (f *flags) watch(ctx context.Context, out, stderr io.Writer) error {
	nodes, err := f.Operator()
	if err != nil {
		return err
	}
	defer nodes.Close()
	if err := f.checkAfter(ctx, nodes); err != nil {
		return err
	}
	ctx, came := cli.Interruptible(ctx)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	responded := false // whether any node has responded
	var broken error
	err = nodes.Each(ctx, 0, func(_ int, endpoint string) (heard bool, err error) {
		if f.after > 0 && !f.asJSON {
			f.setClock(ctx, nodes, endpoint)
		}
		path := fmt.Sprintf("/v1/events?prefix=%s&after=%d", url.QueryEscape(f.prefix), f.after)
		err = nodes.Read(ctx, endpoint, path, func(e operator.Event) error {
			heard, responded = true, true
			if err := f.enter(e.Cluster, stderr); err != nil {
				return err
			}
			broken = f.event(out, e)
			if broken != nil {
				stop() // another node would not help
			}
			return broken
		})
		f.record(heard, err)
		return heard, err
	}, func(err error) error {
		switch {
		case errors.Is(err, lockapi.ErrForbidden):
			return err
		case f.skipGap(len(nodes.Endpoints()), stderr), errors.Is(f.last, errOtherCluster):
			return nil
		case !responded:
			return err
		}
		fmt.Fprintln(stderr, "lockd: no node responds, retrying:", err)
		return nil
	})
	if sig := came(); sig != nil {
		return cli.SignalError(sig, false)
	}
	if broken != nil {
		return cli.Error(cli.ExitFailure, broken) // the output was closed
	}
	return cli.WithExitCode(err)
}

// event prints one event, or records the index to resume from.
func (f *flags) event(out io.Writer, e operator.Event) error {
	if e.ID != "" {
		_, err := fmt.Sscan(e.ID, &f.after)
		return err
	}
	if f.asJSON {
		_, err := fmt.Fprintf(out, "%s\n", e.Data)
		return err
	}
	var d jsondoc.Event
	if err := json.Unmarshal(e.Data, &d); err != nil {
		return operator.ErrNotLockd
	}
	if text := describe(&d); text != "" {
		_, err := fmt.Fprintln(out, formatTime(f.clock.time(d.AtMS)), cli.Printable(text))
		return err
	}
	return nil
}

// formatTime formats a time, with the date unless it is today.
func formatTime(at time.Time) string {
	if at.Format(time.DateOnly) != time.Now().Format(time.DateOnly) {
		return at.Format(time.DateTime)
	}
	return at.Format(time.TimeOnly)
}

// describe returns an event as a sentence, or "" if another event already covers it.
func describe(d *jsondoc.Event) string {
	party := api.Party{Session: d.Session, Label: cmp.Or(d.Label, d.Who), Owner: d.Owner}
	switch {
	case d.Label == "":
	case d.Who != "":
		party.Owner = admin.RunOwner(d.Who, d.Why)
	case d.Why != "":
		party.Owner = d.Why
	}
	who := party.String()
	how := map[string]string{"shared": " (shared)", "permits": fmt.Sprintf(" (%d permits)", d.Permits)}[d.Mode]
	switch d.Kind {
	case "granted":
		return fmt.Sprintf("%s%s: granted to %s, token %s", d.Name, how, who, d.Token)
	case "queued":
		return fmt.Sprintf("%s%s: %s waits", d.Name, how, who)
	case "extended":
		return fmt.Sprintf("%s: extended by %s", d.Name, who)
	case "ended":
		if d.Reason != "" {
			return fmt.Sprintf("%s: lost by %s (%s)", d.Name, who, d.Reason)
		}
		return fmt.Sprintf("%s: released by %s", d.Name, who)
	case "left":
		if d.Reason != "" {
			return fmt.Sprintf("%s: %s stopped waiting (%s)", d.Name, who, d.Reason)
		}
		return "" // the grant is reported instead
	}
	return d.Name + ": " + d.Kind
}
