package fsm

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/test/kit"
)

var historySeeds = flag.Int("histories", 0, "the number of seeds for random histories; 0 is a few")

func historyCount() int { return cmp.Or(*historySeeds, kit.Size(96, 16)) }

// TestHistories mixes all features. Besides what history.check checks, a view must say that a name
// is taken exactly if it would not be granted, a backup must be readable after every entry, and in
// the end every waiter must be served.
//
//fault:identity-has-two-objects
func TestHistories(t *testing.T) {
	t.Parallel()
	focuses := []feature{ // half of the seeds concentrate on features that have much to do with each other
		0, withCrowds | withDetection, 0, withManualHolds | withDetection,
		0, withConversions | withDetection, 0, withRecalls | withSemaphores,
		0, withJobs, 0, withEtcdClients | withEtcdKeys,
		0, withSemaphores | withManualHolds | withAnyOf, 0, withCrowds | withEtcdKeys | withDisconnects,
	}
	for seed := range historyCount() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newHistory(t, seeded(seed), New, focuses[seed%len(focuses)], allFeatures)
			h.checks = append(h.checks, h.availabilityCheck(), func(*Entry, []api.Outcome) { backupOf(t, h.s) })
			h.run(120)
			h.drain()
		})
	}
}

// A field that no history sets can hide a bug from all of them.
func TestHistoriesHaveEverything(t *testing.T) {
	t.Parallel()
	set := map[string]bool{}
	for op := api.Op(1); !strings.HasPrefix(op.String(), "op "); op++ {
		set["a successful "+op.String()] = false
	}
	for seed := range 24 {
		h := newHistory(t, seeded(seed), New, 0, allFeatures)
		h.checks = []func(*Entry, []api.Outcome){func(e *Entry, out []api.Outcome) {
			for _, o := range out {
				if o.Kind != api.OutcomeResponse || o.Result.Status == api.StatusInvalid {
					continue
				}
				c := &e.Commands[o.Pos]
				noteFields(set, "Command", reflect.ValueOf(c))
				if r, ok := DecodeKeyspaceRequest(c.Body); ok {
					noteFields(set, "Request", reflect.ValueOf(r))
				}
				if o.Result.Status == api.StatusOK {
					set["a successful "+c.Op.String()] = true
				}
			}
		}}
		h.run(120)
	}
	for _, what := range slices.Sorted(maps.Keys(set)) {
		if !set[what] {
			t.Errorf("no history has %s: teach the generator in random_test.go", what)
		}
	}
}

// noteFields adds the fields of all structs in v to set, and marks those that are not zero.
func noteFields(set map[string]bool, field string, v reflect.Value) {
	set[field] = set[field] || !v.IsZero()
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			noteFields(set, field, v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			noteFields(set, field, v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			noteFields(set, v.Type().Name()+"."+v.Type().Field(i).Name, v.Field(i))
		}
	default:
	}
}

func seeded(seed int) dice { return rand.New(rand.NewPCG(uint64(seed), 0)).IntN }

// A history applies a generator's entries, or a test's own, and runs its checks after each.
type history struct {
	*generator
	t        failer
	newState func() *State
	checks   []func(*Entry, []api.Outcome) // they must not roll the dice, or the entries would depend on them
	ballast  quota.Use                     // see applyTo
	replica  *State
	last     *Entry
	decoded  Entry // reused, as a node does
	follower *follower
	recalls  *recallChecker
	ended    map[api.SessionID]bool
	views    []savedView
}

// A savedView is a View with what it showed when it was made.
type savedView struct {
	view  *View
	locks string
	bytes []byte
}

func newHistory(t failer, d dice, newState func() *State, required, optional feature) *history {
	h := &history{t: t, newState: newState, recalls: newRecallChecker(), ended: map[api.SessionID]bool{}}
	h.generator = newGenerator(d, newState(), required, optional)
	h.checks = append(h.checks, h.check)
	h.begin()
	return h
}

// begin sets the limits of an empty state, and gives it a replica.
func (h *history) begin() {
	h.s.Watch(true) // but not the replica: neither of these must change the state
	h.s.RecordRefusals()
	h.replica, h.follower = h.newState(), newFollower()
	if h.has(withTinyBudgets) {
		h.s.budget = stepLimits{
			commands: anyOf(h, StepsMax, h.intN(100)), expiry: h.intN(100), backlog: 1 + h.intN(60), command: h.intN(60),
			waits: 1 + h.intN(2),
		}
		h.s.jobTable.BytesMax = anyOf(h, 600, 2500, jobs.BytesMax)
	}
	for r, limit := range (quota.Use{
		quota.Sessions: quota.SessionsMax, quota.Grants: quota.GrantsMax, quota.Waiters: quota.WaitersMax,
		quota.KeyBytes: quota.KeyBytesMax, quota.StoredBytes: quota.StoredBytesMax, quota.Pairs: quota.PairsMax,
		quota.PairBytes: quota.PairBytesMax, quota.Leases: quota.LeasesMax, quota.Responses: quota.ResponsesMax,
		quota.Jobs: quota.JobsMax,
	}) {
		if h.uses(withTinyQuotas, 4) { // leave a little to each identity, or only to the reserved one
			few, shared := 1+h.intN(anyOf(h, 3, 12)), limit-limit/64
			share := shared - int(math.Sqrt(float64(2*few*shared)))
			h.ballast[r] = anyOf(h, share, share, share, limit-2*few)
		}
	}
}

// run applies random entries.
func (h *history) run(entries int) {
	for range entries {
		if h.s.GracePeriodEnd() == 0 && h.uses(withRecoveries, 60) {
			h.replace(h.newState(), backupOf(h.t, h.s))
			h.begin()
		}
		h.applyEntry(h.entry())
	}
	h.checkViews(0)
}

// apply applies a test's own commands.
func (h *history) apply(passed api.Duration, all ...api.Command) {
	h.applyEntry(&Entry{Term: h.term, Now: h.s.now.Add(passed), Commands: all})
}

// applyEntry applies an entry and then, as a leader does, the commands that have not run.
func (h *history) applyEntry(e *Entry) {
	for more := true; more; more = len(e.Commands) > 0 {
		h.last = e
		out := slices.Clone(h.applyTo(h.s, h.s.applied+api.Index(1+h.intN(2)), e))
		h.receive(out)
		for _, check := range h.checks {
			check(e, out)
		}
		if err := h.etcd.receive(out); err != nil {
			h.fail("%v", err)
		}
		e.Commands = e.Commands[h.s.Ran():]
	}
}

// applyTo applies an entry while other clients seem to use up most of the quotas, and to push this
// history's identities out of the cache.
func (h *history) applyTo(s *State, at api.Index, e *Entry) []api.Outcome {
	for r, n := range h.ballast {
		s.quotas.Add(nil, quota.Resource(r), n)
		defer s.quotas.Add(nil, quota.Resource(r), -n)
	}
	if s == h.s && h.has(withTinyQuotas) {
		for i := range 64 {
			s.quotas.Identify(string([]byte{byte(at), byte(i)}))
		}
	}
	return s.Apply(at, h.term, e)
}

func (h *history) fail(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("%s\nwith the features %b, after the entry\n%sin the state\n%s", fmt.Sprintf(format, args...), h.on,
		listed(h.last.Commands), printed(h.s))
}

var zeroFields = regexp.MustCompile(`\w+:(0|false|<nil>|\[[0 ]*\]|\{Hi:0 Lo:0\}|unnamed limit)? `)

// listed prints commands or outcomes, one to a line and without most of their zero fields.
func listed[T any](all []T) (text string) {
	for i := range all {
		text += zeroFields.ReplaceAllString(fmt.Sprintf("%+v\n", all[i]), "")
	}
	return text
}

// check checks what holds after any entry: the invariants; that the changes lead to the same
// holders and waiters; what recallChecker knows about tokens and recalls; and the methods below.
func (h *history) check(e *Entry, out []api.Outcome) {
	steps := h.s.Steps() // the checks add to them
	err := errors.Join(h.s.Check(), h.recalls.check(h.s, e.Commands, out), h.follower.apply(h.s.Changes()),
		h.follower.compare(h.s))
	if err != nil {
		h.fail("%v", err)
	}
	h.checkReplica(e, out, steps)
	h.checkSessions(out)
	h.checkViews(4)
}

// checkReplica applies the encoded entry to a replica that was restored from the last snapshot. It
// must agree, even on the steps, and write the same snapshot before and after it is restored again.
func (h *history) checkReplica(e *Entry, out []api.Outcome, steps int) {
	s, replica := h.s, h.replica
	if err := DecodeEntry(encodeEntry(e), &h.decoded); err != nil {
		h.fail("decode: %v", err)
	}
	replica.externalStore, replica.jobTable.BytesMax = s.externalStore, s.jobTable.BytesMax
	replica.budget = s.budget
	if s.applied%4 == 0 && !h.has(withTinyBudgets) {
		replica.budget.scan = 0 // a seqIndex, which only large sessions have, must change nothing but the steps
	}
	again := h.applyTo(replica, s.applied, &h.decoded)
	if !slices.Equal(again, out) || replica.budget == s.budget && replica.steps != steps {
		h.fail("%d steps and the outcomes\n%sbut the replica has %d and\n%s", steps, listed(out),
			replica.steps, listed(again))
	}
	view := s.View()
	written := viewBytes(h.t, view)
	if !bytes.Equal(written, snapshot(h.t, replica)) {
		h.fail("the replica has another snapshot:\n%s", printed(replica))
	}
	h.replica = restoredFrom(h.t, written)
	if s.applied%8 == 0 {
		h.views = append(h.views, savedView{view, locksOf(view), written})
		if printed(s) != printed(h.replica) {
			h.fail("the restored state differs:\n%s", printed(h.replica))
		}
	}
}

// checkViews checks that Views still show what they showed at first, and drops the older ones.
func (h *history) checkViews(keep int) {
	for ; len(h.views) > keep; h.views = h.views[1:] {
		if v := h.views[0]; !bytes.Equal(viewBytes(h.t, v.view), v.bytes) || locksOf(v.view) != v.locks {
			h.fail("the view of entry %d has changed from\n%sto\n%s", v.view.Applied(), v.locks, locksOf(v.view))
		}
	}
}

// checkSessions checks that a session that has ended gets nothing, and that no session that
// presents what it has received would be taken for rolled back.
func (h *history) checkSessions(out []api.Outcome) {
	for _, c := range h.s.Changes() {
		if c.Kind == api.ChangeGranted && h.ended[c.Session] {
			h.fail("session %d has ended, and gets %q", c.Session, c.Name)
		}
	}
	for _, o := range out {
		if id := o.Key.Session; o.Kind == api.OutcomeEnded {
			h.ended[id] = true
		} else if o.Kind != api.OutcomeResponse && h.ended[id] {
			h.fail("session %d has ended, and gets %+v", id, o)
		}
	}
	for _, s := range h.senders {
		if ss := h.s.session(s.session); ss != nil && s.session != 0 && !ss.fenced && ss.isBehind(s.observed) {
			h.fail("session %d is taken for rolled back", ss.id)
		}
	}
}

// finishBacklog applies entries until no work is deferred. Until then, an entry must be due.
func (h *history) finishBacklog() {
	for n := 0; h.s.ended.Len() > 0 || h.s.defersWakeups(); n++ {
		if at, due := h.s.NextDeadline(); !due || at > h.s.now || n > 10_000 {
			h.fail("%d sessions and %d wakeups are left, and the next deadline is %v", h.s.ended.Len(), h.s.backlog.Len(), at)
		}
		h.apply(0)
	}
}

// drain reconnects all sessions, and ends holds until there are none. No waiter must be left, and
// each etcd client must then get its lock.
func (h *history) drain() {
	if h.s.winding.begun {
		h.apply(0, api.Command{Op: api.OpTakeover, Nonce: h.nonce()})
	}
	h.finishBacklog()
	h.s.budget, h.ballast = standardSteps, quota.Use{}
	h.apply(0, h.recovery...)
	h.apply(h.s.spanTo(max(h.s.now, h.s.GracePeriodEnd())), h.node.open(h.nonce(), api.TTLMax))
	force := func(session api.SessionID, specs ...api.LockSpec) {
		c := h.node.command(api.OpForce)
		c.For, c.Specs = session, specs
		h.apply(0, c)
	}
	for _, ss := range slices.Collect(from(h.s.sessions, &session{id: api.ReservedSession + 1})) {
		if ss.fenced { // its waiters are skipped until it ends
			force(ss.id)
		} else {
			h.apply(0, api.Command{Op: api.OpRenew, Session: ss.id, Seq: 1})
		}
	}
	for pauses := 0; ; pauses++ {
		for g, held := h.s.grants.Min(); held; g, held = h.s.grants.Min() {
			force(0, api.LockSpec{Name: g.name})
		}
		if h.s.parked.Len() == 0 || h.s.audit.next == 0 || pauses == 10 {
			break
		}
		h.apply(h.s.spanTo(h.s.audit.periodEnd)) // the audit has paused, and has yet to break a cycle
	}
	if h.s.parked.Len() > 0 {
		h.fail("waiters are stuck")
	}
	h.serveEtcdClients()
}

// A recallChecker checks that each grant is recalled once, and that tokens rise, from the commands,
// the outcomes and the changes.
type recallChecker struct {
	acquires  map[commandID]api.Command
	lastEvent map[api.SessionID]api.EventID
	origins   map[api.GrantID]api.GrantID // of a converted grant: the one that was acquired
	recalled  map[api.GrantID]bool        // by origin
	names     map[api.Token]string        // of the tokens seen so far
	last      api.Token                   // the highest that was issued
}

type commandID struct {
	session api.SessionID
	seq     api.Seq
}

func newRecallChecker() *recallChecker {
	return &recallChecker{
		acquires:  map[commandID]api.Command{},
		lastEvent: map[api.SessionID]api.EventID{},
		origins:   map[api.GrantID]api.GrantID{}, recalled: map[api.GrantID]bool{},
		names: map[api.Token]string{},
	}
}

func (r *recallChecker) check(s *State, all []api.Command, out []api.Outcome) (err error) {
	for i, o := range out {
		id := commandID{o.Key.Session, o.Key.Seq}
		switch {
		case o.Kind == api.OutcomeResponse && (o.Result.Index != s.applied || o.Result.Order != uint32(i+1)): // to a retry
		case o.Kind == api.OutcomeResponse && all[o.Pos].Op == api.OpAcquire:
			r.acquires[id] = all[o.Pos]
			err = errors.Join(err, r.acquired(s, id, o.Result))
		case o.Kind == api.OutcomeResponse && all[o.Pos].Op == api.OpKeep && o.Result.Status == api.StatusOK:
			err = errors.Join(err, r.kept(o.Result))
		case o.Event > r.lastEvent[id.session]:
			r.lastEvent[id.session] = o.Event
			err = errors.Join(err, r.event(s, id, o.Kind, o.Result))
		}
	}
	return errors.Join(err, r.checkTokens(s.Changes()))
}

func (r *recallChecker) acquired(s *State, id commandID, result api.Result) error {
	c := r.acquires[id]
	switch {
	case result.Status == api.StatusDeadlock:
		mightRunOut := s.searched.all >= deadlockVisitsShare // of visits, while it traced the cycle
		if links, ok := result.Cycle(); !ok && !mightRunOut {
			return fmt.Errorf("%v deadlocks, but the cycle is %v", id, links)
		}
	case result.Status != api.StatusOK:
	case c.Converts != 0:
		r.origins[result.Grant] = cmp.Or(r.origins[c.Converts], c.Converts)
	}
	return nil
}

func (r *recallChecker) kept(result api.Result) error {
	if recalled := r.recalled[cmp.Or(r.origins[result.Grant], result.Grant)]; recalled != result.WasRecalled() {
		return fmt.Errorf("grant %d is kept with WasRecalled %v; want %v", result.Grant, result.WasRecalled(), recalled)
	}
	return nil
}

func (r *recallChecker) event(s *State, id commandID, kind api.OutcomeKind, result api.Result) error {
	origin := cmp.Or(r.origins[result.Grant], result.Grant)
	switch {
	case kind == api.OutcomeGranted:
		return r.acquired(s, id, result)
	case kind == api.OutcomeRecall && r.recalled[origin]:
		return fmt.Errorf("grant %d is recalled again", origin)
	case kind == api.OutcomeRecall:
		r.recalled[origin] = true
	}
	return nil
}

// checkTokens checks that every new token is above all earlier ones. The keys of one etcd
// transaction share a token.
func (r *recallChecker) checkTokens(changes []api.Change) error {
	for _, c := range changes {
		switch {
		case c.Kind != api.ChangeGranted, r.names[c.Token] == c.Name:
		case c.Token < r.last || c.Token == r.last && c.Session != api.ReservedSession:
			return fmt.Errorf("grant %d gets token %d after %d", c.Grant, c.Token, r.last)
		default:
			r.names[c.Token], r.last = c.Name, c.Token
		}
	}
	return nil
}
