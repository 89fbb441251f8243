package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// attemptsMax is how often a figure must be too low in a row to fail. On a busy host, a single
// attempt often is.
const attemptsMax = 3

// A threshold decides which ratios are too low.
type threshold struct {
	below    float64
	accepted map[string]float64 // see baseline
}

// A row is the result for one figure.
type row struct {
	Figure string  `json:"figure"`
	Before float64 `json:"before"`
	Now    float64 `json:"now"`
	Ratio  float64 `json:"ratio"` // above 1 is an improvement
	Least  float64 `json:"least"` // lowest accepted ratio
}

// before builds an earlier commit and alternates it with this tree. Native clients come from each
// build's own lockd bench, so the two builds need not share a wire protocol. Redis and etcd clients
// are the same for both.
func before(ctx context.Context, e *bench.Env) error {
	below := e.Flags.Float64("below", 0.7, "fail if a ratio is below this, unless the baseline accepts it")
	asJSON := e.Flags.Bool("json", false, "print one JSON object per figure")
	commit := e.Flags.String("before", "", "the earlier `commit` (default: the baseline's)")
	file := e.Flags.String("baseline", ".ci/baseline", "`file` with the earlier commit and the accepted slowdowns")
	if err := e.Parse(2*time.Second, "figures"); err != nil {
		return err
	}
	selected := slices.DeleteFunc(slices.Clone(trials), func(t trial) bool {
		return !slices.ContainsFunc(t.figures, e.Only.MatchString)
	})
	if len(selected) == 0 {
		return fmt.Errorf("no figure matches %q", e.Only)
	}
	text, err := os.ReadFile(*file)
	if err != nil {
		return err
	}
	base, err := parseBaseline(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", *file, err)
	}
	*commit = cmp.Or(*commit, base.commit)
	earlier, now, err := bothBuilds(ctx, e, *commit)
	if err != nil {
		return err
	}
	const format = "%-58s %10s %10s %7s\n"
	if !*asJSON {
		fmt.Printf("Before: commit %.12s. Now: this tree. Medians of %d runs of %v each; "+
			"a ratio above 1 is an improvement.\n\n"+format, *commit, e.Rounds, e.Duration, "", "BEFORE", "NOW", "RATIO")
	}
	g := threshold{*below, base.accepted}
	var slower []string
	for _, t := range selected {
		rows, low, err := g.compare(ctx, t.figures, cmp.Or(t.rounds, e.Rounds), t.on(earlier), t.on(now))
		if err != nil {
			return fmt.Errorf("%s: %w", t.figures[0], err)
		}
		for _, r := range rows {
			if !*asJSON {
				fmt.Printf(format, r.Figure, bench.Format(r.Before), bench.Format(r.Now),
					fmt.Sprintf("%.2f", r.Ratio))
			} else if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
				return err
			}
		}
		slower = append(slower, low...)
	}
	if slower != nil {
		return fmt.Errorf("slower than before, %d times in a row: %s. Find the cause (lockd serve --pprof, "+
			"lockd bench --cpuprofile), or accept a deliberate slowdown in %s", attemptsMax, strings.Join(slower, "; "), *file)
	}
	return nil
}

// bothBuilds returns the builds of a commit and of this tree.
func bothBuilds(ctx context.Context, e *bench.Env, commit string) (earlier, now *build, err error) {
	binary, err := buildCommit(ctx, commit)
	if err != nil {
		return nil, nil, err
	}
	if earlier, err = copyBuild(e, "before", binary); err != nil {
		return nil, nil, err
	}
	now, err = copyBuild(e, "now", e.Lockd)
	return earlier, now, err
}

// copyBuild returns a build that runs a new copy of a program. A file that the linker has written
// can take up to 30 % more CPU time to start than its copy, and the excess varies between files.
func copyBuild(e *bench.Env, name, program string) (*build, error) {
	content, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	b := &build{Env: e, name: name, binary: filepath.Join(e.Dir, "lockd-"+name)}
	return b, os.WriteFile(b.binary, content, 0o700)
}

// compare alternates the two builds, starting and ending with the earlier one. It returns a row per
// figure, and the figures that are still too low on the last attempt.
func (g *threshold) compare(
	ctx context.Context, figures []string, rounds int, earlier, now bench.Contender,
) (rows []row, low []string, err error) {
	for attempt := 0; attempt == 0 || low != nil && attempt < attemptsMax; attempt++ {
		samples, err := bench.Alternate(ctx, rounds, earlier, now)
		if err != nil {
			return nil, nil, err
		}
		last, err := bench.Alternate(ctx, 1, earlier)
		if err != nil {
			return nil, nil, err
		}
		rows, low = nil, nil
		for i, figure := range figures {
			r := g.row(figure, append(samples[0], last[0]...).Figure(i), samples[1].Figure(i))
			rows = append(rows, r)
			if !(r.Ratio >= r.Least) { // NaN fails too
				low = append(low, fmt.Sprintf("%s: %.2f", figure, r.Ratio))
			}
		}
	}
	return rows, low, nil
}

// row compares each run of this tree with the geometric mean of the earlier build's adjacent runs,
// so a host that slows down steadily does not skew the ratio.
func (g *threshold) row(figure string, before, now []float64) row {
	adjacent := make([]float64, len(now))
	for i := range now {
		adjacent[i] = math.Sqrt(before[i] * before[i+1])
	}
	r := row{figure, bench.Median(before), bench.Median(now), bench.Ratio(now, adjacent), g.below}
	if !strings.HasSuffix(figure, "/s") { // a cost: lower is better
		r.Ratio = 1 / r.Ratio
	}
	if least, accepted := g.accepted[figure]; accepted {
		r.Least = min(r.Least, least)
	}
	return r
}
