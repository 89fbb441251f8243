//go:build external

package redisclients

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Whether a client resumes after its leader is killed.
const (
	yes   = "yes"             // on another node
	later = "when it is back" // only on the same node
	never = "not by itself"
)

// An outcome is what a client's programs observed while leaders were killed.
type outcome struct {
	failsOver      string
	cycles, errors int
	gap            time.Duration // longest time in which one of them released no lock
	last           string        // the last error
}

// add adds the cycles of one program, which ended at the given time.
func (o *outcome) add(cycles []cycle, ended int64) {
	success := cycles[0].from
	note := func(now int64) {
		o.gap = max(o.gap, time.Duration(now-success)*time.Millisecond)
		success = now
	}
	for _, c := range cycles {
		switch c.answer {
		case released:
			o.cycles++
			note(c.to)
		case taken:
		case gone:
			o.errors, o.last = o.errors+1, "0: the client sent the release twice"
		default:
			o.errors, o.last = o.errors+1, c.answer
		}
	}
	note(ended)
}

const failoverHead = "| library | constructor | fails over to another node | cycles | errors | longest gap | last " +
	"error | why |\n|---|---|---|---|---|---|---|---|\n"

func (o outcome) row(title, constructor, caveat string) string {
	last := regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllString(strings.NewReplacer("|", "/", "`",
		"'").Replace(o.last), "NODE")
	return fmt.Sprintf("| %s | %s | %s | %d | %d | %.1f s | %.70s | %s |\n",
		title, constructor, o.failsOver, o.cycles, o.errors, o.gap.Seconds(), last, caveat)
}

// documentedRow returns the client's row in testdata/clients.md, ignoring its version.
func documentedRow(t *testing.T, c failoverClient) string {
	text, err := os.ReadFile(manual)
	require.NoError(t, err)
	return regexp.MustCompile(`(?m)^\| ` + c.libraries[0].name + ` [0-9.]+ \| ` + regexp.QuoteMeta(c.constructor) +
		` \| .*\n`).FindString(string(text))
}
