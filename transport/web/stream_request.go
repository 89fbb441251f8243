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
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An openRequest is the first line of a stream.
type openRequest struct {
	Op string `json:"op"`
	sessionRequest
	Cluster string        `json:"cluster"`
	Secret  string        `json:"secret"`
	Session fsm.SessionID `json:"session,string"`
	Seen    fsm.EventID   `json:"seen"`
	Stamp   stamp         `json:"stamp"`
}

// parseOpen returns the OpOpen for the first line, without its nonce, and the client's cluster. If
// Session is set, the session exists.
func parseOpen(line []byte) (c fsm.Command, cluster string, err error) {
	q := openRequest{sessionRequest: sessionRequest{TTLMillis: backend.DefaultTTL.Milliseconds()}}
	err = decodeLine(line, &q)
	ttl, ttlErr := q.validate()
	secret, secretErr := hex.DecodeString(q.Secret)
	switch err := cmp.Or(err, ttlErr); {
	case q.Op != "open":
		return fsm.Command{}, "", invalid(`the first line must have "op":"open"`)
	case err != nil:
		return fsm.Command{}, "", err
	case secretErr != nil || len(secret) != len(fsm.Secret{}):
		return fsm.Command{}, "", invalid(fsm.LimitSecret.String() + ", in hexadecimal")
	case q.Session == 0 && (q.Seen != 0 || q.Stamp != 0):
		return fsm.Command{}, "", invalid("stamp or seen needs a session")
	}
	return fsm.Command{
		Op: fsm.OpOpen, Secret: fsm.Secret(secret), TTL: fsm.Duration(ttl), Label: cmp.Or(q.Label, "http"),
		Session: q.Session, Seen: q.Seen, Observed: fsm.Instant(q.Stamp),
	}, q.Cluster, nil
}

// A streamRequest is any later line.
type streamRequest struct {
	Op   string      `json:"op"`
	ID   fsm.Seq     `json:"id"`
	Mark fsm.Seq     `json:"mark"`
	Seen fsm.EventID `json:"seen"`

	Locks []struct {
		Name string `json:"name"`
		modeRequest
	} `json:"locks"`
	WaitMillis    int64       `json:"wait_ms"`
	MaxHoldMillis int64       `json:"max_hold_ms"`
	Owner         string      `json:"owner"`
	Salt          uint32      `json:"salt"`
	Within        []string    `json:"within"`
	Target        fsm.Seq     `json:"target"`
	Grant         fsm.GrantID `json:"grant,string"`
	Name          string      `json:"name"`
}

// decodeLine decodes a line into the struct to. After an unknown field, to still has the others.
func decodeLine(line []byte, to any) error {
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	switch err := d.Decode(to); {
	case err != nil:
		return invalidJSON("line", "session and grant", err)
	case !utf8.Valid(line) || len(bytes.TrimSpace(line[d.InputOffset():])) > 0:
		return invalid("a line must be one JSON object, in UTF-8")
	}
	return nil
}

// command translates a request. Every node must derive the same command from the same line, because
// a retry with other content ends the session.
func (q *streamRequest) command(session fsm.SessionID, proof uint64) (fsm.Command, error) {
	c := fsm.Command{Session: session, Incarnation: firstIncarnation, Seq: q.ID, Mark: q.Mark, Seen: q.Seen}
	hold, err := milliseconds(q.MaxHoldMillis, time.Duration(fsm.MaxHoldMax), fsm.LimitMaxHold.String())
	switch q.Op {
	case "acquire":
		c.Op, c.MaxHold = fsm.OpAcquire, fsm.Duration(hold)
		err = cmp.Or(err, q.addLocks(&c), q.addWait(&c, proof))
		if q.Salt != 0 {
			c.Salt(q.Salt)
		}
	case "release":
		c.Op, c.Grant = fsm.OpRelease, q.Grant
	case "extend":
		c.Op = fsm.OpExtend
		c.Grant = q.Grant
		c.MaxHold = fsm.Duration(hold)
	case "abandon":
		c.Op, c.Target = fsm.OpAbandon, q.Target
	case "renew":
		c.Op = fsm.OpRenew
	case "close":
		c.Op = fsm.OpClose
	default:
		err = invalid("op must be acquire, abandon, release, extend, inspect, renew or close")
	}
	return c, err
}

// addLocks adds an acquire's locks and owner.
func (q *streamRequest) addLocks(c *fsm.Command) (err error) {
	switch {
	case len(q.Locks) == 0 || len(q.Locks) > fsm.SpecsMax:
		return invalid(fsm.LimitSpecs.String())
	case strings.HasPrefix(q.Owner, backend.OwnerPrefix):
		return invalid(fmt.Sprintf("an owner must not begin with %q", backend.OwnerPrefix))
	}
	// Without a unique owner, the session's acquires would re-enter each other's locks.
	c.Owner = cmp.Or(q.Owner, backend.OwnerPrefix+"1."+strconv.FormatUint(uint64(q.ID), 10))
	c.Specs = make([]fsm.LockSpec, len(q.Locks))
	for i := 0; i < len(q.Locks) && err == nil; i++ {
		c.Specs[i], err = q.Locks[i].lockSpec(q.Locks[i].Name)
	}
	return err
}

// addWait adds how long an acquire waits, and the grants that stay held meanwhile.
func (q *streamRequest) addWait(c *fsm.Command, proof uint64) error {
	c.Wait = fsm.Forever
	if q.WaitMillis != -1 {
		wait, err := milliseconds(q.WaitMillis, time.Duration(fsm.WaitMax), "wait_ms must be -1, or 0 to a year")
		if err != nil {
			return err
		}
		c.Wait = fsm.Duration(wait)
	}
	if len(q.Within) > fsm.WithinMax {
		return invalid(fsm.LimitWithin.String())
	}
	for _, text := range q.Within {
		id, valid := parseID(text)
		if !valid {
			return invalid("within must list grants")
		}
		c.Within = append(c.Within, fsm.GrantRef{Session: c.Session, Grant: fsm.GrantID(id), Proof: proof})
	}
	c.Detect = len(c.Within) > 0 && c.Wait != 0
	return nil
}
