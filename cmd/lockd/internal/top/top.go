// Package top has lockd top: the nodes of a cluster and its busiest locks, live in a terminal.
//
//	source.go, stream.go  pages from the node that answers
//	model.go, keys.go     what somebody looks at
//	draw.go, lock.go, clients.go
//	                      the lines that show it
//	screen.go             the terminal
//
// The pages are those of the dashboard: package overview has what is in them. Everything between the stream and the screen is a function of pages and keys.
package top

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/gdamore/tcell/v2"
	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
)

// patience is how long no node may answer before the first one has. One that is being restarted listens again sooner.
const patience = 2 * time.Second

// Command returns lockd top.
func Command() *cobra.Command {
	var service cli.Service
	var asJSON bool
	command := &cobra.Command{
		Use:   "top",
		Short: "Watch the nodes and the busiest locks",
		Long: `top shows the nodes of a cluster, and the locks with most traffic or the longest
queues, as the dashboard does in a browser. It changes every second. Choose a lock with
the arrows, and press Enter to see who holds it, who waits, and what happened lately.
c shows which clients hold and wait for most, and who has what they wait for.

If its output is not a terminal, or TERM is dumb, it prints one summary and ends. It
needs no color: NO_COLOR is respected. It exits with 69 if no node answers.`,
		Example: `  lockd top
  lockd top --endpoints 10.0.0.1:7600,10.0.0.2:7600
  lockd top --json | jq '.locks[] | select(.waiter_count > 10) | .name'`,
		RunE: func(command *cobra.Command, _ []string) error {
			web, err := service.Web()
			if err != nil {
				return err
			}
			defer web.Close()
			from, out := source{web: web}, command.OutOrStdout()
			if kind := os.Getenv("TERM"); !asJSON && cli.IsTerminal(out) && kind != "" && kind != "dumb" {
				return cli.WithExitCode(watch(command.Context(), from))
			}
			return cli.WithExitCode(printOnce(command.Context(), from, out, asJSON))
		},
	}
	service.AddFlags(command)
	command.Flags().BoolVar(&asJSON, "json", false, "print one summary as a JSON object, as GET /v1/overview has it")
	return command
}

// printOnce prints one summary.
func printOnce(ctx context.Context, from source, out io.Writer, asJSON bool) error {
	page, document, err := from.once(ctx)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	if asJSON {
		err = json.Indent(&text, bytes.TrimSpace(document), "", "  ")
		text.WriteByte('\n')
	} else {
		var m model
		m.hear(news{page: page}, time.Now())
		for _, l := range m.summary(m.told) {
			fmt.Fprintln(&text, l)
		}
	}
	if err == nil {
		_, err = out.Write(text.Bytes())
	}
	return err
}

// watch shows what comes until somebody ends it.
func watch(ctx context.Context, from source) error {
	ctx, came := cli.Interruptible(ctx)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := func() error {
		if sig := came(); sig != nil {
			return cli.SignalError(sig, false)
		}
		return ctx.Err()
	}
	stream := newStream(ctx, from)
	var m model
	for begun := time.Now(); m.page == nil; {
		select {
		case n := <-stream.news:
			if m.hear(n, time.Now()); n.err != nil && time.Since(begun) > patience {
				return n.err
			}
		case <-ctx.Done():
			return ended()
		}
	}
	s, err := openScreen()
	if err != nil {
		return fmt.Errorf("this terminal cannot be used: %w. TERM=dumb lockd top prints one summary", err)
	}
	defer s.close()
	second := time.NewTicker(time.Second) // times grow, also if nothing happens
	defer second.Stop()
	for !m.over {
		m.width, m.height = s.Size()
		s.show(m.draw(time.Now()))
		select {
		case n := <-stream.news:
			if stream.isNew(n) {
				m.hear(n, time.Now())
			}
		case e := <-s.events:
			switch e := e.(type) {
			case *tcell.EventKey:
				if e.Key() == tcell.KeyCtrlZ {
					s.pause()
				}
				m.press(keyOf(e), time.Now())
				stream.ask(m.opened)
			case *tcell.EventResize:
				s.Sync()
			}
		case <-second.C:
		case <-ctx.Done():
			return ended()
		}
	}
	return nil
}
