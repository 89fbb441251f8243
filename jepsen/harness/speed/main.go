// Command speed compares the speed of an earlier commit of lockd with that of this source tree, and fails if the tree is
// slower: make bench WITH=before.
//
// It builds the commit, runs both builds in turn, and prints the median of the ratios of neighboring runs, from which
// other work on the machine cancels out. The clients are the same program for both, so that only the nodes are compared.
// Only the host-local backend has no nodes: there, the clients are measured.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// triesMax: a figure that is too low only counts if it is so each time. On a busy machine, one try often is.
const triesMax = 3

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "speed:", err)
		os.Exit(1)
	}
}

// A plan says how to measure.
type plan struct {
	rounds   int
	duration time.Duration
	below    float64
	accepted map[string]float64 // by figure: see baseline
	asJSON   bool
}

func run(ctx context.Context, arguments []string, out io.Writer) (err error) {
	var p plan
	flags := flag.NewFlagSet("speed", flag.ContinueOnError)
	flags.IntVar(&p.rounds, "rounds", 5, "how often to run each build for each figure")
	flags.DurationVar(&p.duration, "time", 2*time.Second, "how long each run takes")
	flags.Float64Var(&p.below, "below", 0.7, "fail if a ratio is below this one, and the baseline does not accept it")
	flags.BoolVar(&p.asJSON, "json", false, "print an object for each figure")
	only := flags.String("only", "", "the figures to measure, as a `regexp`")
	before := flags.String("before", "", "the earlier `commit` (default: that of the baseline)")
	lockd := flags.String("lockd", "bin/lockd", "the program lockd of this tree")
	file := flags.String("baseline", ".ci/baseline", "`file` with the earlier commit, and the slowdowns that are accepted since")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	wanted, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(*file)
	if err != nil {
		return err
	}
	base, err := parseBaseline(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", *file, err)
	}
	p.accepted = base.accepted
	if *before == "" {
		*before = base.commit
	}
	dir, err := os.MkdirTemp("", "lockd-speed-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	earlier, err := buildCommit(ctx, *before, dir)
	if err != nil {
		return err
	}
	s := sides{
		{name: "before", lockd: earlier, client: *lockd, dir: dir},
		{name: "now", lockd: *lockd, client: *lockd, dir: dir},
	}
	defer s.stop()
	if !p.asJSON {
		fmt.Fprintf(out, "Before: commit %.12s. Now: this tree. Medians of %d runs of %v each; a ratio above 1 is an improvement.\n\n", *before, p.rounds, p.duration)
		fmt.Fprintf(out, rowFormat, "", "BEFORE", "NOW", "RATIO")
	}
	if !slices.ContainsFunc(trials, func(t trial) bool { return wanted.MatchString(strings.Join(t.names(), "\n")) }) {
		return fmt.Errorf("no figure matches %q", *only)
	}
	var slower []string
	for _, t := range trials {
		if !wanted.MatchString(strings.Join(t.names(), "\n")) {
			continue
		}
		low, err := p.compare(ctx, &t, &s, out)
		if err != nil {
			return err
		}
		slower = append(slower, low...)
	}
	if slower != nil {
		return fmt.Errorf("slower than before, %d times in a row: %s. Find the cause (lockd serve --pprof, lockd bench --cpuprofile); "+
			"if the slowdown is deliberate, accept it in %s, with the reason", triesMax, strings.Join(slower, "; "), *file)
	}
	return nil
}

const rowFormat = "%-52s %10s %10s %7s\n"

// A row is the result for one figure.
type row struct {
	Figure string  `json:"figure"`
	Before float64 `json:"before"`
	Now    float64 `json:"now"`
	Ratio  float64 `json:"ratio"` // above 1 is an improvement
	Least  float64 `json:"least"` // ratio that is accepted
}

// compare runs a trial with both sides in turn, and prints its figures. It returns those that are too low each time.
func (p *plan) compare(ctx context.Context, t *trial, s *sides, out io.Writer) (low []string, err error) {
	var rows []row
	rounds := p.rounds
	if t.isExact {
		rounds = 1
	}
	for range triesMax {
		var results [2][][]float64
		for n := range 2*rounds + 1 { // the earlier build also comes last
			i := n % 2
			one, err := t.run(ctx, &s[i], p.duration)
			if err != nil {
				return nil, fmt.Errorf("%s, %s: %w", strings.Join(t.names(), ", "), s[i].name, err)
			}
			results[i] = append(results[i], one)
		}
		rows, low = p.rows(t, results)
		if low == nil {
			break
		}
	}
	for _, r := range rows {
		if p.asJSON {
			err = errors.Join(err, json.NewEncoder(out).Encode(r))
		} else {
			fmt.Fprintf(out, rowFormat, r.Figure, threeDigits(r.Before), threeDigits(r.Now), fmt.Sprintf("%.2f", r.Ratio))
		}
	}
	return low, err
}

// rows summarizes the results of both sides, which are figures by round.
func (p *plan) rows(t *trial, results [2][][]float64) (rows []row, low []string) {
	for i, f := range t.figures {
		var before, now []float64
		for _, one := range results[0] {
			before = append(before, one[i])
		}
		for _, one := range results[1] {
			now = append(now, one[i])
		}
		r := row{Figure: f.name, Before: harness.Median(before), Now: harness.Median(now), Ratio: neighbors(before, now), Least: p.below}
		if f.isCost {
			r.Ratio = 1 / r.Ratio
		}
		if least, accepted := p.accepted[f.name]; accepted {
			r.Least = min(r.Least, least)
		}
		if rows = append(rows, r); r.Ratio < r.Least {
			low = append(low, fmt.Sprintf("%s: %.2f", f.name, r.Ratio))
		}
	}
	return rows, low
}

// neighbors is the median of the ratios of each run to the mean of the earlier build's runs before and after it. A machine that becomes slower
// all the time does not change it.
func neighbors(before, now []float64) float64 {
	var ratios []float64
	for i := range now {
		ratios = append(ratios, now[i]/math.Sqrt(before[i]*before[i+1]))
	}
	return harness.Median(ratios)
}

// threeDigits rounds a number for the table.
func threeDigits(x float64) string {
	switch {
	case x >= 100:
		return fmt.Sprintf("%.0f", x)
	case x >= 10:
		return fmt.Sprintf("%.1f", x)
	}
	return fmt.Sprintf("%.2f", x)
}
