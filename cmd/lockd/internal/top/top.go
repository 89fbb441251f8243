// Package top implements lockd top, which shows the dashboard's pages (see package overview) in a
// terminal. Between the stream (stream.go) and the terminal (screen.go), everything is a pure
// function of pages and keys: model.go and keys.go hold the state, and the other files render it.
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

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// firstResponseTimeout is how long top retries at startup. It covers a node's restart.
const firstResponseTimeout = 2 * time.Second

// Command returns lockd top.
func Command() *cobra.Command {
	var service cli.Service
	var asJSON bool
	command := &cobra.Command{
		Use:   "top",
		Short: "Watch the nodes and the busiest locks",
		Long: `top shows the cluster's nodes and findings, and the locks with the most traffic
or the longest queues. It updates every second. Select a lock with the arrow
keys, and press Enter to see its holders, waiters and recent events. Press c to
see which clients hold and wait for the most locks, and who blocks them.

If the output is not a terminal, or TERM is dumb, top prints one summary and
exits. It respects NO_COLOR. The exit code is 69 if no node responds.`,
		Example: `  lockd top
  lockd top --endpoints 10.0.0.1:7600,10.0.0.2:7600
  lockd top --json | jq '.locks[] | select(.waiter_count > 10) | .name'`,
		RunE: func(command *cobra.Command, _ []string) error {
			nodes, err := service.Operator()
			if err != nil {
				return err
			}
			defer nodes.Close()
			out := command.OutOrStdout()
			if kind := os.Getenv("TERM"); !asJSON && cli.IsTerminal(out) && kind != "" && kind != "dumb" {
				return cli.WithExitCode(watch(command.Context(), nodes))
			}
			return cli.WithExitCode(printOnce(command.Context(), nodes, out, asJSON))
		},
	}
	service.AddFlags(command)
	command.Flags().BoolVar(&asJSON, "json", false, "print one summary as a JSON object, like GET /v1/overview")
	return command
}

func printOnce(ctx context.Context, nodes *operator.Client, out io.Writer, asJSON bool) error {
	page, document, err := fetch(ctx, nodes)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	if asJSON {
		err = json.Indent(&text, bytes.TrimSpace(document), "", "  ")
		text.WriteByte('\n')
	} else {
		var m model
		m.apply(update{page: page}, time.Now())
		for _, l := range m.summary(m.received) {
			fmt.Fprintln(&text, l)
		}
	}
	if err == nil {
		_, err = out.Write(text.Bytes())
	}
	return err
}

// watch runs the interactive display until the user quits.
func watch(ctx context.Context, nodes *operator.Client) error {
	ctx, came := cli.Interruptible(ctx)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := func() error {
		if sig := came(); sig != nil {
			return cli.SignalError(sig, false)
		}
		return ctx.Err()
	}
	stream := stream{nodes: nodes}
	stream.follow(ctx, "")
	var m model
	for begun := time.Now(); m.page == nil; {
		select {
		case n := <-stream.updates:
			m.apply(n, time.Now())
			if n.err != nil && time.Since(begun) > firstResponseTimeout {
				return n.err
			}
		case <-ctx.Done():
			return ended()
		}
	}
	s, err := openScreen()
	if err != nil {
		return fmt.Errorf("cannot use this terminal: %w; run TERM=dumb lockd top for a single summary", err)
	}
	defer s.close()
	second := time.NewTicker(time.Second) // durations advance even without updates
	defer second.Stop()
	for !m.quit {
		m.width, m.height = s.Size()
		s.show(m.draw(time.Now()))
		select {
		case n := <-stream.updates:
			m.apply(n, time.Now())
		case e := <-s.events:
			switch e := e.(type) {
			case *tcell.EventKey:
				if e.Key() == tcell.KeyCtrlZ {
					s.pause()
				}
				m.press(e, time.Now())
				stream.follow(ctx, m.opened)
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
