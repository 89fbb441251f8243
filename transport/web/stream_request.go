package web

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An openRequest is the first line of a stream.
type openRequest struct {
	Op string `json:"op"`
	sessionRequest
	Cluster string        `json:"cluster"`
	Secret  string        `json:"secret"`
	Session api.SessionID `json:"session,string"`
	Seen    api.EventID   `json:"seen"`
	Stamp   stamp         `json:"stamp"`
}

// parseOpen returns the OpOpen for the first line, without its nonce, and the client's cluster. If
// Session is set, the session exists.
func parseOpen(line []byte) (c api.Command, cluster string, err error) {
	q := openRequest{sessionRequest: sessionRequest{TTLMillis: backend.DefaultTTL.Milliseconds()}}
	err = decodeLine(line, &q)
	ttl, ttlErr := q.validate()
	secret, secretErr := hex.DecodeString(q.Secret)
	switch err := cmp.Or(err, ttlErr); {
	case q.Op != "open":
		return api.Command{}, "", invalid(`the first line must have "op":"open"`)
	case err != nil:
		return api.Command{}, "", err
	case secretErr != nil || len(secret) != len(api.Secret{}):
		return api.Command{}, "", invalid(api.LimitSecret.String() + ", in hexadecimal")
	case q.Session == 0 && (q.Seen != 0 || q.Stamp != 0):
		return api.Command{}, "", invalid("stamp or seen needs a session")
	}
	return api.Command{
		Op: api.OpOpen, Secret: api.Secret(secret), TTL: api.Duration(ttl), Label: cmp.Or(q.Label, "http"),
		Session: q.Session, Seen: q.Seen, Observed: api.Instant(q.Stamp),
	}, q.Cluster, nil
}

// A streamRequest is any later line.
type streamRequest struct {
	Op   string      `json:"op"`
	ID   api.Seq     `json:"id"`
	Mark api.Seq     `json:"mark"`
	Seen api.EventID `json:"seen"`

	Locks         []streamLock `json:"locks"`
	WaitMillis    int64        `json:"wait_ms"`
	MaxHoldMillis int64        `json:"max_hold_ms"`
	MinHoldMillis int64        `json:"min_hold_ms"`
	Owner         string       `json:"owner"`
	Candidate     string       `json:"candidate"`
	Who           string       `json:"who"`
	Why           string       `json:"why"`
	Salt          uint32       `json:"salt"`
	Within        []string     `json:"within"`
	Target        api.Seq      `json:"target"`
	Grant         api.GrantID  `json:"grant,string"`
	Void          bool         `json:"void"`
	Frees         bool         `json:"frees"`
	Resume        bool         `json:"resume"`
	HoldKey       string       `json:"hold_key"`
	Stage         api.Stage    `json:"stage"`
	Name          string       `json:"name"`
	Names         []string     `json:"names"`
	Brief         bool         `json:"brief"`
	Value         string       `json:"value"`
	Base64        []byte       `json:"value_base64"`

	Job    *streamJob `json:"job"`
	End    *streamEnd `json:"end"`
	Token  api.Token  `json:"token,string"`
	Secret string     `json:"secret"`
}

type streamLock struct {
	Name string `json:"name"`
	modeRequest
}

var errLongLine = notUnderstood(fmt.Sprintf("a line exceeds %d bytes", streamLineSizeMax))

// decodeLine decodes a line into the struct to. After an unknown field, to still has the others.
func decodeLine(line []byte, to any) error {
	if len(line) > streamLineSizeMax {
		return errLongLine
	}
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	switch err := d.Decode(to); {
	case isUnknownField(err):
		return notUnderstood(err.Error())
	case err != nil:
		return invalid("invalid line: " + explainJSON(err, to, "session and grant"))
	case !utf8.Valid(line) || len(bytes.TrimSpace(line[d.InputOffset():])) > 0:
		return invalid("a line must be one JSON object, in UTF-8")
	}
	return nil
}

// leadingID returns the id in the beginning of a request, or 0.
func leadingID(start []byte) (id api.Seq) {
	d := json.NewDecoder(bytes.NewReader(start))
	if first, _ := d.Token(); first != json.Delim('{') {
		return 0
	}
	for d.More() {
		key, err := d.Token()
		var value json.RawMessage
		if err != nil || d.Decode(&value) != nil {
			return 0
		}
		if key == "id" && d.More() { // otherwise the number might be cut off
			_ = json.Unmarshal(value, &id) // it stays 0
			return id
		}
	}
	return 0
}

// command translates a request. Every node must derive the same command from the same line, because
// a retry with other content ends the session.
func (q *streamRequest) command(session api.SessionID, proof uint64) (api.Command, error) {
	c := api.Command{Session: session, Seq: q.ID, Mark: q.Mark, Seen: q.Seen}
	hold, err := milliseconds(q.MaxHoldMillis, time.Duration(api.MaxHoldMax), api.LimitMaxHold.String())
	switch q.Op {
	case "acquire":
		least, leastErr := milliseconds(q.MinHoldMillis, time.Duration(api.MaxHoldMax), api.LimitMinHold.String())
		c.Op = api.OpAcquire
		c.MaxHold, c.MinHold = api.Duration(hold), api.Duration(least)
		err = cmp.Or(err, leastErr, q.addLocks(&c), q.addOwner(&c), q.addWait(&c, proof), q.addJob(&c))
		c.Salt = q.Salt
		c.Resume, c.HoldKey, c.Stage = q.Resume, q.HoldKey, q.Stage
	case "detach":
		c.Op, c.Grant, c.MaxHold = api.OpDetach, q.Grant, api.Duration(hold)
		err = cmp.Or(err, q.addTicket(&c))
	case "finish":
		c.Op = api.OpFinish
		err = cmp.Or(err, q.addTicket(&c))
	case "release":
		c.Op, c.Grant = api.OpRelease, q.Grant
		c.Void, c.Frees = q.Void, q.Frees
		err = cmp.Or(err, q.addEnd(&c))
	case "report":
		c.Op = api.OpJob
		err = cmp.Or(err, q.addReport(&c))
	case "declare":
		c.Op = api.OpJob
		err = cmp.Or(err, q.addDeclaration(&c))
	case "watch":
		c.Op, c.Grant = api.OpKeep, q.Grant
	case "store":
		c.Op = api.OpStore
		err = cmp.Or(err, q.addValue(&c, proof))
	case "extend":
		c.Op = api.OpExtend
		c.Grant = q.Grant
		c.MaxHold = api.Duration(hold)
	case "abandon":
		c.Op, c.Target = api.OpAbandon, q.Target
	case "renew":
		c.Op = api.OpRenew
	case "close":
		c.Op = api.OpClose
	default:
		err = notUnderstood("op must be acquire, abandon, release, detach, finish, extend, watch, store, declare, " +
			"report, inspect, renew or close")
	}
	return c, err
}

// addLocks adds an acquire's locks.
func (q *streamRequest) addLocks(c *api.Command) (err error) {
	if len(q.Locks) == 0 || len(q.Locks) > api.SpecsMax {
		return invalid(api.LimitSpecs.String())
	}
	c.Specs = make([]api.LockSpec, len(q.Locks))
	for i := 0; i < len(q.Locks) && err == nil; i++ {
		c.Specs[i], err = q.Locks[i].lockSpec(q.Locks[i].Name)
	}
	return err
}

// addTicket adds the ticket of a detach or a finish.
func (q *streamRequest) addTicket(c *api.Command) error {
	names := q.Names
	switch {
	case len(names) == 0:
		names = []string{q.Name}
	case q.Name != "":
		return invalid("use either name or names, not both")
	}
	for _, name := range names {
		c.Specs = append(c.Specs, api.LockSpec{Name: name})
	}
	c.HoldKey, c.Stage = q.HoldKey, q.Stage
	return nil
}

// addOwner adds an acquire's owner. Unless the client names one, it is unique, even with a note:
// otherwise the session's acquires would re-enter each other's locks.
func (q *streamRequest) addOwner(c *api.Command) error {
	hasNote, named := q.Who != "" || q.Why != "", cmp.Or(q.Owner, q.Candidate)
	switch {
	case strings.HasPrefix(named, admin.OwnerPrefix):
		return invalid(fmt.Sprintf("an owner must not begin with %q", admin.OwnerPrefix))
	case q.Owner != "" && q.Candidate != "":
		return invalid("use either owner or candidate, not both")
	case hasNote && named != "":
		return invalid("who and why cannot be used with owner or candidate")
	case strings.Contains(q.Who, "\x00") || strings.Contains(q.Why, "\x00"):
		return invalid("who and why must not contain NUL")
	}
	c.Owner = cmp.Or(named, admin.OwnerPrefix+"1."+strconv.FormatUint(uint64(q.ID), 10))
	if hasNote {
		c.Owner = admin.NotedOwner(c.Owner, q.Who, q.Why)
	}
	return nil
}

// addValue adds a store's lock and value, and the grant that holds the lock.
func (q *streamRequest) addValue(c *api.Command, proof uint64) error {
	c.Body = cmp.Or(q.Value, string(q.Base64))
	switch {
	case !api.ValidName(q.Name):
		return invalid(api.LimitName.String())
	case q.Value != "" && len(q.Base64) > 0:
		return invalid("use either value or value_base64, not both")
	case len(c.Body) > api.StoredSizeMax:
		return invalid(api.LimitStored.String())
	}
	c.Specs = []api.LockSpec{{Name: q.Name}}
	c.Within = []api.GrantRef{{Session: c.Session, Grant: q.Grant, Proof: proof}}
	return nil
}

// addWait adds how long an acquire waits, and the grants that stay held meanwhile.
func (q *streamRequest) addWait(c *api.Command, proof uint64) error {
	c.Wait = api.Forever
	if q.WaitMillis != -1 {
		wait, err := milliseconds(q.WaitMillis, time.Duration(api.WaitMax), "wait_ms must be -1, or 0 to a year")
		if err != nil {
			return err
		}
		c.Wait = api.Duration(wait)
	}
	if len(q.Within) > api.WithinMax {
		return invalid(api.LimitWithin.String())
	}
	for _, text := range q.Within {
		if id, isOwn := parseID(text); isOwn {
			c.Within = append(c.Within, api.GrantRef{Session: c.Session, Grant: api.GrantID(id), Proof: proof})
			continue
		}
		if strings.Count(text, ":") != 2 || strings.ContainsFunc(text, unicode.IsSpace) {
			return invalid("within must list grants, or the words of a chain")
		}
		c.Within = append(c.Within, backend.ParseChain(text)...) // a malformed one proves nothing
	}
	// An owner that holds nothing yet can still get another lock while this acquire waits.
	c.Detect = len(c.Within) > 0 || q.Owner != "" && c.Wait != 0
	return nil
}

// A streamJob makes an acquire a run of a job.
type streamJob struct {
	Name          string `json:"name"`
	Host          string `json:"host"`
	MaxRunMillis  int64  `json:"max_run_ms"`
	Schedule      string `json:"schedule"`
	TZ            string `json:"tz"`
	WindowMillis  int64  `json:"window_ms"`
	Days          string `json:"days"`
	Attempts      int    `json:"attempts"`
	OffsetSeconds *int32 `json:"offset_s"`
	Caller        string `json:"caller"`
	Work          string `json:"work"`
	Force         bool   `json:"force"`
	CatchUp       bool   `json:"catch_up"`
	ClockMillis   int64  `json:"clock_ms"`
}

// A streamEnd says how a run ended.
type streamEnd struct {
	Result     string `json:"result"`
	Code       uint8  `json:"code"`
	Output     string `json:"output"`
	TookMillis int64  `json:"took_ms"`
}

// A streamTick is the part of a result that concerns a scheduled job.
type streamTick struct {
	Verdict  string `json:"verdict"`
	Slot     int64  `json:"slot_ms"`
	Deadline int64  `json:"deadline_ms"`
	Next     int64  `json:"next_ms"`
	Cause    string `json:"cause,omitempty"`
}

// newStreamTick returns nil unless the result is a tick's.
func newStreamTick(r *api.Result) *streamTick {
	t, is := r.Tick()
	if !is {
		return nil
	}
	const unit = api.WallTime(time.Millisecond)
	return &streamTick{
		Verdict: t.Verdict.String(), Slot: int64(t.Slot.At / unit), Deadline: int64(t.Slot.Deadline / unit),
		Next: int64(t.Slot.Next / unit), Cause: t.Cause,
	}
}

// addJob adds an acquire's job, if any.
func (q *streamRequest) addJob(c *api.Command) error {
	j := q.Job
	if j == nil {
		return nil
	}
	if !api.ValidName(j.Name) {
		return invalid("the job's " + api.LimitName.String())
	}
	maxRun, err := milliseconds(j.MaxRunMillis, time.Duration(api.JobIntervalMax), api.LimitJobInterval.String())
	tick, tickErr := j.tick()
	fit := func(text string, size int) string { return strings.ToValidUTF8(text[:min(len(text), size)], "") }
	c.Job = &api.JobReport{Name: j.Name, Tick: tick, RunTerms: api.RunTerms{MaxRun: api.Duration(maxRun)}}
	c.Job.Origin = api.Origin{
		Host: fit(j.Host, api.LabelSizeMax), Who: fit(q.Who, api.LabelSizeMax), Why: fit(q.Why, api.RunWhySizeMax),
	}
	return cmp.Or(err, tickErr)
}

// tick returns nil if the job has no schedule.
func (j *streamJob) tick() (*api.Tick, error) {
	isSpecial := j.Force || j.CatchUp
	switch {
	case j.Schedule == "" && (j.TZ != "" || j.WindowMillis != 0 || j.Days != "" || j.Attempts != 0 || isSpecial):
		return nil, invalid("tz, window_ms, days, attempts, force and catch_up need a schedule")
	case j.Schedule == "":
		return nil, nil
	case j.Force && j.CatchUp:
		return nil, invalid("set either force or catch_up, not both")
	case j.ClockMillis == 0:
		return nil, invalid("a schedule needs clock_ms")
	case j.Attempts < 0 || j.Attempts > math.MaxUint8:
		return nil, invalid("attempts must be 1 to 255")
	}
	days, known := map[string]api.Days{"": 0, "either": api.DaysEither, "both": api.DaysBoth}[j.Days]
	if !known {
		return nil, invalid("days must be either or both")
	}
	var offset api.Offset
	if j.OffsetSeconds != nil {
		offset = api.Offset{Seconds: *j.OffsetSeconds, Known: true}
	}
	within, err := milliseconds(j.WindowMillis, time.Duration(api.JobIntervalMax), api.LimitSchedule.String())
	clock, clockErr := milliseconds(j.ClockMillis, math.MaxInt64, "clock_ms must be milliseconds since 1970")
	return &api.Tick{
		Schedule: api.Schedule{Expression: j.Schedule, TZ: j.TZ, Days: days, Window: api.Duration(within)},
		At:       api.WallTime(clock), Offset: offset, Force: j.Force, CatchUp: j.CatchUp, Attempts: uint8(j.Attempts),
		Caller: api.HashText(j.Caller), Work: api.HashText(j.Work),
	}, cmp.Or(err, clockErr)
}

// addDeclaration adds the job that a client declares.
func (q *streamRequest) addDeclaration(c *api.Command) error {
	if q.Job == nil || q.Job.Schedule == "" {
		return invalid("declare needs a job with a schedule")
	}
	if err := q.addJob(c); err != nil {
		return err
	}
	c.Job.Action = api.JobDeclare
	return nil
}

// addEnd adds the end of a run, if any.
func (q *streamRequest) addEnd(c *api.Command) error {
	e := q.End
	if e == nil {
		return nil
	}
	took, err := milliseconds(e.TookMillis, math.MaxInt64, "took_ms must not be negative")
	for result := api.RunOK; result <= api.RunStopped; result++ {
		if result.Reportable() && result.String() == e.Result {
			output := e.Output[max(0, len(e.Output)-api.RunOutputSizeMax):]
			c.Job = &api.JobReport{End: api.RunEnd{Result: result, Code: e.Code, Took: api.Duration(took), Output: output}}
			return err
		}
	}
	return invalid("result must be ok, failed, signaled, timed_out, not_started, interrupted or stopped")
}

// addReport adds the end of a run whose grant was lost.
func (q *streamRequest) addReport(c *api.Command) error {
	secret, err := hex.DecodeString(q.Secret)
	if err != nil || len(secret) != len(api.Secret{}) || q.End == nil || !api.ValidName(q.Name) {
		return invalid("report needs name, token, end, and the secret of the session that held the grant")
	}
	if err := q.addEnd(c); err != nil {
		return err
	}
	c.Job.Name, c.Job.Action = q.Name, api.JobEnded
	c.Job.Run, c.Job.Proof = q.Token, backend.Ref(0, api.Secret(secret), 0).Proof
	return nil
}

// decodeRequest is decodeLine for a request. encoding/json would take over a quarter of a busy
// node's CPU time, so a plain line takes a shortcut. That never rejects a line: it leaves anything
// unusual to decodeLine. FuzzScanAgreesWithJSON checks that both give the same request.
func decodeRequest(line []byte, q *streamRequest) error {
	if len(line) > streamLineSizeMax { // its end is missing
		*q = streamRequest{ID: leadingID(line)}
		return errLongLine
	}
	if q.scan(line) {
		return nil
	}
	var decoded streamRequest // separate, so that q does not escape to the heap
	err := decodeLine(line, &decoded)
	*q = decoded
	return err
}

// scan decodes a line that has only common fields, small whole numbers and strings without escapes.
// If it reports false, q is undefined.
func (q *streamRequest) scan(line []byte) bool {
	s := scanner{rest: line}
	for more := s.expect('{'); more; more = s.next('}') {
		switch string(s.key()) {
		case "op":
			q.Op = string(s.text())
		case "id":
			q.ID = api.Seq(s.number(math.MaxInt64))
		case "mark":
			q.Mark = api.Seq(s.number(math.MaxInt64))
		case "seen":
			q.Seen = api.EventID(s.number(math.MaxInt64))
		case "locks":
			s.require(q.Locks == nil) // encoding/json merges repeated lists
			for more := s.expect('['); more; more = s.next(']') {
				q.Locks = append(q.Locks, s.lock())
			}
		case "wait_ms":
			q.WaitMillis = s.signed()
		case "max_hold_ms":
			q.MaxHoldMillis = s.signed()
		case "min_hold_ms":
			q.MinHoldMillis = s.signed()
		case "who":
			q.Who = string(s.text())
		case "why":
			q.Why = string(s.text())
		case "salt":
			q.Salt = uint32(s.number(math.MaxUint32))
		case "grant":
			s.expect('"')
			q.Grant = api.GrantID(s.number(math.MaxInt64))
			s.expect('"')
		default:
			return false
		}
	}
	return !s.failed && (len(s.rest) == 0 || string(s.rest) == "\n")
}

// A scanner reads the JSON that scan accepts. After a failure, its results are meaningless.
type scanner struct {
	rest   []byte
	failed bool
}

func (s *scanner) require(ok bool) bool {
	s.failed = s.failed || !ok
	return !s.failed
}

// skip consumes the next byte if it is c.
func (s *scanner) skip(c byte) bool {
	if len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

func (s *scanner) expect(c byte) bool { return s.require(s.skip(c)) }

// next reports whether an object or a list has another element, and otherwise consumes its end.
func (s *scanner) next(end byte) bool {
	if !s.skip(',') {
		s.expect(end)
		return false
	}
	s.skip(' ') // as Python's json.dumps writes by default
	return !s.failed
}

func (s *scanner) key() []byte {
	key := s.text()
	s.expect(':')
	s.skip(' ')
	return key
}

func (s *scanner) text() []byte {
	s.expect('"')
	text, rest, closed := bytes.Cut(s.rest, []byte{'"'})
	s.rest = rest
	for _, c := range text {
		s.require(c >= ' ' && c != '\\')
	}
	s.require(closed && utf8.Valid(text))
	return text
}

// number reads a whole number up to most.
func (s *scanner) number(most uint64) (n uint64) {
	const digitsMax = 19 // more could overflow n
	digits := 0
	for ; digits < len(s.rest) && '0' <= s.rest[digits] && s.rest[digits] <= '9'; digits++ {
		n = 10*n + uint64(s.rest[digits]-'0')
	}
	s.require(n <= most && (digits == 1 || digits > 1 && digits <= digitsMax && s.rest[0] != '0'))
	s.rest = s.rest[digits:]
	return n
}

func (s *scanner) signed() int64 {
	if s.skip('-') {
		return -int64(s.number(math.MaxInt64))
	}
	return int64(s.number(math.MaxInt64))
}

func (s *scanner) lock() (l streamLock) {
	for more := s.expect('{'); more; more = s.next('}') {
		switch string(s.key()) {
		case "name":
			l.Name = string(s.text())
		case "mode":
			l.Mode = string(s.text())
		case "permits":
			l.Permits = uint32(s.number(math.MaxUint32))
		case "limit":
			l.Limit = uint32(s.number(math.MaxUint32))
		default:
			s.failed = true
		}
	}
	return l
}
