package fleet

import (
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

const (
	anyWarning  = `level=(WARN|ERROR)`
	unreachable = `failed to (heartbeat|appendEntries|make requestVote)`
	unavailable = `lockd is unavailable`
	// aftermath outlasts the delays with which the replicas report a problem.
	aftermath = 15 * time.Second
)

// Each case runs a fleet under load for minutes of virtual time, which takes seconds of CPU time.
var allCases = flag.Bool("all-cases", false, "run every case of the tests of warnings and of scaling")

// usualRoutines are those that run without -all-cases.
var usualRoutines = []string{"start 20s apart", "roll in place", "restart voter of 3 after 15s", "scale out and in"}

// Positions in service.byRole.
var roles = map[string]int{"leader": 0, "voter": 1, "standby": 3, "spare": 5}

// routines returns what happens to a fleet in which nothing fails.
func routines() map[string]func(*service) {
	all := map[string]func(*service){
		"start together": func(s *service) { s.grow(3) },
		"roll in place":  rollInPlace,
		"roll with surge": func(s *service) {
			s.grow(3)
			for _, old := range slices.Clone(s.all) {
				s.grow(1)
				s.stop(old)
			}
		},
		"stop in turn, leader first": func(s *service) { stopInTurn(s, 0, 1, 2) },
		"stop in turn, leader last":  func(s *service) { stopInTurn(s, 2, 1, 0) },
		"scale out and in": func(s *service) {
			s.grow(3)
			s.grow(2)
			s.stop(s.all[3:]...)
		},
		"scale in by two voters": func(s *service) {
			s.grow(5)
			s.stop(s.byRole()[:2]...)
		},
	}
	for _, gap := range []time.Duration{3 * time.Second, 20 * time.Second, 40 * time.Second} {
		all[fmt.Sprint("start ", gap, " apart")] = func(s *service) { startInTurn(s, gap, s.list) }
		all[fmt.Sprint("start listed ", gap/2, " apart")] = func(s *service) {
			configs := []Config{s.list(), s.list(), s.list()}
			startInTurn(s, gap/2, func() Config { return configs[len(s.all)] })
		}
	}
	for _, pause := range []time.Duration{time.Second, 15 * time.Second} {
		for role, i := range roles {
			all[fmt.Sprint("restart ", role, " of 6 after ", pause)] = func(s *service) {
				s.grow(6)
				restartAfter(s, pause, s.byRole()[i])
			}
			if i < votersDefault {
				all[fmt.Sprint("restart ", role, " of 3 after ", pause)] = func(s *service) {
					s.grow(3)
					restartAfter(s, pause, s.byRole()[i])
				}
			}
		}
		all[fmt.Sprint("restart all after ", pause)] = func(s *service) {
			s.grow(3)
			restartAfter(s, pause, s.byRole()...)
		}
	}
	return all
}

func startInTurn(s *service, gap time.Duration, next func() Config) {
	s.run(next())
	for range 2 {
		time.Sleep(gap)
		s.run(next())
	}
}

// stopInTurn is a full restart by a StatefulSet.
func stopInTurn(s *service, positions ...int) {
	s.grow(3)
	ranked := s.byRole()
	for _, i := range positions {
		s.stop(ranked[i])
	}
	startInTurn(s, 5*time.Second, func() Config { return s.relist(ranked[len(s.all)]) })
}

func rollInPlace(s *service) {
	s.grow(3)
	for _, r := range s.byRole() {
		restartAfter(s, 0, r)
		s.settle()
	}
}

func restartAfter(s *service, pause time.Duration, some ...*testReplica) {
	time.Sleep(5 * time.Second) // for the work to be under way
	s.stop(some...)
	time.Sleep(pause)
	for _, r := range some {
		s.restart(r)
	}
}

// Warnings and errors alert an operator, so a fleet in which nothing fails must log none.
func TestHealthyFleetLogsNoWarning(t *testing.T) {
	kit.Large(t)
	all, names := routines(), usualRoutines
	if *allCases {
		names = slices.Sorted(maps.Keys(all))
	}
	for _, name := range names {
		for _, keeps := range []bool{false, true} {
			bubble.Run(t, fmt.Sprint(name, ",DataDir=", keeps), func(t *testing.T) {
				s := newService(t, keeps)
				all[name](s)
				s.settle()
				time.Sleep(aftermath)
				s.token(s.all[0])
				wantNone(t, s.log.String(), anyWarning)
			})
		}
	}
}

// A crash is worth a warning, but only while it lasts, and only with its true cause.
func TestCrashWarnsOnlyWhileItLasts(t *testing.T) {
	kit.Large(t)
	victims, pauses := []string{"voter"}, []time.Duration{15 * time.Second}
	if *allCases {
		victims, pauses = append(victims, "leader"), append(pauses, time.Second)
	}
	for _, keeps := range []bool{false, true} {
		for _, role := range victims {
			for _, pause := range pauses {
				bubble.Run(t, fmt.Sprint(role, " for ", pause, ",DataDir=", keeps), func(t *testing.T) {
					s := newService(t, keeps)
					s.grow(3)
					time.Sleep(5 * time.Second)
					victim := s.byRole()[roles[role]]
					s.crash(victim)
					s.all = without(s.all, victim)
					time.Sleep(pause)
					whileDown := s.log.Take()
					require.Regexp(t, anyWarning+".*"+unreachable, whileDown)
					require.NotContains(t, whileDown, "MTU")
					s.restart(victim)
					s.settle()
					time.Sleep(aftermath)
					wantNone(t, s.log.String(), anyWarning)
				})
			}
		}
	}
}

func TestRealProblemsWarn(t *testing.T) {
	kit.Large(t)
	for name, problem := range map[string]struct {
		cause func(*service)
		want  string
	}{
		"a replica stays alone": {func(s *service) {
			s.run(s.list())
			time.Sleep(time.Minute)
			require.Regexp(s.t, `INFO.*lockd is starting.*found 1 of the 2 replicas`, s.log.String())
			time.Sleep(othersFor)
		}, unavailable + `.*found 1 of the 2 replicas`},
		"a voter stays stopped": {func(s *service) {
			s.grow(3)
			s.stop(s.byRole()[1])
			time.Sleep(time.Minute)
		}, unreachable},
		"a restarted voter crashes": {func(s *service) {
			s.grow(3)
			r := s.byRole()[1]
			s.stop(r)
			r = s.restart(r)
			s.settle()
			s.crash(r)
		}, unreachable},
		"two voters stop": {func(s *service) {
			s.grow(3)
			s.stop(s.byRole()[1:]...)
		}, unavailable},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := newService(t, true)
			problem.cause(s)
			time.Sleep(aftermath)
			require.Regexp(t, anyWarning+".*"+problem.want, s.log.String())
		})
	}
}

func TestLastReplicaWarnsOfLostValues(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, nil)
		r := f.start(1)[0]
		f.store(r)
		f.leave(r)
		require.Regexp(t, anyWarning+".*the last replica has left: stored values", f.log.String())
	})
}

func wantNone(t *testing.T, log, pattern string) {
	t.Helper()
	for _, line := range regexp.MustCompile(`.*(`+pattern+`).*`).FindAllString(log, -1) {
		t.Errorf("got %s; want no such line", line)
	}
}
