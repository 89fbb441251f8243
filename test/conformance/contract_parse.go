package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A contract is a parsed table of scenarios: see contract.txt.
type contract struct {
	topics    []*topic
	lacks     map[string][]string // features, by language
	variables map[string][]string
}

// A topic is the scenarios of one case.
type topic struct {
	name      string
	scenarios []*scenario
}

type scenario struct {
	title  string
	values string // of its variables, once it is expanded
	rows   []row
}

// A row is one step, and its outcome.
type row struct {
	line   int
	text   string
	want   string
	except map[string]string // outcomes, by language
	// without has the outcomes on a backend that lacks a capability. They end the scenario.
	without []fallback
}

// A fallback is a step's outcome on a backend that lacks a capability.
type fallback struct {
	capability string
	languages  []string // none means all
	want       string
}

var (
	languages = []string{"go", "python", "javascript"}
	forms     = []string{"plain", "passed", "block", "function", "manager"}

	lackPattern     = regexp.MustCompile(`^(\w+) lacks (\w+): \S`)
	exceptPattern   = regexp.MustCompile(`^except ([a-z ]+) -> (.+?) \((?:idiom|lacks): \S.*\)$`)
	withoutPattern  = regexp.MustCompile(`^without (\w+)((?: [a-z]+)*) -> (.+)$`)
	variablePattern = regexp.MustCompile(`\$\w+`)
	lockPattern     = regexp.MustCompile(`^([a-z]+|"")(?::(read|write|reentrant|leader|custom|unordered)|:(\d+)/(\d+))?$`)
	stepPattern     = regexp.MustCompile(`^(outage|cut|overload|recovery|mute|unmute|(pause|state|revoke|under) \S+|` +
		`[ABCX] (close|stats|resume)|[ABCX] (` + strings.Join(forms, "|") +
		`|end|fail|release|check|recheck|tokens?|extend|store|listen|await|wanted|status|register|free) .+)$`)
)

func parseContract(text string) (*contract, error) {
	c := &contract{lacks: map[string][]string{}, variables: map[string][]string{}}
	for i, line := range strings.Split(text, "\n") {
		if err := c.parseLine(i+1, strings.TrimSpace(line)); err != nil {
			return nil, fmt.Errorf("contract.txt:%d: %w", i+1, err)
		}
	}
	return c, nil
}

func (c *contract) parseLine(number int, line string) error {
	switch word, rest, _ := strings.Cut(line, " "); {
	case word == "" || word == "#":
	case word == "let":
		name, values, _ := strings.Cut(rest, " = ")
		if values == "" || c.variables["$"+name] != nil {
			return errors.New(`write "let NAME = VALUES", with a new name`)
		}
		c.variables["$"+name] = strings.Fields(values)
	case slices.Contains(languages, word):
		m := lackPattern.FindStringSubmatch(line)
		if m == nil {
			return errors.New(`a difference needs its reason: write "LANGUAGE lacks FEATURE: REASON"`)
		}
		c.lacks[word] = append(c.lacks[word], m[2])
	case word == "case":
		c.topics = append(c.topics, &topic{name: rest})
	case len(c.topics) == 0:
		return errors.New(`begin with "case NAME"`)
	default:
		return c.topics[len(c.topics)-1].parseLine(number, line)
	}
	return nil
}

func (t *topic) parseLine(number int, line string) error {
	if title, ok := strings.CutPrefix(line, "scenario "); ok {
		t.scenarios = append(t.scenarios, &scenario{title: title})
		return nil
	}
	if len(t.scenarios) == 0 {
		return errors.New(`begin with "scenario TITLE"`)
	}
	s := t.scenarios[len(t.scenarios)-1]
	if strings.HasPrefix(line, "without") {
		return s.parseFallback(line)
	}
	if !strings.HasPrefix(line, "except") {
		text, want, _ := strings.Cut(line, " -> ")
		s.rows = append(s.rows, row{number, text, cmp.Or(want, "ok"), map[string]string{}, nil})
		return nil
	}
	m := exceptPattern.FindStringSubmatch(line)
	if m == nil || len(s.rows) == 0 {
		return errors.New(`a difference needs its reason: below a step, write ` +
			`"except LANGUAGE -> OUTCOME (idiom: REASON)", or "(lacks: FEATURE)"`)
	}
	for language := range strings.FieldsSeq(m[1]) {
		if !slices.Contains(languages, language) {
			return fmt.Errorf("%q is none of %v", language, languages)
		}
		s.rows[len(s.rows)-1].except[language] = m[2]
	}
	return nil
}

func (s *scenario) parseFallback(line string) error {
	m := withoutPattern.FindStringSubmatch(line)
	if m == nil || len(s.rows) == 0 || capabilities[m[1]] == nil {
		return errors.New(`below a step, write "without CAPABILITY [LANGUAGE...] -> OUTCOME"`)
	}
	last := &s.rows[len(s.rows)-1]
	last.without = append(last.without, fallback{m[1], strings.Fields(m[2]), m[3]})
	return nil
}

// expand returns a copy of s for each combination of its variables. An unknown variable remains,
// and makes its step invalid.
func (c *contract) expand(s scenario) (all []scenario) {
	name := variablePattern.FindString(s.text())
	if c.variables[name] == nil {
		return []scenario{s}
	}
	uses := regexp.MustCompile(regexp.QuoteMeta(name) + `\b`)
	for _, value := range c.variables[name] {
		rows := slices.Clone(s.rows)
		for i := range rows {
			rows[i].text = uses.ReplaceAllLiteralString(rows[i].text, value)
		}
		all = append(all, c.expand(scenario{s.title, s.values + " " + name + "=" + value, rows})...)
	}
	return all
}

// text returns the steps, one per line.
func (s *scenario) text() string {
	var b strings.Builder
	for _, r := range s.rows {
		b.WriteString(r.text + "\n")
	}
	return b.String()
}

// parseStep parses a row's text, in which T stands for unit. The suite's own steps have no Caller.
func parseStep(text string, unit time.Duration) (s clientdriver.Step, err error) {
	if !stepPattern.MatchString(text) {
		return s, fmt.Errorf("%q is not a step", text)
	}
	words := strings.Fields(text)
	if len(words[0]) == 1 {
		s.Caller, words = words[0], words[1:]
	}
	s.Verb = words[0]
	if slices.Contains(forms, s.Verb) {
		s.Verb, s.Form = "acquire", s.Verb
	}
	if len(words) == 1 {
		return s, nil
	}
	if s.Verb == "pause" {
		s.TimeoutMillis, err = parseMillis(words[1], unit)
		return s, err
	}
	var names []string
	for lock := range strings.SplitSeq(words[1], "+") {
		m := lockPattern.FindStringSubmatch(lock)
		if m == nil {
			return s, fmt.Errorf("%q is not a lock", lock)
		}
		l := clientdriver.Lock{Name: strings.Trim(m[1], `"`), Mode: m[2]}
		if m[3] != "" {
			l.Mode = "permits"
			l.Permits, _ = strconv.Atoi(m[3]) // they are digits
			l.Limit, _ = strconv.Atoi(m[4])
		}
		s.Locks, names = append(s.Locks, l), append(names, l.Name)
	}
	s.Hold = s.Caller + " " + strings.Join(names, "+")
	for _, option := range words[2:] {
		err = errors.Join(err, parseOption(&s, option, unit))
	}
	return s, err
}

func parseOption(s *clientdriver.Step, option string, unit time.Duration) (err error) {
	switch key, value, _ := strings.Cut(option, "="); key {
	case "try":
		s.TimeoutMillis = new(int64)
	case "timeout":
		s.TimeoutMillis, err = parseMillis(value, unit)
	case "max":
		s.MaxHoldMillis, err = parseMillis(value, unit)
	case "min":
		s.MinHoldMillis, err = parseMillis(value, unit)
	case "who":
		s.Who = value
	case "uncanceled":
		s.Uncanceled = true
	case "as":
		s.Hold = s.Caller + " " + value
	case "of":
		s.Hold = value + strings.TrimPrefix(s.Hold, s.Caller)
	default:
		err = fmt.Errorf("%q is not an option", option)
	}
	return err
}

func parseMillis(text string, unit time.Duration) (*int64, error) {
	if number, ok := strings.CutSuffix(text, "T"); ok {
		factor, err := strconv.ParseFloat(number, 64)
		return new(int64(factor * float64(unit.Milliseconds()))), err
	}
	d, err := time.ParseDuration(text)
	return new(d.Milliseconds()), err
}
