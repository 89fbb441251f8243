//go:build unix

package conformance

import (
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// addJob makes an acquire a tick.
func (s *subject) addJob(request fields, j *clientdriver.Job) {
	job := fields{
		"name": j.Name, "schedule": j.Schedule, "tz": j.TZ, "window_ms": j.WindowMillis, "days": j.Days,
		"attempts": j.Attempts, "force": j.Force, "clock_ms": time.Now().UnixMilli(), "caller": "any",
		"work": "(" + j.Argument + ")",
	}
	if j.TZ == jobZone {
		job["offset_s"] = jobZoneOffset.Seconds()
	}
	if field, drops := strings.CutPrefix(s.bug, "drops a job's "); drops {
		delete(job, field)
	}
	if s.bug == "takes either day for both" && j.Days != "" {
		job["days"] = "either"
	}
	if !j.Force && s.bug != "declares nothing" {
		s.send(fields{"op": "declare", "job": job}, nil)
	}
	request["job"] = job
	if s.bug == "only tries a job's lock" {
		request["wait_ms"] = 0
	}
}

// skipsTick responds to a tick whose result starts no run, and reports whether it has.
func (s *subject) skipsTick(h *hold, l line) bool {
	isStale := time.Now().UnixMilli() >= l.Tick.DeadlineMillis && !h.Job.Force
	switch {
	case l.Status == "not_due", l.Status != "ok" && s.bug == "swallows a tick's errors":
		s.respond(clientdriver.Response{ID: h.ID, NotDue: true})
	case l.Status == "bad_tick":
		s.respond(clientdriver.Response{ID: h.ID, Error: l.Status, Message: l.Error})
	case l.Status == "ok" && isStale && s.bug != "ignores deadlines":
		s.send(fields{"op": "release", "grant": l.Grant, "end": fields{"result": "not_started"}}, nil)
		s.respond(clientdriver.Response{ID: h.ID})
	default:
		return false
	}
	h.ended = true
	return true
}

// finishRun releases a job's grant with its result.
func (s *subject) finishRun(h *hold, r clientdriver.Request, answer func(bool)) {
	end := fields{"result": "ok"}
	if r.Fail != "" && s.bug != "reports only successes" || s.bug == "reports only failures" {
		end = fields{"result": "failed", "code": 1, "output": fmt.Sprintf("%.1024s", r.Fail)}
	}
	if r.Stop && s.bug != "takes a stop for a failure" {
		end = fields{"result": "stopped"}
	}
	h.running = false
	valid := s.check(h)
	if s.bug == "releases before its result" {
		s.releaseRetained(h)
	}
	if !valid && !s.retains(h) {
		s.reportLate(h, end, answer)
		return
	}
	h.ended, h.retained = true, time.Time{}
	if s.background && s.bug == "leaves a job's result pending" {
		answer(true)
		answer = func(bool) {}
	}
	s.reports++
	s.send(fields{"op": "release", "grant": h.result.Grant, "end": end}, func(l line) {
		s.reports--
		if l.Status == "ok" || l.Status == "ended" && s.bug == "takes ended for a release" {
			answer(valid)
		} else {
			s.reportLate(h, end, answer)
		}
	})
}

func (s *subject) reportLate(h *hold, end fields, answer func(bool)) {
	if s.bug == "never reports late" {
		answer(false)
		return
	}
	report := fields{"op": "report", "name": h.Job.Name, "token": h.result.Tokens[0], "secret": h.secret, "end": end}
	s.reports++
	s.send(report, func(l line) {
		s.reports--
		if l.Status == "ended" {
			s.reportLate(h, end, answer)
		} else {
			answer(false)
		}
	})
}
