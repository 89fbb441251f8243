package web

import (
	"net/http"

	"github.com/lockd-io/lockd/fsm/api"
)

// value returns the value to store. ok is false unless the request has exactly one.
func (q *grantRequest) value() (text string, ok bool) {
	switch {
	case q.Value != nil && q.Base64 == nil:
		return *q.Value, true
	case q.Value == nil && q.Base64 != nil:
		return string(q.Base64), true
	}
	return "", false
}

// store sets a lock's value on behalf of its holder.
func (s *Server) store(w http.ResponseWriter, r *http.Request, name string) error {
	expires := s.service.Expiry(r.Context())
	q, to, g, err := parseGrantRequest(r, name, "store")
	if err != nil {
		return err
	}
	text, ok := q.value()
	switch {
	case !ok:
		return invalid("value (a string) or value_base64 (any bytes) is required; an empty value deletes the stored one")
	case len(text) > api.StoredSizeMax:
		return invalid(api.LimitStored.String())
	}
	if !q.Ephemeral {
		if err := s.service.CheckKept(text, `"ephemeral": true`); err != nil {
			return err
		}
	}
	result, err := s.service.Agent.Store(r.Context(), to, name, g, text, expires)
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	return respond(w, newGrantResponse(name, to, result))
}
