//go:build external

package stores

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

const expiries = 10

// The same holders and waiters live through ten expiries of their credentials, a new CA and a
// rolling restart. After each event, new locks must change hands too.
func TestMaintenance(t *testing.T) {
	rows := []struct {
		name  string
		start setup
	}{
		{"lockd", lockdSetup(3)},
		{"mirror", mirrorSetup(3, "--publish", published)},
		{"etcd-simple", etcdSetup(3, shortSimpleTokens)},
		{"etcd-jwt", etcdSetup(3, shortJWTs)},
		{"redis", redisSetup(redisProgram, "")},
		{"redis-redlock", redisSetup(redisProgram, "redlock")},
		{"redis-sentinel", redisSetup(redisProgram, "sentinel")},
		{"redis-cluster", redisSetup(redisProgram, "cluster")},
		{"valkey", redisSetup(valkeyProgram, "")},
		{"valkey-redlock", redisSetup(valkeyProgram, "redlock")},
		{"valkey-sentinel", redisSetup(valkeyProgram, "sentinel")},
		{"valkey-cluster", redisSetup(valkeyProgram, "cluster")},
	}
	const format = "%-16s %-16s %7v %11v %15v %11v %7v\n"
	reports := make([]string, len(rows))
	t.Cleanup(func() {
		heading := fmt.Sprintf(format,
			"store", "phase", "seconds", "locks lost", "waiters failed", "requests/s", "logins")
		t.Log("\n" + heading + strings.Join(reports, ""))
	})
	for i, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, row.start)
			phase := func(name string, work func()) {
				began, before := time.Now(), s.count()
				defer func() { // a phase that stops the test is reported too
					got, seconds := s.count().since(before), time.Since(began).Seconds()
					rate := fmt.Sprintf("%.1f", float64(got[requests]+got[commands])/seconds)
					reports[i] += fmt.Sprintf(format, row.name, name, int(seconds), s.lost, s.failed, rate, got[logins])
				}()
				work()
			}
			phase("idle", s.checkRenewed)
			phase("ten expiries", s.expireRepeatedly)
			phase("new CA", func() {
				s.authority.rotate(s.store)
				s.checkRenewed()
				s.handOver(s.contend())
			})
			phase("rolling restart", func() {
				s.store.restart(syscall.SIGTERM)
				s.checkRenewed()
				s.handOver(s.contend())
				s.handOver(s.contests)
			})
		})
	}
}

// checkRenewed checks the locks after their next renewal, at which a client learns of a loss.
func (s *scene) checkRenewed() {
	s.awaitRenewals(time.Now())
	s.check()
}

// expireRepeatedly lets acquires and renewals take turns in meeting an expired credential first.
func (s *scene) expireRepeatedly() {
	before := s.count()
	for i := range expiries {
		s.store.expire()
		if i%2 == 0 {
			s.handOver(s.contend())
		}
		s.checkRenewed()
	}
	if n, counted := s.count().since(before)[logins]; counted {
		assert.GreaterOrEqual(s.t, n, expiries, "logins, which show that credentials have expired")
	}
}
