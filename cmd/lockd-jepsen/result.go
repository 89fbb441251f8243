package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
)

// save writes the history in --out, if that is given.
func (f *jepsenFlags) save(r *jepsen.Result) error {
	if f.out == "" {
		return nil
	}
	return r.Save(f.out)
}

// progress shows a progress line on a terminal.
func (f *jepsenFlags) progress(record *history.Recorder, stderr io.Writer) (stop func()) {
	if f.asJSON {
		return func() {}
	}
	return cli.ShowProgress(context.Background(), stderr, func(ctx context.Context) {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				fmt.Fprintf(stderr, "\r%v of %v, %d operations ", time.Duration(record.Now()).Round(time.Second), f.load.Time,
					record.Len())
			case <-ctx.Done():
				fmt.Fprint(stderr, "\rjudging                                        \r")
				return
			}
		}
	})
}

func printJepsen(w io.Writer, r *jepsen.Result, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(r)
	}
	fmt.Fprintf(w, "%s: %d operations in %d groups of names, %d of them by their positions as well",
		r.Verdict, r.Operations, r.Groups, r.Witnessed)
	if r.Seed != 0 {
		fmt.Fprintf(w, "; seed %d", r.Seed)
	}
	fmt.Fprintln(w)
	var outcomes []string
	for what, n := range r.Outcomes {
		outcomes = append(outcomes, fmt.Sprintf("%s %d", what, n))
	}
	slices.Sort(outcomes)
	fmt.Fprintf(w, "  %s\n", strings.Join(outcomes, ", "))
	for _, finding := range r.Findings {
		if _, err := fmt.Fprintf(w, "  %s\n", finding); err != nil {
			return err
		}
	}
	return nil
}
