// Package conformance tests whether a client follows PROTOCOL.md. The client can be in any
// language: clientdriver controls it. Each case starts its own client process, which reaches the
// cluster only through proxies that inject faults. The Go client is the rival for the locks, and
// reports what the cluster really holds.
//
// The suite can also test a library's in-memory fake. The rival is then another client of that
// fake, and only the cases that need no network apply.
//
// A slow machine must not fail a correct client. So the cases assert order: once the rival has the
// lock, a check must fail. An outcome that slowness can also explain, such as a lease that expires
// early, repeats the case with twice the TTL, and counts only if it happens in every attempt.
package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	attemptsMax = 4  // the last attempt has eight times the TTL
	parallelMax = 12 // most cases just wait for a lease, but each is a process

	// patience is how long one step may take, on top of any lease that it waits for.
	patience = 30 * time.Second
	// longTTL is for cases that are not about expiry. It exceeds patience, so that a session's end
	// cannot pass for a release.
	longTTL = 2 * time.Minute
)

// An Operator revokes locks.
type Operator interface {
	ForceRelease(ctx context.Context, name string, session api.SessionID, token api.Token) (admin.Forced, error)
}

// A Suite tests one client program against one cluster, or tests its fake.
type Suite struct {
	Program   clientdriver.Options
	Cluster   backend.Backend // the suite's own connection
	Operator  Operator
	Endpoints []string // the cluster's; the proxies read the protocol, so they cannot use TLS
	Prefix    string   // of every lock name
	Backend   bool     // Endpoints is the URL of Cluster, which is no cluster: only the contract table applies
	Fake      bool     // test the program's fake, without Cluster, Operator and Endpoints

	Only     *regexp.Regexp // selects cases by name; nil selects all
	Seed     uint64         // for the case "random"
	Time     time.Duration  // of the case "random"; 0 means 4 s
	Locks    int            // of the case "many-locks"; 0 means 10,000
	Progress func(Result)   // if set, is called as each case ends, one call at a time

	patience time.Duration // 0 means the constant; tests of bugs that hang shorten it
}

// A Result describes how one case ended.
type Result struct {
	Case     string          `json:"case"`
	Verdict  verdict.Verdict `json:"verdict"`
	Rule     string          `json:"rule"`             // the section of the protocol, and what it requires
	Detail   string          `json:"detail,omitempty"` // what happened instead
	Exchange []string        `json:"exchange,omitempty"`
	Attempts int             `json:"attempts"`
	Seconds  float64         `json:"seconds"`
}

// A testCase checks one rule.
type testCase struct {
	name  string
	rule  string
	run   func(*trial)
	needs []string      // features of the program
	ttl   time.Duration // of the first attempt; 0 means longTTL
	heavy bool          // it loads the machine, so it starts after the cases with short TTLs
	fake  bool          // it applies to a fake too

	ownNode bool // it runs against an ownNode instead of the cluster

	contract *contract
	topic    *topic // if set, the case runs these scenarios of the contract instead of run
}

// Cases returns the names of the cases that only selects, or all names if it is nil.
func Cases(only *regexp.Regexp) (names []string) {
	for _, c := range selectCases(only) {
		names = append(names, c.name)
	}
	return names
}

// ConnectionCases returns the names of the cases about a client's connections and their messages.
// A library that has several APIs on top of one connection behaves alike in them with each API.
func ConnectionCases() (names []string) {
	for _, c := range slices.Concat(dialCases(), nodeCases(), nameCases(), memberCases(), clockCases(),
		reconnectCases(), identityCases(), fleetCases(), messageCases()) {
		names = append(names, c.name)
	}
	return names
}

func selectCases(only *regexp.Regexp) []testCase {
	all := slices.Concat(graceCases(), outageCases(), dialCases(), workCases(), nodeCases(), nameCases(), leaseCases(),
		memberCases(), clockCases(), reconnectCases(), identityCases(), fleetCases(), holdCases(), jobCases(),
		messageCases(), contractCases("contract-"), lockCases(), lifecycleCases(), backgroundCases(), loadCases(),
		crowdCases(), ticketCases(), refusalCases(), obstacleCases())
	return slices.DeleteFunc(all, func(c testCase) bool { return only != nil && !only.MatchString(c.name) })
}

// Run runs the cases concurrently, and returns their results in the order of Cases. If ctx ends, it
// omits the unfinished ones. An error means that the program did not start or connect.
func (s *Suite) Run(ctx context.Context) ([]Result, error) {
	features, err := s.features(ctx)
	if err != nil {
		return nil, err
	}
	cases := selectCases(s.Only)
	results := make([]Result, len(cases))
	slots := make(chan struct{}, parallelMax)
	var all, timed sync.WaitGroup
	var reporting sync.Mutex
	for i, c := range cases {
		if c.heavy {
			timed.Wait()
		}
		slots <- struct{}{}
		sensitive := (c.ttl != 0 || c.topic != nil) && !c.heavy
		if sensitive {
			timed.Add(1)
		}
		all.Go(func() {
			r := s.runCase(ctx, c, features)
			<-slots
			if sensitive {
				timed.Done()
			}
			reporting.Lock()
			defer reporting.Unlock()
			if ctx.Err() != nil {
				return
			}
			results[i] = r
			if s.Progress != nil {
				s.Progress(r)
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(results, func(r Result) bool { return r.Case == "" }), nil
}

// Verdict returns the verdict on a client, given the results of its cases. It is undecided if no
// case ran.
func Verdict(results []Result) verdict.Verdict {
	var ran []verdict.Verdict
	for _, r := range results {
		if r.Verdict != verdict.Unsupported && r.Verdict != verdict.NotApplicable {
			ran = append(ran, r.Verdict)
		}
	}
	return verdict.Worst(ran...)
}

// features starts the program once, so that a wrong command line is one error instead of dozens.
func (s *Suite) features(ctx context.Context) ([]string, error) {
	p, err := clientdriver.Start(s.Program)
	if err != nil {
		return nil, err
	}
	defer p.Kill()
	ctx, cancel := context.WithTimeoutCause(ctx, patience,
		fmt.Errorf("no response in %v: does the program flush stdout after each line?", patience))
	defer cancel()
	connect := clientdriver.Request{
		Op: "connect", Endpoints: s.Endpoints, TTLMillis: longTTL.Milliseconds(), Fake: s.Fake,
	}
	r, err := p.Send(connect).Wait(ctx)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	return r.Features, nil
}

func (s *Suite) runCase(ctx context.Context, c testCase, features []string) Result {
	r := Result{Case: c.name, Rule: c.rule}
	if s.Fake && !c.fake {
		r.Verdict = verdict.NotApplicable
		return r
	}
	for _, feature := range c.needs {
		if !slices.Contains(features, feature) {
			r.Verdict, r.Detail = verdict.Unsupported, fmt.Sprintf("needs the feature %q", feature)
			return r
		}
	}
	if c.topic != nil {
		return s.runTopic(ctx, c, features)
	}
	began := time.Now()
	for ttl := cmp.Or(c.ttl, longTTL); ctx.Err() == nil; ttl = min(2*ttl, longTTL) {
		r.Attempts++
		t := &trial{suite: s, features: features, ttl: ttl, attempt: r.Attempts, named: slices.Contains(c.needs, "hosts")}
		t.prefix = fmt.Sprintf("%s%s/%d/", s.Prefix, c.name, r.Attempts)
		end, _ := errors.AsType[*ending](t.run(ctx, c))
		if end == nil { // ctx has ended
			break
		}
		if end.retry && r.Attempts < attemptsMax {
			continue
		}
		r.Verdict = end.verdict
		r.Detail = end.detail
		r.Rule = cmp.Or(end.rule, c.rule)
		if r.Verdict == verdict.Violated || r.Verdict == verdict.Undecided {
			r.Exchange = end.exchange
		}
		break
	}
	r.Seconds = time.Since(began).Round(time.Millisecond).Seconds()
	return r
}
