//go:build external

package etcdclients

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The file has one paragraph per trial: its name, then one line per server. "etcd" stands for both
// versions. lockd must respond like etcd 3.7 unless it has its own line, which ends in " # " and
// the reason.
const answersFile = "testdata/answers.txt"

const answersHead = `# Server responses to etcd clients. TestAnswers checks this file, and rewrites it with -update.
# Each name is followed by each server's response; "etcd" is both 3.4 and 3.7. lockd matches
# 3.7 unless it has its own line, which ends in the reason. r0 is the revision at the start, and r1
# and so on are later ones, without gaps.
`

// A recording is the parsed file: each server's response to each trial, and why lockd's differs.
type recording struct {
	answers map[string]map[string]string // by trial, then by server
	reasons map[string]string            // by trial
}

func readAnswers(t *testing.T) *recording {
	t.Helper()
	r := &recording{answers: map[string]map[string]string{}, reasons: map[string]string{}}
	text, err := os.ReadFile(answersFile)
	if err != nil && !(os.IsNotExist(err) && *update) {
		t.Fatalf("got %v; want the recorded responses", err)
	}
	name := ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		server, answer, indented := strings.Cut(strings.TrimPrefix(line, "  "), " ")
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
		case !strings.HasPrefix(line, "  "):
			name = line
			r.answers[name] = map[string]string{}
		case !indented:
			t.Fatalf("%s: no answer in %q", answersFile, line)
		default:
			answer, reason, _ := strings.Cut(strings.TrimSpace(answer), " # ")
			r.set(name, server, answer)
			if server == "lockd" {
				r.reasons[name] = reason
			}
		}
	}
	return r
}

func (r *recording) set(name, server, answer string) {
	if server != "etcd" {
		r.answers[name][server] = answer
		return
	}
	r.answers[name]["3.4"], r.answers[name]["3.7"] = answer, answer
}

// expected returns the response that a server must give.
func (r *recording) expected(name, server string) (answer string, known bool) {
	answer, known = r.answers[name][server]
	if !known && server == "lockd" {
		answer, known = r.answers[name]["3.7"]
	}
	return answer, known
}

// compare reports each response that differs from the recording, or records it.
func (r *recording) compare(t *testing.T, server string, found map[string]string) {
	t.Helper()
	for _, trial := range trials() {
		answer, asked := found[trial.name]
		if !asked {
			continue // skipped by -run, or failed
		}
		expected, known := r.expected(trial.name, server)
		switch {
		case known && answer == expected:
			if server == "lockd" && r.answers[trial.name]["lockd"] != "" && r.reasons[trial.name] == "" {
				t.Errorf("%s: %s does not say why lockd's response differs", trial.name, answersFile)
			}
		case *update:
			r.change(trial.name, server, answer)
		default:
			t.Errorf("%s\nexpected %s\nfound    %s", trial.name, expected, answer)
		}
	}
	if *update {
		r.write(t)
	}
}

// change records a response, and drops the reason for the previous one.
func (r *recording) change(name, server, answer string) {
	if r.answers[name] == nil {
		r.answers[name] = map[string]string{}
	}
	r.answers[name][server] = answer
	if server == "lockd" {
		delete(r.reasons, name)
		if answer == r.answers[name]["3.7"] {
			delete(r.answers[name], "lockd")
		}
	}
}

// write writes the file, in the order of the trials.
func (r *recording) write(t *testing.T) {
	t.Helper()
	var text strings.Builder
	text.WriteString(answersHead)
	for _, trial := range trials() {
		of := r.answers[trial.name]
		fmt.Fprintf(&text, "\n%s\n", trial.name)
		if of["3.4"] == of["3.7"] {
			fmt.Fprintf(&text, "  etcd   %s\n", of["3.4"])
		} else {
			fmt.Fprintf(&text, "  3.4    %s\n  3.7    %s\n", of["3.4"], of["3.7"])
		}
		if answer, own := of["lockd"]; own {
			if reason := r.reasons[trial.name]; reason != "" {
				answer += " # " + reason
			}
			fmt.Fprintf(&text, "  lockd  %s\n", answer)
		}
	}
	require.NoError(t, os.WriteFile(answersFile, []byte(text.String()), 0o644))
}
