//go:build external

package stores

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A chore is periodic work that an idle system is allowed to do.
type chore struct {
	period time.Duration
	cost   counts
	times  func(*scene) int // per period
}

func once(*scene) int        { return 1 }
func perClient(s *scene) int { return len(s.pulses) }
func perWaiter(s *scene) int { return len(s.contests) }

// An idle system does nothing but its chores: at first, once credentials have expired, and after a
// crash of the servers.
func TestIdle(t *testing.T) {
	entry, request := counts{entries: 1, commands: 1}, counts{requests: 1}
	var (
		renewals = []chore{{renewalPeriod, entry, perClient}}
		// A pool opens another connection when more requests overlap than ever before.
		growth = chore{time.Hour, counts{logins: 1, requests: 3}, once}
		redis  = []chore{
			{renewalPeriod, request, perClient},
			{500 * time.Millisecond, request, perWaiter},
			{3 * time.Second, request, perClient}, // its subscription
			growth,
		}
		// etcd also counts the end of the renewal's stream as a message.
		etcd = []chore{{renewalPeriod, counts{requests: 4}, perClient}}
		// Each renewal finds its token expired: it is refused, and logs in.
		expiring = slices.Concat(etcd, []chore{{renewalPeriod, counts{requests: 2, logins: 1}, perClient}})
		mirror   = slices.Concat(renewals, []chore{
			{time.Second, request, once},      // the probe
			{time.Second, request, once},      // the check for lost data
			{20 * time.Second, request, once}, // the refresh
			growth,
		})
	)
	for _, row := range []struct {
		name   string
		start  setup
		chores []chore
	}{
		{"mem", startMem, renewals},
		{"local", startLocal, nil},
		{"lockd", lockdSetup(3), renewals},
		{"redis", redisSetup(redisProgram, ""), redis},
		{"etcd", etcdSetup(1, defaultTokens), etcd},
		{"etcd-simple", etcdSetup(1, shortSimpleTokens), expiring},
		{"etcd-jwt", etcdSetup(1, shortJWTs), expiring},
		{"mirror-publish", mirrorSetup(1, "--publish", published), mirror},
		{"mirror-publish-all", mirrorSetup(1, "--publish", "*"), mirror},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, row.start)
			s.checkIdle("at first", row.chores)
			s.store.expire()
			s.awaitLogins()
			s.contests = append(s.contests, s.contend()...) // beside waits that began with the old credentials
			s.checkIdle("after the expiry", row.chores)
			s.store.restart(os.Kill)
			s.checkIdle("after the restart", row.chores)
			s.handOver(s.contests)
		})
	}
}

// awaitLogins waits until both clients use new credentials. A lockd client reports refusals while a
// stalled host keeps it from reconnecting.
func (s *scene) awaitLogins() {
	ctx := storetest.Context(s.t)
	for _, c := range []*lockapi.Client{s.holder, s.waiter} {
		kit.WaitFor(s.t, "a client logs in", func() bool {
			_, err := c.Inspect(ctx, "any")
			return err == nil
		})
	}
}

// checkIdle requires an interval in which both clients renew, and nothing exceeds the chores. A
// stalled host causes retries and elections, and reconnecting takes requests. Those end and a busy
// loop does not, so it tries several intervals.
func (s *scene) checkIdle(phase string, chores []chore) {
	const intervalsMax, intervalMin = 6, 3 * time.Second
	var wrong []string
	for range intervalsMax {
		time.Sleep(time.Second) // leaves out the end of the previous step, which would cost an interval
		began := time.Now()
		before := s.count()
		counting := time.Now()
		time.Sleep(intervalMin)
		s.awaitRenewals(counting)
		got := s.count().since(before)
		elapsed := time.Since(began)
		s.t.Logf("%s, in %.1f s: %v", phase, elapsed.Seconds(), got)
		s.check()
		if wrong = s.judge(got, elapsed, chores); len(wrong) == 0 {
			return
		}
	}
	s.t.Errorf("%s: %s", phase, strings.Join(wrong, "; "))
}

// judge describes the counts that the chores do not explain. The first chore is the renewal, which
// must have been counted.
func (s *scene) judge(got counts, elapsed time.Duration, chores []chore) (wrong []string) {
	allowed := counts{}
	for _, c := range chores {
		for name, cost := range c.cost {
			allowed[name] += cost * c.times(s) * int(elapsed/c.period+1)
		}
	}
	for name, n := range got {
		if n > allowed[name] {
			wrong = append(wrong, fmt.Sprintf("got %d %s, want at most %d", n, name, allowed[name]))
		}
		if n <= 0 && len(chores) > 0 && chores[0].cost[name] > 0 {
			wrong = append(wrong, fmt.Sprintf("got no %s, want those of the renewals", name))
		}
	}
	return wrong
}
