package conformance

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

//go:embed contract.txt
var contractText string

// busyMax bounds a topic's concurrent scenarios, except for those that mostly wait for time to
// pass. More would only take the CPU from those.
const busyMax = 2

var timedPattern = regexp.MustCompile(`\dT\b|outage|(?m:^cut$)`)

// faultPattern matches the steps that need the node inside the suite.
var faultPattern = regexp.MustCompile(`(?m)^(outage|cut|overload)$`)

// featurePatterns match the steps that need a feature.
var featurePatterns = map[string]*regexp.Regexp{
	"all":             regexp.MustCompile(`(plain|passed|block|function) \S+\+`),
	"block":           regexp.MustCompile(` block `),
	"election":        regexp.MustCompile(`:leader`),
	"inspect":         regexp.MustCompile(` status `),
	"lost":            regexp.MustCompile(` (await|listen) `),
	"manager":         regexp.MustCompile(` manager `),
	"manager_handles": regexp.MustCompile(` (register|free) `),
	"max_hold":        regexp.MustCompile(` max=`),
	"min_hold":        regexp.MustCompile(` min=`),
	"note":            regexp.MustCompile(` who=`),
	"passed":          regexp.MustCompile(` passed `),
	"permits":         regexp.MustCompile(`:\d`),
	"reentrant":       regexp.MustCompile(`:reentrant`),
	"reentrant_sets":  regexp.MustCompile(`:reentrant\+`),
	"shared":          regexp.MustCompile(`:(read|write)`),
	"untyped_names":   regexp.MustCompile(`:unordered`),
	"values":          regexp.MustCompile(` store `),
	"wanted":          regexp.MustCompile(` wanted `),
	"work":            regexp.MustCompile(` function `),
}

// contractCases returns a case for each topic of the table whose name has the prefix.
func contractCases(prefix string) (cases []testCase) {
	c, err := parseContract(contractText)
	if err != nil {
		panic("conformance: " + err.Error())
	}
	for _, topic := range c.topics {
		if strings.HasPrefix(topic.name, prefix) {
			cases = append(cases, testCase{
				name: topic.name, needs: []string{"callers"}, contract: c, topic: topic,
				rule: "The contract table: each step has the outcome that contract.txt states",
			})
		}
	}
	return cases
}

// A topicRun runs a topic's scenarios. Each has clients of its own, but they share a process,
// because starting one takes far longer than a scenario.
type topicRun struct {
	process  *clientdriver.Process
	language string // empty for a library that the table does not know
	clients  atomic.Int64
}

func (s *Suite) runTopic(ctx context.Context, c testCase, features []string) Result {
	began := time.Now()
	result := Result{Case: c.name, Rule: c.rule, Verdict: verdict.Undecided}
	language, err := c.contract.languageOf(features)
	if err != nil {
		result.Verdict, result.Detail = verdict.Violated, err.Error()
		return result
	}
	process, err := clientdriver.Start(s.Program)
	if err != nil {
		result.Detail = err.Error()
		return result
	}
	defer process.Kill()
	run := &topicRun{process: process, language: language}
	var variants []scenario
	for _, scenario := range c.topic.scenarios {
		variants = append(variants, c.contract.expand(*scenario)...)
	}
	results := make([]Result, len(variants))
	busy := make(chan struct{}, busyMax)
	var running sync.WaitGroup
	for i, v := range variants {
		busy <- struct{}{}
		idle := sync.OnceFunc(func() { <-busy })
		running.Go(func() {
			defer idle()
			one := run.caseOf(fmt.Sprint(c.name, "/", i), v, idle)
			if s.Backend {
				one = onBackend(one, v)
			}
			results[i] = s.runCase(ctx, one, features)
		})
	}
	running.Wait()
	result.summarize(variants, results)
	result.Seconds = time.Since(began).Round(time.Millisecond).Seconds()
	return result
}

// languageOf returns the language that a driver declares. Such a driver skips a scenario only for a
// reason that the table states.
func (c *contract) languageOf(features []string) (string, error) {
	i := slices.IndexFunc(languages, func(l string) bool { return slices.Contains(features, l) })
	if i < 0 {
		return "", nil
	}
	for feature := range featurePatterns {
		if slices.Contains(features, feature) == slices.Contains(c.lacks[languages[i]], feature) {
			return "", fmt.Errorf("the driver and contract.txt disagree on whether %s lacks %q", languages[i], feature)
		}
	}
	return languages[i], nil
}

// caseOf returns a case that plays an expanded scenario. It calls idle when it starts to wait.
func (r *topicRun) caseOf(name string, s scenario, idle func()) testCase {
	text := s.text()
	c := testCase{name: name, ownNode: faultPattern.MatchString(text)}
	c.run = func(t *trial) { newPlay(t, r, idle).run(s) }
	if timedPattern.MatchString(text) {
		c.ttl = time.Second
	}
	for feature, pattern := range featurePatterns {
		if pattern.MatchString(text) {
			c.needs = append(c.needs, feature)
		}
	}
	if slices.ContainsFunc(s.rows, func(r row) bool { return len(r.except) > 0 }) {
		c.needs = append(c.needs, r.language) // no driver declares the empty one
	}
	return c
}

// summarize gives r the worst of the verdicts, a line for each failure, and the first's exchange.
func (r *Result) summarize(variants []scenario, results []Result) {
	counts := map[verdict.Verdict]int{}
	var failures strings.Builder
	for i, one := range results {
		counts[one.Verdict]++
		r.Attempts = max(r.Attempts, one.Attempts)
		if one.Verdict != verdict.Violated && one.Verdict != verdict.Undecided {
			continue
		}
		v := variants[i]
		fmt.Fprintf(&failures, "\n  %s%s\n    %s", v.title, v.values, one.Detail)
		if r.Exchange == nil {
			r.Exchange = one.Exchange
		}
	}
	r.Verdict = verdict.Worst(slices.Collect(maps.Keys(counts))...)
	r.Detail = fmt.Sprintf("%d runs passed, %d failed, %d not supported%s",
		counts[verdict.Pass], counts[verdict.Violated]+counts[verdict.Undecided], counts[verdict.Unsupported], &failures)
}
