package web

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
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
	Name          string       `json:"name"`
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
		c.Resume, c.HoldKey = q.Resume, q.HoldKey
	case "detach":
		c.Op, c.Grant = api.OpDetach, q.Grant
		c.Specs = []api.LockSpec{{Name: q.Name}}
		c.HoldKey, c.MaxHold = q.HoldKey, api.Duration(hold)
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
		err = notUnderstood(
			"op must be acquire, abandon, release, detach, extend, watch, store, declare, report, inspect, renew or close")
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
