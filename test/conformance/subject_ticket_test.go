//go:build unix

package conformance

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

var ticketPattern = regexp.MustCompile(`^\x{feff}?\s*lockd1\.([\w-]+)\.([0-9a-f]{32})\s*$`)

// readTicket gives a resume its lock and its key, and reports whether the ticket is well formed.
func (s *subject) readTicket(h *hold) bool {
	parts := ticketPattern.FindStringSubmatch(h.Ticket)
	if parts == nil {
		return false
	}
	name, err := base64.RawURLEncoding.Strict().DecodeString(parts[1])
	h.key, h.Locks = parts[2], []clientdriver.Lock{{Name: string(name)}}
	return err == nil && utf8.Valid(name) // the node checks the rest
}

// failResume reports the failure of a resume, and whether h is one that has failed.
func (s *subject) failResume(h *hold, status string) bool {
	if h.Ticket == "" || status != "not_held" && status != "invalid" {
		return false
	}
	h.ended = true
	response := clientdriver.Response{ID: h.ID, Error: strings.Replace(status, "not_held", "hold_ended", 1)}
	if s.bug == "quotes a ticket" {
		response.Message = h.Ticket
	} else if status == "not_held" {
		response.Message = h.Locks[0].Name
	}
	s.respond(response)
	return true
}

// frees reports whether a release also ends the detached hold.
func (s *subject) frees(r clientdriver.Request, h *hold) bool {
	return r.Op == "release" && h.key != "" && (r.Fail == "" || s.bug == "frees after a failure")
}

func (s *subject) detach(r clientdriver.Request, h *hold) {
	secret := make([]byte, 16)
	_, _ = rand.Read(secret)
	key, name := hex.EncodeToString(secret), h.Locks[0].Name
	if s.bug == "keeps its ticket" {
		key = cmp.Or(h.key, key)
	}
	request := fields{
		"op": "detach", "grant": h.result.Grant, "name": name, "hold_key": key, "max_hold_ms": r.MaxHoldMillis,
	}
	id := s.send(request, func(l line) {
		if l.Status != "ok" {
			h.ended = s.bug == "ends a refused grant"
			s.respond(clientdriver.Response{ID: r.ID, Error: "invalid"})
			return
		}
		h.ended, h.detached = s.bug != "keeps a detached grant", true
		ticket := "lockd1." + base64.RawURLEncoding.EncodeToString([]byte(name)) + "." + key
		s.respond(clientdriver.Response{ID: r.ID, OK: true, Ticket: ticket})
	})
	if r.WaitMillis > 0 {
		time.AfterFunc(time.Duration(r.WaitMillis)*time.Millisecond, func() {
			s.locked(func() { s.withdrawDetach(r, h, id, key) })
		})
	}
}

// withdrawDetach gives up on a detach, unless it has its response.
func (s *subject) withdrawDetach(r clientdriver.Request, h *hold, id int64, key string) {
	if s.pending[id] == nil {
		return
	}
	delete(s.pending, id)
	h.ended = true
	if s.bug != "settles an unknown detach" {
		s.unsettled = id
	}
	s.send(fields{"op": "abandon", "target": id}, func(l line) {
		s.unsettled = 0
		if l.Status == "ended" {
			s.freeStranded(h.Locks, key)
		}
	})
	if s.bug != "only abandons a detach" {
		s.send(fields{"op": "release", "grant": h.result.Grant}, nil)
	}
	s.respond(clientdriver.Response{ID: r.ID, Error: "unavailable"})
}

// freeStranded frees the hold that a detach of an earlier session might have left.
func (s *subject) freeStranded(locks []clientdriver.Lock, key string) {
	salt := time.Now().Nanosecond()
	s.send(fields{"op": "acquire", "locks": locks, "resume": true, "hold_key": key, "salt": salt}, func(l line) {
		if l.Status == "ok" {
			s.send(fields{"op": "release", "grant": l.Grant, "frees": true}, nil)
		}
	})
}
