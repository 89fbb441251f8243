package fsm

import "strings"

// Recovery from a backup carries over stored values, since a job that resumes needs its last
// checkpoint, and jobs, since their alarms would otherwise be silenced. They travel in the Body of
// OpRecover, after a mark that no keyspace request begins with. No value has an empty name, so the
// second mark is not the beginning of a list of values.
const storedMark, jobsMark = "\x00", "\x00\x00"

// Inheritance returns all stored values and jobs, split into bodies for OpRecover commands.
func (s *State) Inheritance() (bodies []string) {
	return append(encodeInherited(s.stored.Ascend, storedMark, codeStored),
		encodeInherited(s.jobs.Ascend, jobsMark, codeJob)...)
}

// encodeInherited starts a new body once one is a quarter full, which leaves room for the largest
// element.
func encodeInherited[E any, V ~func(*E) bool](
	all func(V), mark string, code func(*coder[string], *E),
) (bodies []string) {
	x := coder[string]{}
	flush := func() {
		if len(x.out) > 0 {
			bodies = append(bodies, mark+string(x.out))
		}
		x.out = x.out[:0]
	}
	all(func(e *E) bool {
		code(&x, e)
		if len(x.out) > KeyspaceSizeMax/4 {
			flush()
		}
		return true
	})
	flush()
	return bodies
}

// decodeInherited decodes one body from Inheritance, if it has the mark.
func decodeInherited[E any](body, mark string, code func(*coder[[]byte], *E)) (all []*E, ok bool) {
	if !strings.HasPrefix(body, mark) {
		return nil, false
	}
	x := coder[[]byte]{in: []byte(body[len(mark):]), reads: true} // its strings do not pin the entry
	for len(x.in) > 0 {
		all = append(all, read(&x, code))
	}
	return all, !x.bad
}

// inheritValues adds a lost cluster's values. Their timestamps mean nothing here, and are reset.
func (s *State) inheritValues(values []*stored) {
	for _, v := range values {
		v.at = s.now
		if v.token < s.gaps[0].To {
			s.putStored(v)
		}
	}
}

// inheritJobs adds a lost cluster's jobs. Their runs have lost their grants, and only their wall
// clock times still mean something.
func (s *State) inheritJobs(jobs []*Job) {
	for _, j := range jobs {
		j.Since.At = s.now
		for _, r := range j.Runs {
			if r.Running() {
				r.Result = RunLost
				r.Ended = r.Started
				r.grant = GrantRef{}
				j.Failures++
			}
			r.Started.At, r.Ended.At, r.overlapAt = s.now, s.now, 0
		}
		j.Runs = j.retain()
		s.putJob(j)
	}
}
