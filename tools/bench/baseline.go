package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A baseline is the commit to compare this tree with, and the slowdowns accepted since.
type baseline struct {
	commit   string
	accepted map[string]float64 // lowest accepted ratio, by figure
}

// parseBaseline parses the commit, followed by one RATIO | FIGURE | REASON line per slowdown.
func parseBaseline(text string) (baseline, error) {
	b := baseline{accepted: make(map[string]float64)}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if b.commit == "" {
			b.commit = line
			continue
		}
		fields := strings.Split(line, " | ")
		if len(fields) != 3 || fields[2] == "" {
			return b, fmt.Errorf("%q: must be RATIO | FIGURE | REASON", line)
		}
		ratio, err := strconv.ParseFloat(fields[0], 64)
		if err != nil {
			return b, err
		}
		if !slices.ContainsFunc(trials, func(t trial) bool { return slices.Contains(t.figures, fields[1]) }) {
			return b, fmt.Errorf("%q is not a figure", fields[1])
		}
		b.accepted[fields[1]] = ratio
	}
	if b.commit == "" {
		return b, errors.New("no commit")
	}
	return b, nil
}
