package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// These need no audit, which a busy cluster might not run for a second.
//
//fault:passer-ignores-holders
func TestNestedRequestPassesASet(t *testing.T) {
	const set = "s2# acquire a,b wait=forever"
	for name, row := range map[string]struct {
		lines []string
		want  string
	}{
		"by its owner": {[]string{"s1# acquire a", set, "s1# acquire b" + declared}, "[a:1 b:1]"},
		"by its chain": {[]string{"s1# acquire a", set, "s3# acquire b within=s1/g1/a" + declared}, "[a:1 b:3]"},
		"the set is next": {[]string{
			"s1# acquire a", set, "s3# acquire b wait=forever", "s1# acquire b" + declared, "s1# close",
		}, "[a:2 b:2]"},
		"not while the name is held": {[]string{
			"s3# acquire b", "s1# acquire a", set, "s1# acquire b" + declared,
		}, "[a:1 b:3]"},
		"once the name is free": {[]string{
			"s3# acquire b", "s1# acquire a", set, "s1# acquire b" + declared, "s3# release g1",
		}, "[a:1 b:1]"},
		"through another set": {[]string{
			"s1# acquire a", set, "s3# acquire b,c wait=forever", "s1# acquire c" + declared,
		}, "[a:1 c:1]"},
		"through a writer": {[]string{
			"s1# acquire a mode=shared", "s3# acquire a wait=forever", set + " mode=shared", "s1# acquire b" + declared,
		}, "[a:1 b:1]"},
		"another request closes the cycle": {[]string{
			"s1# acquire a", "s3# acquire aa", set, "s3# acquire b" + declared, "s1# acquire aa" + declared,
		}, "[a:1 aa:3 b:3]"},
		"while another waits for its holder": {[]string{
			"s1# acquire a", "s3# acquire b", "s4# acquire c", "s2# acquire a,b,c,d wait=forever",
			"s1# acquire c" + declared, "s3# acquire d" + declared,
		}, "[a:1 b:3 d:3 c:4]"},
		"not outside a cycle": {[]string{"s1# acquire a", "s3# acquire aa", set, "s3# acquire b" + declared}, "[a:1 aa:3]"},
		"not a try":           {[]string{"s1# acquire a", set, "s1# acquire b detect"}, "[a:1]"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			s.audit = audit{spent: auditSteps, periodEnd: api.InstantMax}
			s.run(row.lines...)
			wantPrinted(t, row.want, s.holding())
		})
	}
}

// The passer is the last of the audited waiters, whether they are scanned or too many for that.
//
//fault:crowd-hides-passer
func TestRequestPassesInACrowd(t *testing.T) {
	for _, crowd := range []int{passScanMax - 1, passScanMax} {
		s := newScript(t)
		s.audit = audit{spent: auditSteps, periodEnd: api.InstantMax}
		s.run("s3# acquire b", "s1# acquire a", "s5# acquire z")
		for i := range crowd {
			s.run(fmt.Sprintf("s4# acquire z owner=o%d", i) + declared)
		}
		s.run("s2# acquire a,b wait=forever", "s1# acquire b"+declared, "s3# release g1")
		wantPrinted(t, "[a:1 b:1 z:5]", s.holding())
	}
}

//fault:etcd-queue-is-passed
func TestRequestThatCannotPassIsRejected(t *testing.T) {
	const set = "s2# acquire a,b wait=forever"
	for name, lines := range map[string][]string{
		"a set":           {"s1# acquire a", set, "s1# acquire b,c" + declared},
		"any of one name": {"s1# acquire a", set, "s1# acquire b need=1" + declared},
		"its own name":    {"s1# acquire a mode=shared", set, "s1# acquire a mode=shared owner=p within=s1/g1/a" + declared},
		"opposite orders": {"s1# acquire a", "s3# acquire b", set, "s3# acquire a" + declared, "s1# acquire b" + declared},
		"an etcd client waits": {
			"s1# acquire a", set, "s4# keyspace grant 7", "s4# keyspace lock b/7", "s1# acquire b" + declared,
		},
		"an etcd client arrives later": {
			"s1# acquire a", "s3# acquire b", set, "s1# acquire b" + declared, "s4# keyspace grant 7", "s4# keyspace lock b/7",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			s.run(lines...)
			require.Empty(t, s.waitersOf(1))
			require.Equal(t, []string{"a:1"}, slices.DeleteFunc(s.holding(), func(hold string) bool { return hold == "b:3" }))
		})
	}
}

// An orderlyProgram takes its locks at once, or one at a time in the order of their names.
type orderlyProgram struct {
	session  api.SessionID
	owner    string
	requests [][]api.LockSpec // those that it has yet to send
	last     api.Seq
}

func (p *lockers) orderlyProgram(owner string) *orderlyProgram {
	var specs []api.LockSpec
	for _, n := range slices.Sorted(slices.Values(p.r.Perm(5)[:1+p.r.IntN(4)])) {
		spec := api.LockSpec{Name: string(rune('a' + n)), Kind: api.KindLock, Mode: api.Exclusive + api.Mode(p.r.IntN(2))}
		if n%2 == 1 {
			spec.Kind, spec.Mode = api.KindSemaphore, api.Counted
			spec.Permits, spec.Limit = 1+api.Permits(p.r.IntN(3)), 3
		}
		specs = append(specs, spec)
	}
	program := &orderlyProgram{session: api.SessionID(1 + p.r.IntN(lockerSessions)), owner: owner}
	program.requests = slices.Collect(slices.Chunk(specs, 1))
	if p.r.IntN(2) == 0 {
		p.r.Shuffle(len(specs), func(i, k int) { specs[i], specs[k] = specs[k], specs[i] })
		program.requests = [][]api.LockSpec{specs}
	}
	return program
}

// nextCommand returns a program's next acquire or release, and false once it has finished.
func (p *lockers) nextCommand(program *orderlyProgram) (api.Command, bool) {
	if len(program.requests) > 0 {
		specs := program.requests[0]
		program.requests = program.requests[1:]
		return api.Command{Op: api.OpAcquire, Owner: program.owner, Specs: specs, Wait: api.Forever, Detect: true}, true
	}
	for _, g := range p.grants() {
		if g.owner == program.owner {
			return api.Command{Op: api.OpRelease, Grant: g.id}, true
		}
	}
	return api.Command{}, false
}

// The two cures for deadlock can be mixed, with readers and weights, in any interleaving.
//
//fault:passer-ignores-holders
func TestOrderlyProgramsFinish(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4 * programCount()) {
		p := newLockers(t, seed)
		var running []*orderlyProgram
		for _, owner := range "stuvwxyz" {
			running = append(running, p.orderlyProgram(string(owner)))
		}
		for len(running) > 0 {
			if p.s.parked.Len() == len(running) {
				t.Fatalf("seed %d: all programs wait\n%s", seed, printed(p.s))
			}
			i := p.r.IntN(len(running))
			if p.s.waiter(running[i].session, running[i].last) != nil {
				continue
			}
			c, more := p.nextCommand(running[i])
			if !more {
				running = slices.Delete(running, i, i+1)
				continue
			}
			c = p.numbered(running[i].session, c)
			running[i].last = c.Seq
			entry := &Entry{Term: 1, Now: p.s.now.Add(api.Second), Commands: []api.Command{c}}
			for _, o := range p.s.Apply(p.s.applied+1, 1, entry) {
				require.Contains(t, []api.Status{api.StatusOK, api.StatusQueued}, o.Result.Status, "seed %d", seed)
			}
			require.NoError(t, p.s.Check(), "seed %d", seed)
		}
	}
}
