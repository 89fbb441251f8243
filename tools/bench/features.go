package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/revision"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

const crowdSize = 1000

// A feature is a row of the table. Its size counts the callers on one lock, the crowd that holds or
// waits for it, the names in a set, or the bytes of a value. A list has ten names for each.
type feature struct {
	name string
	size int
}

func (f feature) String() string { return fmt.Sprint(f.name, "/", f.size) }

var (
	allFeatures = []feature{
		{"mutex", 1}, {"contended", 2}, {"contended", 16}, {"reader", 1}, {"reader", crowdSize},
		{"permits", 1}, {"permits", crowdSize}, {"reenter", 1}, {"set", 3}, {"set", 64}, {"manager", 3}, {"manager", 64},
		{"campaign", 1}, {"store", 16}, {"store", 4096}, {"is_locked", 1}, {"is_locked", crowdSize},
		{"load", 1}, {"load", crowdSize}, {"holders", 1}, {"holders", crowdSize}, {"list", 1}, {"list", crowdSize},
		{"job", 1}, {"tick", 1},
	}
	// interfaces are the columns. "leader" and "follower" are the client of an embedded node.
	interfaces     = []string{"Go", "leader", "follower", "Python", "asyncio", "JavaScript", "HTTP", "CLI", "etcd"}
	featureFigures = []string{
		"operations per second", "CPU ms per operation, in the client", "CPU ms per operation, in the client and the nodes",
	}
)

// A cell is one feature through one interface.
type cell struct {
	feature feature
	via     string
}

// features times every feature through every interface, on three nodes.
func features(ctx context.Context, e *bench.Env) error {
	commit := e.Flags.String("before", "", "an earlier `commit`, which takes turns with this tree")
	secure := e.Flags.Bool("tls", false, "use mutual TLS, and leave out etcd")
	etcd := e.Flags.String("etcd", installed.Etcd("etcd"), "`path` of the etcd binary; make deps builds one")
	if err := e.Parse(200*time.Millisecond, "cells, such as set/64/Python"); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	trees, err := featureTrees(ctx, e, *commit)
	if err == nil && *secure {
		err = writeCredentials(e.Lockd, e.Dir)
	}
	if err != nil {
		return err
	}
	probes := make([]map[string]*probe, len(trees))
	for i, t := range trees {
		t.secure = *secure
		if probes[i], err = t.startProbes(ctx); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	if !*secure {
		if probes[0]["etcd"], err = trees[0].startEtcdProbe(ctx, *etcd); err != nil {
			return err
		}
	}
	results, err := measureCells(ctx, e, probes)
	if err != nil {
		return err
	}
	if *commit != "" {
		fmt.Printf("In parentheses: the ratio of this tree's figure to that of commit %.12s.\n\n", *commit)
	}
	return printCells(results)
}

// featureTrees returns this tree, followed by that of the commit, if any.
func featureTrees(ctx context.Context, e *bench.Env, commit string) ([]*tree, error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	b, err := copyBuild(e, "now", e.Lockd)
	if err != nil {
		return nil, err
	}
	now, err := newTree(ctx, b, root)
	if err != nil || commit == "" {
		return []*tree{now}, err
	}
	source, err := revision.Source(ctx, commit)
	if err != nil {
		return nil, err
	}
	binary, err := buildCommit(ctx, commit)
	if err != nil {
		return nil, err
	}
	if b, err = copyBuild(e, "before", binary); err != nil {
		return nil, err
	}
	earlier, err := newTree(ctx, b, source)
	return []*tree{now, earlier}, err
}

// measureCells returns each tree's samples, for the selected cells that exist.
func measureCells(ctx context.Context, e *bench.Env, trees []map[string]*probe) (map[cell][]bench.Samples, error) {
	results := make(map[cell][]bench.Samples)
	for i, f := range allFeatures {
		fmt.Fprintf(os.Stderr, "Feature %d of %d: %s\n", i+1, len(allFeatures), f)
		for _, via := range interfaces {
			name := fmt.Sprint(f, "/", via)
			var contenders []bench.Contender
			for _, probes := range trees {
				if p := probes[via]; p != nil && e.Only.MatchString(name) {
					measure := func(context.Context) ([]float64, error) { return p.measure(f, e.Duration) }
					contenders = append(contenders, bench.Contender{Name: name, Measure: measure})
				}
			}
			switch samples, err := bench.Alternate(ctx, e.Rounds, contenders...); {
			case errors.Is(err, errLacks):
			case err != nil:
				return nil, err
			case contenders != nil:
				results[cell{f, via}] = samples
			}
		}
	}
	return results, nil
}

// printCells prints a table of medians for each figure.
func printCells(results map[cell][]bench.Samples) error {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	for figure, title := range featureFigures {
		fmt.Fprintf(w, "%s\n\t%s\n", title, strings.Join(interfaces, "\t"))
		for _, f := range allFeatures {
			row := make([]string, len(interfaces))
			for i, via := range interfaces {
				row[i] = formatCell(results[cell{f, via}], figure)
			}
			if slices.Max(row) != "" {
				fmt.Fprintf(w, "%s\t%s\n", f, strings.Join(row, "\t"))
			}
		}
		fmt.Fprintln(w)
	}
	return w.Flush()
}

func formatCell(trees []bench.Samples, figure int) string {
	if trees == nil {
		return ""
	}
	now := trees[0].Figure(figure)
	text := bench.Format(bench.Median(now))
	if len(trees) > 1 {
		text += fmt.Sprintf(" (%.2f)", bench.Ratio(now, trees[1].Figure(figure)))
	}
	return text
}
