package machine

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/blocker"
)

// An Applied is what Apply returns to the proposer of an entry.
type Applied struct {
	Facts
	Outcomes    []api.Outcome
	LastStamped api.Index // see fsm.State.LastStamped

	Costs   []int // see fsm.State.Costs
	Timings fsm.Timings

	buffers *sync.Pool
}

// Recycle lets the machine reuse the memory of a.Outcomes, which must no longer be used.
func (a *Applied) Recycle() {
	if outcomes := a.Outcomes; a.buffers != nil {
		clear(outcomes)
		a.buffers.Put(&outcomes)
	}
	a.Outcomes, a.buffers = nil, nil
}

// copyOutcomes copies outcomes, if possible into recycled memory. They are the largest allocation
// for an entry.
func (m *Machine) copyOutcomes(outcomes []api.Outcome) []api.Outcome {
	if buffer, ok := m.outcomeBuffers.Get().(*[]api.Outcome); ok {
		return append((*buffer)[:0], outcomes...)
	}
	return slices.Clone(outcomes)
}

// Apply implements raft.FSM. After a failure it applies nothing, because later responses would come
// from a state that never existed. During a mismatch it applies entries but withholds responses.
func (m *Machine) Apply(log *raft.Log) any {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	if m.Failed() {
		return ErrFailed
	}
	outcomes, facts, err := m.applyEntry(log)
	if err != nil {
		m.Callers.Respond(err)
		return err
	}
	m.Journal(facts.Chain)
	if d := m.Mismatch(); d != nil {
		return d.Why
	}
	if err := m.Callers.Applied(api.Index(log.Index), outcomes, m.entry.Sum, m.View); err != nil {
		err = m.responseMismatch(api.Index(log.Index), err)
		m.Callers.Respond(err)
		return err
	}
	m.Subs.deliver(outcomes, fromApply)
	m.Subs.reported(m, m.entry.Commands[:m.state.Ran()])
	m.Callers.Respond(nil)
	m.countEntry(len(log.Data))
	if m.proposing.Load() {
		timings := m.state.Timings()
		timings.Waits, timings.Holds = slices.Clone(timings.Waits), slices.Clone(timings.Holds)
		return &Applied{
			Outcomes: m.copyOutcomes(outcomes), buffers: &m.outcomeBuffers, Facts: facts,
			LastStamped: m.state.LastStamped(), Costs: slices.Clone(m.state.Costs()), Timings: timings,
		}
	}
	return nil
}

// applyEntry applies an entry to the state. The outcomes are valid until the next call. After an
// error the node has failed.
func (m *Machine) applyEntry(log *raft.Log) ([]api.Outcome, Facts, error) {
	if err := fsm.DecodeEntry(log.Data, &m.entry); err != nil {
		return nil, Facts{}, m.failWith(unreadable(fmt.Sprintf("entry %d", log.Index), err))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var outcomes []api.Outcome
	// After a panic the node must stop, but the embedding process need not.
	err := fsmbug.Applying(m.state, api.Index(log.Index), &m.entry, func() { outcomes = m.applyLocked(log) })
	if err != nil {
		// Readers must find the node failed before they get the partly modified state.
		return nil, Facts{}, m.failWith(fmt.Errorf("%w (%s)", err, failure.AdviceBug))
	}
	return outcomes, m.facts, nil
}

// applyLocked applies m.entry.
func (m *Machine) applyLocked(log *raft.Log) []api.Outcome {
	m.verifyLocked(api.Index(log.Index), m.entry.Check)
	first := m.state.Keyspace().First()
	m.state.RecordRefusals()
	outcomes := m.state.Apply(api.Index(log.Index), api.Term(log.Term), &m.entry)
	blocker.Add(m.state, outcomes)
	if m.Mismatch() == nil {
		m.Changes.Add(m.state.Applied(), m.state.Changes())
	}
	if keys := m.state.Keyspace(); (len(keys.Changes()) > 0 || keys.First() != first) && m.Mismatch() == nil {
		m.keysChanged.wake()
	}
	m.freezeLocked(m.facts.Now)
	m.publishLocked()
	m.History.Add(m.state, m.facts.Now, outcomes)
	m.History.AddStamp(m.facts.Now, log.AppendedAt)
	m.counts.count(api.Index(log.Index), len(log.Data), m.entry.Commands, outcomes)
	m.counts.Unchecked += m.state.Unchecked()
	m.counts.StepsMax = max(m.counts.StepsMax, m.state.Steps())
	m.installs = 0
	return outcomes
}

// unreadable returns the fatal error for an entry or snapshot that cannot be decoded. Data from
// another build is not reported as corrupt, and neither is a bug.
func unreadable(what string, err error) error {
	if errors.Is(err, fsmbug.Err) {
		return fmt.Errorf("%w (%s)", err, failure.AdviceBug)
	}
	if errors.Is(err, api.ErrLevel) || errors.Is(err, api.ErrFormat) {
		return fmt.Errorf("%s: %w", what, err)
	}
	return fmt.Errorf("%w: %s: %w", failure.ErrCorrupt, what, err)
}
