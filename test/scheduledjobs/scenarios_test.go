//go:build linux

package scheduledjobs

import (
	"errors"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

const failure = "the disk is full"

// scenarios bring about the table's rows.
var scenarios = map[string]func(*scene) ending{
	"success": func(s *scene) ending { return s.finish(clientdriver.Request{Grant: s.start()}) },
	"failure": func(s *scene) ending { return s.finish(clientdriver.Request{Grant: s.start(), Fail: failure}) },
	"stop": func(s *scene) ending {
		return s.finish(clientdriver.Request{Grant: s.start(), Fail: failure, Stop: true})
	},
	"time limit": func(s *scene) ending {
		return s.run(nil, []string{"--tz=UTC", "--max-run=1ms"}, "sleep", "600")
	},
	"lock lost": func(s *scene) ending {
		work := s.start()
		s.revoke(work)
		return s.finish(clientdriver.Request{Grant: work, Fail: failure})
	},
	"success, lock lost": successAfterLoss,
	"crash":              crash,

	"done": func(s *scene) ending {
		s.rivalRuns(nil)
		return s.refused(s.tick())
	},
	"claimed": func(s *scene) ending {
		_, err := s.rivalTicks(0)
		require.NoError(s.t, err)
		return s.refused(s.tick())
	},
	"skipped": skipped,
	"predates": func(s *scene) ending {
		s.job.WindowMillis = time.Minute.Milliseconds()
		return s.refused(s.tick())
	},

	"due": func(s *scene) ending {
		s.job.Schedule = "@every 1s" // whenever the tick comes, a window is open, and about to end
		s.rivalHolds()
		return s.refused(s.tick())
	},
	"late grant": lateGrant,
	"closed": func(s *scene) ending {
		s.rivalRuns(errors.New(failure))
		s.job.WindowMillis = time.Minute.Milliseconds()
		return s.refused(s.tick())
	},
	"exhausted": func(s *scene) ending {
		s.job.Attempts = 1
		s.rivalRuns(errors.New(failure))
		return s.refused(s.tick())
	},
	"forgotten": forgotten,

	"other_work": func(s *scene) ending {
		s.job.Argument = "acme"
		s.finish(clientdriver.Request{Grant: s.start()})
		s.job.Argument = "globex"
		return s.refused(s.tick())
	},
	"skewed": func(s *scene) ending {
		s.moveTo(s.wrongClocks, ttl)
		return s.refused(s.tick())
	},
	"future": func(s *scene) ending {
		s.moveTo(s.wrongClocks, ttl)
		s.rivalRuns(nil)
		return s.refused(s.tick())
	},
	"bad_expression": func(s *scene) ending {
		s.job.Schedule = "at night"
		return s.refused(s.tick())
	},
	"bad_tz": func(s *scene) ending {
		s.job.TZ = "Europe/Atlantis"
		return s.refused(s.tick())
	},
	"two zones":  func(s *scene) ending { return s.run([]string{"TZ=Pacific/Marquesas"}, nil, "true") },
	"no command": func(s *scene) ending { return s.run(nil, []string{"--tz=UTC"}, "no-such-command") },
	"outage": func(s *scene) ending {
		s.process = s.client.start(s.t, porttest.Addresses(s.t, 1)[0], time.Second)
		s.waitMillis = 100
		return s.refused(s.tick())
	},
}

// shortTTL is for a session that must expire.
const shortTTL = 4 * time.Second

func crash(s *scene) ending {
	s.moveTo(s.node, shortTTL)
	s.start()
	s.process.Kill()
	return ending{noEnding, noEnding}
}

// successAfterLoss pauses lockd run for longer than its lease, while its command finishes. A
// command that it terminates has not succeeded.
func successAfterLoss(s *scene) ending {
	if s.client.command == nil {
		work := s.start()
		s.revoke(work)
		return s.finish(clientdriver.Request{Grant: work})
	}
	script := fmt.Sprintf(`kill -STOP $PPID; setsid -f sh -c "sleep %v; kill -CONT $PPID"`, shortTTL.Seconds())
	return s.run(nil, []string{"--tz=UTC", "--ttl", shortTTL.String()}, "sh", "-c", script)
}

func skipped(s *scene) ending {
	s.job.Schedule = "@every 1s"
	g, err := s.rivalTicks(time.Hour)
	for errors.Is(err, lockapi.ErrNotAcquired) { // the grant came after its second
		require.NoError(s.t, s.node.rival.ForgetJob(s.t.Context(), s.job.Name))
		g, err = s.rivalTicks(time.Hour)
	}
	require.NoError(s.t, err)
	time.Sleep(time.Until(g.Slot().Add(time.Second)))
	return s.refused(s.tick())
}

// lateGrant pauses a tick that waits. It starts over, with a longer window, if it was too slow.
func lateGrant(s *scene) ending {
	s.moveTo(s.node, ttl)
	for left := time.Second; ; left *= 2 {
		s.job.Name += "+"
		g, deadline := s.rivalHolds(), time.Now().Add(left)
		s.job.WindowMillis = deadline.Sub(s.slot).Milliseconds()
		call := s.tick()
		if !s.waits(call) {
			continue
		}
		require.NoError(s.t, s.process.Pause())
		require.NoError(s.t, g.Release(s.t.Context()))
		isGranted := s.inspect().HolderCount > 0
		time.Sleep(time.Until(deadline))
		require.NoError(s.t, s.process.Resume())
		if e := s.refused(call); isGranted {
			return e
		}
	}
}

func forgotten(s *scene) ending {
	s.rivalHolds()
	call := s.tick()
	require.True(s.t, s.waits(call), "the tick must wait for its lock")
	kit.WaitFor(s.t, "a library's declaration, which would create the job again", func() bool {
		view, err := s.node.backend.Inspect(s.t.Context(), backend.Query{Jobs: true, Name: s.job.Name, Limit: 1})
		require.NoError(s.t, err)
		return s.client.command != nil || view.Jobs[0].Declared != 0
	})
	require.NoError(s.t, s.node.rival.ForgetJob(s.t.Context(), s.job.Name))
	return s.refused(call)
}
