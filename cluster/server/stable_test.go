package server

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestStableMetrics(t *testing.T) {
	text := exposition(t, fullCounts(t))
	label := regexp.MustCompile(`[{,](\w+)="`)
	golden.Names(t, "metrics", func(w io.Writer) {
		for _, metric := range regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)\n(.*)`).FindAllStringSubmatch(text, -1) {
			name, kind, sample := metric[1], metric[2], metric[3]
			if !slices.Contains(stableMetrics(), name) {
				continue
			}
			var labels []string // on one line, because another label would split the series
			for _, match := range label.FindAllStringSubmatch(sample, -1) {
				labels = append(labels, match[1])
			}
			fmt.Fprintln(w, name, kind, labels)
		}
	})
}
