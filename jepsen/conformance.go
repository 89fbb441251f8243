package jepsen

import (
	"cmp"
	"context"
	"regexp"
	"time"

	"github.com/lockd-io/lockd/jepsen/internal/conformance"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// Unsupported is the outcome of a Case that needs a feature which the client does not declare.
const Unsupported Verdict = "not supported"

// NotApplicable is the outcome of a Case that needs a network, when Conformance tests a fake, or
// that must read messages, when the client speaks gRPC.
const NotApplicable Verdict = "not applicable"

// Conformance tests whether a lockd client follows docs/reference/client-protocol.md. Each case
// starts the client behind proxies that inject faults, while a rival competes for its locks.
type Conformance struct {
	Command       []string        // a program that drives the client through JSON lines
	Env           []string        // added to its environment
	Cluster       backend.Backend // the rival's connection
	Endpoints     []string        // the cluster's addresses; the proxies cannot use TLS
	AuthTokenFile string          // has an auth token that may revoke locks, if the cluster has a policy
	Prefix        string          // of every lock name
	Fake          bool            // test the client library's in-memory fake, without Cluster and Endpoints

	Only *regexp.Regexp // selects cases by name; nil selects all
	Seed uint64         // for the case "random"
	Time time.Duration  // of the case "random"; 0 means 4 s
}

// A Case describes how the test of one rule ended.
type Case struct {
	Case     string   `json:"case"`
	Outcome  Verdict  `json:"outcome"`
	Rule     string   `json:"rule"`             // the section of the protocol, and what it requires
	Detail   string   `json:"detail,omitempty"` // what happened instead
	Exchange []string `json:"exchange,omitempty"`
	Attempts int      `json:"attempts"`
	Seconds  float64  `json:"seconds"`
}

// A ConformanceResult has all selected cases. As JSON, it is the output of lockd-jepsen client.
type ConformanceResult struct {
	Verdict Verdict `json:"verdict"`
	Seed    uint64  `json:"seed"`
	Cases   []Case  `json:"cases"`
}

// Count returns the number of cases with an outcome.
func (r ConformanceResult) Count(outcome Verdict) (n int) {
	for _, c := range r.Cases {
		if c.Outcome == outcome {
			n++
		}
	}
	return n
}

// Cases returns the names of the conformance cases that only selects, or all names if it is nil.
func Cases(only *regexp.Regexp) []string { return conformance.Cases(only) }

// Run runs the cases concurrently, and passes them to progress, one at a time, unless that is nil.
// An error means that the program did not start or connect, or that ctx ended.
func (c *Conformance) Run(ctx context.Context, progress func(Case)) (ConformanceResult, error) {
	suite := conformance.Suite{
		Program: clientdriver.Options{Command: c.Command, Env: c.Env}, Cluster: c.Cluster, Endpoints: c.Endpoints,
		Prefix: c.Prefix, Fake: c.Fake, Only: c.Only, Seed: c.Seed, Time: c.Time,
	}
	if !c.Fake {
		nodes, err := operator.Open(c.Endpoints, remote.Options{AuthTokenFile: c.AuthTokenFile})
		if err != nil {
			return ConformanceResult{}, err
		}
		defer nodes.Close()
		suite.Operator = nodes
	}
	if progress != nil {
		suite.Progress = func(r conformance.Result) { progress(caseOf(r)) }
	}
	cases, err := suite.Run(ctx)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return ConformanceResult{}, err
	}
	result := ConformanceResult{Verdict: Pass, Seed: c.Seed}
	for _, r := range cases {
		result.Cases = append(result.Cases, caseOf(r))
	}
	switch {
	case result.Count(Violated) > 0:
		result.Verdict = Violated
	case result.Count(Undecided) > 0 || result.Count(Pass) == 0:
		result.Verdict = Undecided
	}
	return result, nil
}

func caseOf(r conformance.Result) Case {
	return Case{
		Case: r.Case, Outcome: Verdict(r.Outcome), Rule: r.Rule, Detail: r.Detail, Exchange: r.Exchange,
		Attempts: r.Attempts, Seconds: r.Seconds,
	}
}
