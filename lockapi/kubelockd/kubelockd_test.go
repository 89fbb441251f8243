package kubelockd_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/kubelockd"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

const name = "operator"

type timing struct{ lease, renew, retry time.Duration }

// An election runs client-go's electors in virtual time, and fails its test if two lead.
type election struct {
	*locktest.Service
	leader atomic.Pointer[candidate]
}

type candidate struct {
	*kubelockd.Lock
	client *lockapi.Client
	stop   func()
}

// elect returns once the first of three candidates leads.
func elect(t *testing.T, times timing, release bool) (*election, *candidate) {
	e := &election{Service: locktest.New(t)}
	for range 3 {
		ctx, stop := context.WithCancel(klog.NewContext(t.Context(), klog.Logger{}))
		client := e.ClientWith(lockapi.Options{TTL: 2 * time.Second})
		c := &candidate{kubelockd.New(client, name), client, stop}
		go leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock: c, LeaseDuration: times.lease, RenewDeadline: times.renew, RetryPeriod: times.retry,
			ReleaseOnCancel: release,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(ctx context.Context) {
					if e.leader.Swap(c) != nil {
						t.Error("two leaders")
					}
					<-ctx.Done()
					e.leader.CompareAndSwap(c, nil)
				},
				OnStoppedLeading: func() {},
			},
		})
		synctest.Wait()
	}
	require.NotNil(t, e.leader.Load(), "no first leader")
	return e, e.leader.Load()
}

func TestNeverTwoLeaders(t *testing.T) {
	faults := map[string]func(*election, *candidate){
		"partition":       func(e *election, c *candidate) { e.Partition(c.client) },
		"closed client":   func(_ *election, c *candidate) { _ = c.client.Close(context.Background()) },
		"stopped elector": func(_ *election, c *candidate) { c.stop() },
		"unnoticed forced release": func(e *election, c *candidate) {
			e.Partition(c.client)
			e.Lose(name)
		},
	}
	for what, fault := range faults {
		for _, times := range []timing{
			{15 * time.Second, 10 * time.Second, 2 * time.Second},
			{60 * time.Second, 59 * time.Second, 49 * time.Second}, // the longest that client-go accepts
			{60 * time.Second, 59 * time.Second, 15 * time.Second},
			{999 * time.Millisecond, 990 * time.Millisecond, 100 * time.Millisecond},
		} {
			t.Run(fmt.Sprint(what, "/", times.lease, times.renew, times.retry), func(t *testing.T) {
				for round := range 20 { // the candidates poll at random times
					synctest.Test(t, func(t *testing.T) {
						e, first := elect(t, times, round%2 == 0)
						settled := 3 * times.lease * time.Duration(min(round%3, 1)) // or its timings are still unknown
						time.Sleep(settled + times.retry*time.Duration(round)/10 + time.Millisecond)
						require.Same(t, first, e.leader.Load(), "a healthy leader was replaced")
						fault(e, first)
						time.Sleep(2*times.lease*10/9 + 5*times.retry + 5*time.Second)
						next := e.leader.Load()
						require.NotNil(t, next, "no leader with a higher token")
						require.Greater(t, next.Token(), first.Token(), "no leader with a higher token")
					})
				}
			})
		}
	}
}

// The term is LeaseDuration, unless a leader whose clock counts only nine tenths of the other
// candidates' could outlast that.
func TestTerm(t *testing.T) {
	for times, term := range map[timing]time.Duration{
		{15 * time.Second, 10 * time.Second, 2 * time.Second}:    15 * time.Second,
		{137 * time.Second, 107 * time.Second, 26 * time.Second}: 149 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			e, first := elect(t, times, false)
			time.Sleep(times.lease)
			record, _, err := kubelockd.New(e.Client(), name).Get(t.Context())
			require.NoError(t, err)
			got := time.Duration(record.LeaseDurationSeconds) * time.Second
			require.Greater(t, got*9/10, times.retry+times.renew,
				fmt.Sprint("a slow leader outlasts its term of ", got))
			require.Equal(t, term, got)
			e.Partition(first.client)
			const jitter = 2.2 // a candidate polls to see the last renewal, and again after the term
			time.Sleep(term + time.Duration(2*jitter*float64(times.retry)))
			next := e.leader.Load()
			require.NotNil(t, next, "no successor after the term")
			require.NotSame(t, first, next, "no successor after the term")
		})
	}
}

// forgetful is a backend that refuses values which must be kept, like a fleet without a DataDir.
type forgetful struct{ backend.Backend }

func (forgetful) Forgets() string { return "it forgets" }

func TestRecordMayBeLost(t *testing.T) {
	service := mem.New()
	defer service.Close()
	client, err := lockapi.New(forgetful{service}, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	lock := kubelockd.New(client, name)
	record := resourcelock.LeaderElectionRecord{HolderIdentity: lock.Identity(), LeaseDurationSeconds: 60}
	require.NoError(t, lock.Create(t.Context(), record))
	stored, err := client.Load(t.Context(), name)
	require.NoError(t, err)
	require.Contains(t, stored.Value, lock.Identity())
}

func TestLeaderOutlastsSlowResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := mem.New()
		defer service.Close()
		link := slowResponses{service, new(atomic.Int64)}
		client, err := lockapi.New(link, lockapi.Options{TTL: 5 * time.Minute})
		require.NoError(t, err)
		defer client.Close(t.Context())
		ctx, stop := context.WithCancel(klog.NewContext(t.Context(), klog.Logger{}))
		stopped := make(chan struct{})
		go leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock:          kubelockd.New(client, name),
			LeaseDuration: 137 * time.Second, RenewDeadline: 107 * time.Second, RetryPeriod: 26 * time.Second,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) {},
				OnStoppedLeading: func() { close(stopped) },
			},
		})
		for _, delay := range []time.Duration{0, 2500 * time.Millisecond, 15 * time.Second, 0} {
			link.delay.Store(int64(delay))
			time.Sleep(10 * time.Minute)
			select {
			case <-stopped:
				t.Fatalf("responses that take %v have deposed the leader", delay)
			default:
			}
		}
		stop()
		<-stopped
	})
}

func TestLeaderOutlastsItsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, first := elect(t, timing{15 * time.Second, 10 * time.Second, 2 * time.Second}, true)
		e.Partition(first.client)
		time.Sleep(5 * time.Second)
		e.Heal(first.client)
		time.Sleep(time.Minute)
		require.Same(t, first, e.leader.Load(), "an outage below RenewDeadline replaced the leader")
	})
}

func renew(t *testing.T, l *kubelockd.Lock) error {
	return l.Update(t.Context(), resourcelock.LeaderElectionRecord{HolderIdentity: l.Identity(), LeaseDurationSeconds: 15})
}

func TestLeaderKeepsItsTokenThroughAnOutage(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		client, _ := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{})
		leader, standby := kubelockd.New(client, name), kubelockd.New(other, name)
		require.NoError(t, renew(t, leader))
		token := leader.Token()
		w.Outage()()
		require.ErrorIs(t, renew(t, standby), lockapi.ErrNotAcquired)
		require.NoError(t, renew(t, leader))
		require.Equal(t, token, leader.Token())

		w.Outage()() // client-go gives up, and renews no more
		time.Sleep(time.Minute)
		w.WantIdle(name)
	})
}

func TestRenewalAfterGet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		first, second := kubelockd.New(locks.Client(), name), kubelockd.New(locks.Client(), name)
		require.NoError(t, renew(t, first))
		_, _, err := second.Get(t.Context())
		require.NoError(t, err)
		time.Sleep(time.Minute)
		require.NoError(t, renew(t, first))
		locks.Lose(name)
		require.ErrorIs(t, renew(t, second), lockapi.ErrNotAcquired)
	})
}

func TestShutdownDuringRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		client := locks.Client()
		first, second := kubelockd.New(client, name), kubelockd.New(locks.Client(), name)
		require.NoError(t, renew(t, first))
		locks.Partition(client)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		require.ErrorIs(t, first.Update(ctx, resourcelock.LeaderElectionRecord{HolderIdentity: first.Identity()}),
			context.Canceled)
		locks.Heal(client)
		require.NoError(t, first.Update(t.Context(), resourcelock.LeaderElectionRecord{}))
		require.NoError(t, renew(t, second), "after the leader has stepped down")
	})
}

// slowResponses delays each response after its command has taken effect.
type slowResponses struct {
	backend.Backend
	delay *atomic.Int64
}

func (s slowResponses) Do(ctx context.Context, c api.Command) (api.Result, error) {
	defer time.Sleep(time.Duration(s.delay.Load()))
	return s.Backend.Do(ctx, c)
}

func TestLateResponseIsNoRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := mem.New()
		defer service.Close()
		link := slowResponses{service, new(atomic.Int64)}
		link.delay.Store(int64(3 * time.Second))
		client, err := lockapi.New(link, lockapi.Options{TTL: time.Minute})
		require.NoError(t, err)
		defer client.Close(t.Context())
		lock := kubelockd.New(client, name)
		require.Error(t, renew(t, lock), "a late response counts as a renewal")
		require.Error(t, lock.Update(t.Context(), resourcelock.LeaderElectionRecord{}),
			"a leader that might still be working has stepped down")
		record, _, err := lock.Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, lock.Identity(), record.HolderIdentity, "the record does not name the leader")
	})
}

// An elector with a RenewDeadline of 14 s and a RetryPeriod of 10 s is elected twice in a row. It
// has then shown no pause between two renewals.
func TestSecondElectionKeepsTheLongTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		client := locks.Client()
		lock := kubelockd.New(client, name)
		update := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 14*time.Second)
			defer cancel()
			return lock.Update(ctx, resourcelock.LeaderElectionRecord{HolderIdentity: lock.Identity(), LeaseDurationSeconds: 15})
		}
		require.NoError(t, renew(t, lock))
		locks.Partition(client)
		require.Error(t, update(), "a renewal succeeds in a partition")
		locks.Heal(client)
		require.NoError(t, renew(t, lock))
		require.NoError(t, update())
		record, _, err := lock.Get(t.Context())
		require.NoError(t, err)
		require.Greater(t, record.LeaseDurationSeconds, 24)
	})
}
