package main

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"
	"time"

	"github.com/lockd-io/lockd/jepsen/report"
)

//go:embed page.tmpl
var pageTemplate string

// A page is the results of all trials, as Markdown.
type page struct {
	root     string // directory of lockd's source
	lasts    time.Duration
	seed     uint64
	cells    map[cellKey]string
	examples map[cellKey]string // the shortest histories
}

// A cellKey identifies a table cell.
type cellKey struct {
	store  string
	fenced bool // the resource checks tokens
	fault  string
}

// fencedRow labels the second row of a store that has fencing tokens.
const fencedRow = "with fencing"

func newPage() *page {
	return &page{root: "../../../..", cells: make(map[cellKey]string), examples: make(map[cellKey]string)}
}

func (p *page) text() (string, error) {
	var failed error
	version := func(dir, pattern, program string, args ...string) string {
		command := exec.Command(program, args...)
		command.Dir = filepath.Join(p.root, dir)
		out, err := command.Output()
		failed = errors.Join(failed, err)
		return string(regexp.MustCompile(pattern).Find(out))
	}
	module := func(dir, path string) string { return version(dir, `v\d+\.\S+`, "go", "list", "-m", path) }
	examples := ""
	for _, f := range faults {
		for _, s := range stores("", "") {
			if example, broke := p.examples[cellKey{store: s.name, fault: f.name}]; broke {
				examples += fmt.Sprintf("\n**%s; %s:**\n\n%s", s.name, f.name, example)
			}
		}
	}
	var b strings.Builder
	err := template.Must(template.New("page").Parse(pageTemplate)).Execute(&b, map[string]any{
		"Clients": clientCount, "TTL": ttl.Seconds(), "EtcdTTL": etcdTTL.Seconds(), "ClockStep": clockStep.Seconds(),
		"Lasts": p.lasts.Seconds(), "Extended": extension * p.lasts.Seconds(), "Seed": p.seed,
		"Table": p.table(), "Examples": examples,
		"Redis":   version(".", `\d+\.[\d.]+`, "redis-server", "--version"),
		"Redsync": module("jepsen/harness/compare", "github.com/go-redsync/redsync/v4"),
		"Etcd":    module(etcdModule, "go.etcd.io/etcd/server/v3"),
	})
	return b.String(), errors.Join(failed, err)
}

// table has a column per fault and a row per store, plus a second row if the store has tokens.
func (p *page) table() string {
	text := "| |"
	for _, f := range faults {
		text += " " + f.name + " |"
	}
	text += "\n|---|" + strings.Repeat("---|", len(faults)) + "\n"
	for _, s := range stores("", "") {
		for i, name := range []string{s.name, fencedRow} {
			if i == 1 && !s.tokens {
				continue
			}
			text += "| " + name + " |"
			for _, f := range faults {
				result := cmp.Or(p.cells[cellKey{s.name, i == 1, f.name}], "not run")
				if s.Servers == 1 && f.all {
					result = "the same"
				}
				text += " " + result + " |"
			}
			text += "\n"
		}
	}
	return text
}

// add records a trial's results and returns the key of its unfenced cell.
func (p *page) add(t *trial, f fault) cellKey {
	tally, _ := t.journal.Tally() // in process, so it cannot fail
	key := cellKey{store: t.name, fault: f.name}
	p.cells[key] = cell(tally.TwinLost(), tally.Written, t.faults)
	p.cells[cellKey{t.name, true, f.name}] = cell(tally.Lost(), tally.Taken, t.faults)
	delete(p.examples, key)
	if example := t.journal.example(); example != nil {
		p.examples[key] = "    " + strings.Join(example, "\n    ") + "\n"
	}
	return key
}

var examplePattern = regexp.MustCompile(`(?m)^\*\*(.+); (.+):\*\*\n\n((?:    .+\n)+)`)

// read loads the results from a page that this program wrote.
func (p *page) read(text string) {
	var faults []string
	store := ""
	for line := range strings.Lines(text) {
		fields := strings.Split(strings.TrimSuffix(line, " |\n"), " |")
		name, isRow := strings.CutPrefix(fields[0], "| ")
		switch {
		case fields[0] == "|":
			faults = fields[1:]
			continue
		case !isRow:
			continue
		case name != fencedRow:
			store = name
		}
		for i, result := range fields[1:] {
			p.cells[cellKey{store, name == fencedRow, strings.TrimSpace(faults[i])}] = strings.TrimSpace(result)
		}
	}
	for _, found := range examplePattern.FindAllStringSubmatch(text, -1) {
		p.examples[cellKey{store: found[1], fault: found[2]}] = found[3]
	}
}

func cell(lost, updates, faults int) string {
	verdict := "held"
	if lost > 0 {
		verdict = "**broken**"
	}
	text := fmt.Sprintf("%s: %d of %s lost", verdict, lost, report.Plural(updates, "update", "updates"))
	if faults > 0 {
		text += ", " + report.Plural(faults, "fault", "faults")
	}
	return text
}
