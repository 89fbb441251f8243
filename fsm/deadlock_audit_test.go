package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

// In random programs that declare every wait, with any-of requests and disconnects, no
// waiter is left once all holders that do not wait have released their locks. And a waiter that is
// rejected would never have been granted.
//
//fault:late-cycle-ignored
func TestDeclaredDeadlocksEnd(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	late := 0
	for seed := range uint64(programCount()) {
		p := newLockers(t, seed)
		p.choosy = seed%3 == 0
		for range 30 {
			late += p.audit(seed, p.disturb()...)
			require.NoError(t, p.s.Check(), "program %d", seed)
		}
		for id := range api.SessionID(lockerSessions) {
			late += p.audit(seed, p.numbered(id+1, api.Command{Op: api.OpRelease}))
		}
		for p.releaseAny(p.s) {
			late += p.audit(seed)
		}
		if p.s.parked.Len() > 0 {
			t.Fatalf("program %d: waiters are stuck\n%s", seed, printed(p.s))
		}
	}
	t.Logf("%d cycles have closed late", late)
	if late < programCount()/50 {
		t.Error("too few")
	}
}

func printed(s *State) string {
	var b strings.Builder
	printState(&b, s)
	return b.String()
}

// disturb releases a grant, or returns the commands of a disconnect or a declared acquire.
func (p *lockers) disturb() []api.Command {
	switch p.r.IntN(6) {
	case 0:
		p.releaseAny(p.s)
		return nil
	case 1:
		attach := p.numbered(api.SessionID(1+p.r.IntN(lockerSessions)), api.Command{Op: api.OpAttach, Secret: api.Secret{1}})
		attach.Nonce.Lo = uint64(attach.Seq)
		return []api.Command{attach, {Op: api.OpDisconnect, Nonce: attach.Nonce, For: attach.Session, Proof: attach.Nonce.Lo}}
	}
	c := p.acquire()
	c.Detect = true
	return []api.Command{c}
}

// releaseAny ends a random grant that no wait keeps held, and reports whether there was one.
func (p *lockers) releaseAny(s *State) bool {
	all := slices.DeleteFunc((&lockers{s: s}).grants(), func(g *grant) bool { return keeps(s, g, api.Command{}, false) })
	if len(all) > 0 {
		s.endGrant(all[p.r.IntN(len(all))], api.StatusOK)
		s.handOver()
	}
	return len(all) > 0
}

// audit applies an entry, and returns 1 if that rejects a waiter. In a copy of the state whose
// audit is paused, that waiter must be stuck.
func (p *lockers) audit(seed uint64, all ...api.Command) int {
	e, twin := &Entry{Term: 1, Now: p.s.now.Add(api.Second), Commands: all}, restored(p.t, p.s)
	for _, o := range p.s.Apply(p.s.applied+1, 1, e) {
		if o.Kind != api.OutcomeGranted || o.Result.Status != api.StatusDeadlock || o.Result.Index != p.s.applied {
			continue
		}
		twin.audit = audit{spent: auditSteps, periodEnd: api.InstantMax}
		twin.Apply(twin.applied+1, 1, e)
		before := printed(twin)
		for p.releaseAny(twin) {
		}
		if links, ok := o.Result.Cycle(); !ok || twin.waiter(o.Key.Session, o.Key.Seq) == nil {
			p.t.Fatalf("program %d: %+v is rejected for %v, and would be granted\n%s", seed, o.Key, links, before)
		}
		return 1
	}
	return 0
}

// A script applies commands in storybook syntax, one per entry, and numbers them.
type script struct {
	*State
	t      *testing.T
	seq    int
	cycles []string // the names in each cycle for which a waiter was rejected
}

func newScript(t *testing.T) *script {
	s := &script{State: New(), t: t}
	for _, nonce := range "abcde" {
		s.run(fmt.Sprintf("open %c ttl=1h", nonce))
	}
	return s
}

// run applies lines in which "#" stands for the next seq. An empty line lets a second pass.
func (s *script) run(lines ...string) {
	for _, line := range lines {
		s.seq++
		e := Entry{Term: 1, Now: s.now.Add(api.Second)}
		if line != "" {
			line = strings.Replace(line, "#", fmt.Sprint("#", s.seq), 1)
			e.Now, e.Commands = s.now, []api.Command{parseCommand(s.t, line)}
		}
		for _, o := range s.Apply(s.applied+1, 1, &e) {
			if links, ok := o.Result.Cycle(); ok && o.Kind == api.OutcomeGranted {
				s.cycles = append(s.cycles, links[0].Name+">"+links[len(links)-1].Name)
			}
		}
		if s.steps > StepsMax {
			s.t.Fatalf("%q takes %d steps", line, s.steps)
		}
	}
}

// holding checks the invariants, and returns the holds as "name:session".
func (s *script) holding() (all []string) {
	require.NoError(s.t, s.Check())
	for g := range s.grants.Ascend {
		all = append(all, fmt.Sprintf("%s:%d", g.name, g.session))
	}
	return all
}

const declared = " wait=forever detect"

//fault:late-cycle-ignored
func TestCycleClosesLater(t *testing.T) {
	for name, row := range map[string]struct {
		lines []string // the last one closes the cycle
		want  string
	}{
		"a waiter returns": {[]string{
			"s2# acquire x", "s1# acquire z", "s1# acquire x" + declared, "s3# acquire z" + declared,
			"s3# acquire x" + declared, "s1 attach a1 secret=a", "s1 disconnect a1", "", "s2# release g1",
			"s1 attach a2 secret=a",
		}, "[z>x]"},
		"an any-of request gets a name": {[]string{
			"s3# acquire x", "s3# acquire v", "s2# acquire y", "s1# acquire x,v need=1" + declared,
			"s1# acquire y" + declared, "s2# acquire x" + declared, "s3# release g1",
		}, "[x>y]"},
		"a guest overtakes": {[]string{
			"s3# write x freeze=k", "s2# acquire y", "s1# acquire y" + declared, "s2# acquire x" + declared,
			"s1# acquire x holdkey=k",
		}, "[x>y]"},
		"a yielding waiter is overtaken": {[]string{
			"s3# acquire p permits=1 limit=4", "s2# acquire y", "s1# acquire y" + declared,
			"s2# acquire p permits=1 limit=1" + declared, "s1# acquire p permits=1 limit=4",
		}, "[p>y]"},
		"the last request prefers to wait": {[]string{
			"s1# acquire x", "s2# acquire y", "s1# acquire y" + declared, "s2# acquire x wait=forever",
		}, "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			s, last := newScript(t), len(row.lines)-1
			s.run(row.lines[:last]...)
			wantPrinted(t, "[]", s.cycles)
			s.State = restored(t, s.State)
			s.run(row.lines[last])
			wantPrinted(t, row.want, s.cycles)
		})
	}
}

// The audit breaks a cycle among more holders or waiters than the search on arrival can visit, and
// then stops asking for entries.
func TestUncheckedCycleIsBroken(t *testing.T) {
	t.Parallel()
	for name, crowd := range map[string]string{
		"waiters": "s3# acquire x owner=%d" + declared,
		"readers": "s3# acquire x owner=%d mode=shared",
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			s.run("s4# acquire x mode=shared", "s1# acquire mine", "s4# acquire mine within=s4/g1/d"+declared)
			for i := range deadlockVisitsMax {
				s.run(fmt.Sprintf(crowd, i))
			}
			s.run("s1# acquire x" + declared)
			wantPrinted(t, "1", s.Unchecked())
			for at, _ := s.NextDeadline(); at <= s.now.Add(api.Second); at, _ = s.NextDeadline() {
				s.run("")
			}
			wantPrinted(t, "[x>mine] true", s.cycles, s.now < api.Instant(60*api.Second))
		})
	}
}

// A waiter for permits makes x a semaphore, but any one of its readers still keeps s1 out.
func TestAuditOfReadersWhilePermitsAreAwaited(t *testing.T) {
	s := newScript(t)
	s.run("s4# acquire x mode=shared", "s1# acquire mine", "s2# acquire y permits=1 limit=1")
	for i := range deadlockVisitsMax {
		s.run(fmt.Sprintf("s3# acquire x owner=%d mode=shared", i))
	}
	s.run("s4# acquire mine within=s4/g1/d"+declared,
		"s5# acquire x,y permits=1,1 limit=1,1 need=1 wait=forever", "s1# acquire x"+declared)
	s.run(make([]string, 60)...)
	wantPrinted(t, "[x>mine]", s.cycles)
}

func TestWaiterIsSkippedAfterTheLastEtcdKey(t *testing.T) {
	s := newScript(t)
	s.run("s1# acquire x", "s2# acquire x wait=forever", "s3# acquire x wait=forever", "s4# keyspace grant 7",
		"s4# keyspace lock x/7", "s4# keyspace revoke 7", "s2 attach b1 secret=b", "s2 disconnect b1", "",
		"s1# release g1")
	wantPrinted(t, "[x:3] false 0", s.holding(), s.lock("x").shown, s.placeholders.Len())
}

// A client that closes cycles as fast as the audit breaks them must not keep it from earlier ones.
func TestAuditReachesEarlierCycles(t *testing.T) {
	s := newScript(t)
	s.audit.periodEnd = api.InstantMax
	for i := range 5 {
		s.audit.spent = auditSteps
		s.run(fmt.Sprintf("s1# acquire x%d owner=a%[1]d", i))
		s.run(fmt.Sprintf("s2# acquire y%d owner=b%[1]d", i))
		s.run(fmt.Sprintf("s1# acquire y%d owner=a%[1]d wait=forever", i))
		s.run(fmt.Sprintf("s2# acquire x%d owner=b%[1]d wait=forever", i))
		last, _ := s.parked.Max()
		s.loadAuditedWaiter(last) // as if the search on arrival had had no budget
		if i > 0 {
			s.audit.spent = auditSteps - 1 // enough for one search
			s.Apply(s.applied+1, 0, &Entry{})
		}
	}
	if s.lock("x0").waiting > 0 {
		t.Errorf("the first cycle remains\n%s", printed(s.State))
	}
}
