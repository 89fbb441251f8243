// Package watch has lockd watch: what happens to locks, as it happens.
package watch

import (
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

	"github.com/lockd-io/lockd/cmd/lockd/internal/nodes"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/web/jsondoc"
)

type flags struct {
	cli.Service
	after  uint64
	asJSON bool
	prefix string
	clock  clock
}

// A clock tells when something has happened, from machine time.
type clock struct {
	set time.Time
	ms  int64 // machine time then
}

// time is that of an event. One that was not past when the clock was set happens now.
func (c *clock) time(atMS int64) time.Time {
	if past := c.ms - atMS; past > 0 {
		return c.set.Add(-time.Duration(past) * time.Millisecond)
	}
	return time.Now()
}

// setClock asks a node for machine time, and returns the index of the last entry. If the node does not say, what it
// tells happens now, and the index is 0.
func (f *flags) setClock(ctx context.Context, nodesOf *remote.Web, endpoint string) (last uint64) {
	f.clock = clock{}
	answer, err := nodesOf.Get(ctx, endpoint, "/v1/locks?limit=1&prefix="+url.QueryEscape(f.prefix), http.Header{})
	if err != nil {
		return 0
	}
	defer answer.Body.Close()
	ms, _ := strconv.ParseInt(answer.Header.Get("Lockd-Machine-Time-Ms"), 10, 64) // 0 without one
	f.clock = clock{time.Now(), ms}
	last, _ = strconv.ParseUint(answer.Header.Get("Lockd-Applied-Index"), 10, 64)
	return last
}

// checkAfter returns an error if --after is an index that no entry has yet, by the first node that knows the last one.
func (f *flags) checkAfter(ctx context.Context, nodesOf *remote.Web) error {
	if f.after == 0 {
		return nil
	}
	for _, endpoint := range nodesOf.Endpoints() {
		if last := f.setClock(ctx, nodesOf, endpoint); last >= f.after {
			return nil
		} else if last > 0 {
			return cli.Usagef("--after %d: there is no such event yet (the last index is %d). "+
				"To follow what happens next, leave --after out", f.after, last)
		}
	}
	return nil
}

// Command returns lockd watch.
func Command() *cobra.Command {
	var f flags
	command := &cobra.Command{
		Use:   "watch [PREFIX]",
		Short: "Follow who gets locks, waits for them and loses them",
		Long: `watch prints a line for each lock that is granted or freed, and for each wait that begins or
ends, as it happens, of the names that begin with PREFIX. Ctrl-C ends it.

If the node dies, watch goes on at the next one, where it was. With --after INDEX it begins
after an earlier event: each has its index with --json, the same on all nodes. So you can look
back: a node keeps the last 65,536 events, and after a restart those since its last snapshot.
If some are missing, watch says so. --after 1 begins with the oldest event, if all are there.`,
		Example: `  lockd watch deploy
  lockd watch --json jobs/ | jq -r 'select(.what == "ended" and .why) | .name + ": " + .why'`,
		RunE: func(command *cobra.Command, args []string) error {
			f.prefix = strings.Join(args, "")
			return f.watch(command.Context(), command.OutOrStdout(), command.ErrOrStderr())
		},
	}
	f.AddFlags(command)
	command.Flags().Uint64Var(&f.after, "after", 0, "begin after the event with this index (default: with the next one)")
	command.Flags().BoolVar(&f.asJSON, "json", false, "print each event as a JSON object, on a line")
	return command
}

func (f *flags) watch(ctx context.Context, out, stderr io.Writer) error {
	nodesOf, err := f.Web()
	if err != nil {
		return err
	}
	defer nodesOf.Close()
	if err := f.checkAfter(ctx, nodesOf); err != nil {
		return err
	}
	ctx, came := cli.Interruptible(ctx)
	said := false // whether a node has answered
	var broken error
	err = nodes.Each(ctx, nodesOf, 0, func(_ int, endpoint string) (heard bool, err error) {
		if f.after > 0 && !f.asJSON {
			f.setClock(ctx, nodesOf, endpoint)
		}
		read := func() error {
			path := fmt.Sprintf("/v1/events?prefix=%s&after=%d", url.QueryEscape(f.prefix), f.after)
			return nodes.Read(ctx, nodesOf, endpoint, path, func(e nodes.Event) error {
				heard, said = true, true
				broken = f.event(out, e)
				return broken
			})
		}
		if err = read(); errors.Is(err, nodes.ErrTooLate) {
			fmt.Fprintf(stderr, "lockd: %s does not have the events after %d any more: some may be missing here\n", endpoint, f.after)
			f.after = 0
			err = read()
		}
		return heard, err
	}, func(err error) error {
		if broken != nil || !said || errors.Is(err, lockapi.ErrForbidden) {
			return err
		}
		fmt.Fprintln(stderr, "lockd: no node answers, trying again:", err)
		return nil
	})
	if sig := came(); sig != nil {
		return cli.SignalError(sig, false)
	}
	if broken != nil {
		return cli.Error(cli.ExitFailure, broken) // nobody reads the output
	}
	return cli.WithExitCode(err)
}

// event prints one event, and remembers where to go on.
func (f *flags) event(out io.Writer, e nodes.Event) error {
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
		return nodes.ErrForeign
	}
	if text := describe(&d); text != "" {
		_, err := fmt.Fprintln(out, timeOf(f.clock.time(d.AtMS)), cli.Printable(text))
		return err
	}
	return nil
}

// timeOf has the day, too, if that is another one.
func timeOf(at time.Time) string {
	if at.Format(time.DateOnly) != time.Now().Format(time.DateOnly) {
		return at.Format(time.DateTime)
	}
	return at.Format(time.TimeOnly)
}

// describe is an event in a sentence; "" if another event says the same.
func describe(d *jsondoc.Event) string {
	who := (fsm.Party{Session: d.Session, Label: d.Label, Owner: d.Owner}).String()
	how := map[string]string{"shared": " (shared)", "permits": fmt.Sprintf(" (%d permits)", d.Permits)}[d.Mode]
	switch d.What {
	case "granted":
		return fmt.Sprintf("%s%s: granted to %s, token %s", d.Name, how, who, d.Token)
	case "queued":
		return fmt.Sprintf("%s%s: %s waits", d.Name, how, who)
	case "extended":
		return fmt.Sprintf("%s: %s has it for longer", d.Name, who)
	case "ended":
		if d.Why != "" {
			return fmt.Sprintf("%s: lost by %s (%s)", d.Name, who, d.Why)
		}
		return fmt.Sprintf("%s: released by %s", d.Name, who)
	case "left":
		if d.Why != "" {
			return fmt.Sprintf("%s: %s does not wait any more (%s)", d.Name, who, d.Why)
		}
		return "" // it was granted
	}
	return d.Name + ": " + d.What
}
