package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// The http backend of Terraform and OpenTofu locks a state by sending LOCK and UNLOCK to
// lock_address. The lock is a key that never expires. Its value is the client's lock info, which
// other clients and lockd ls display. A retried request is recognized by the ID in that info, even
// after its UNLOCK.

const (
	actionLockState   = "LOCK /v1/terraform/{name}"
	actionUnlockState = "UNLOCK /v1/terraform/{name}"
	// actionForceUnlock is an UNLOCK without an ID, as "terraform force-unlock" sends, or with
	// another identity's ID.
	actionForceUnlock = "UNLOCK /v1/terraform/{name} (other holder)"
)

// lockRetryDelay is the delay before LOCK retries a lock that was busy but is available now.
const lockRetryDelay = 20 * time.Millisecond

// errStateLockEnded is not a 409 or 423, after which Terraform would retry.
var errStateLockEnded = &httpError{http.StatusGone, "ended",
	"this request's lock has already been released: lock again with a new ID"}

// Terraform's force-unlock drops the ID that its user typed, so it might mean an earlier holder.
var (
	errUnlockWithoutID = &httpError{http.StatusConflict, codeRefused,
		"this UNLOCK has no lock ID, so it might free another run's lock: " +
			"check the holder with lockd show, and free it with lockd revoke --force"}
	errNotAStateLock = &httpError{http.StatusConflict, codeRefused,
		"force=true frees only a lock that LOCK took: check the holder with lockd show"}
)

// A stateLock is the part of the lock info that lockd reads.
type stateLock struct{ ID string }

// lockState responds with 200 if the client holds the lock, or with 423 and the holder's lock info.
func (s *Server) lockState(w http.ResponseWriter, r *http.Request, name string) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	var by stateLock
	if err := json.Unmarshal(body, &by); err != nil || by.ID == "" {
		return invalid("the body must be a JSON object with the ID of the lock, as Terraform sends it")
	}
	var seen api.Token
	for expires := s.service.Expiry(r.Context()); ; {
		result, err := s.service.LockState(r.Context(), access.From(r.Context()), name, by.ID, string(body), expires)
		ended := result.Status == api.StatusNotHeld
		if err != nil || result.Status != api.StatusBusy && !ended {
			return showConflict(w, outcome([]api.LockSpec{backend.Exclusive(name)}, result, err))
		}
		switch k, err := s.stateKey(r, name); {
		case err != nil:
			return err
		case k.isOwn(r, by.ID) && k.token != seen:
			// Another attempt has just taken it, and can withdraw it until this one has succeeded.
			seen = k.token
		case k.held:
			return respondLocked(w, k.info)
		case k.waiter != nil:
			return respondLocked(w, waiterInfo(name, k.waiter))
		case ended:
			return errStateLockEnded
		case !wait.For(r.Context(), nil, lockRetryDelay): // just released
			return r.Context().Err()
		}
	}
}

// unlockState responds with 200 once the lock is free, or with 423 and another holder's lock info.
// A request without an ID gets 409, unless it has force=true and the holder came through LOCK.
func (s *Server) unlockState(w http.ResponseWriter, r *http.Request, name string) error {
	id, err := s.readUnlock(r, name)
	if err != nil {
		return err
	}
	var first api.Token
	for expires := s.service.Expiry(r.Context()); ; {
		k, err := s.stateKey(r, name)
		if first == 0 {
			first = k.token
		}
		own := id != "" && k.isOwn(r, id)
		if err == nil && !own {
			err = access.From(r.Context()).Check(actionLockState, name) // needed to learn about the holder
		}
		switch {
		case err != nil:
			return err
		case !k.held, id == "" && k.token != first: // a force-unlock must not release the next holder
			return nil
		case id == "" && k.by.ID == "":
			return s.refuseUnlock(r, name, errNotAStateLock)
		case id != "" && k.shownID != id, k.token == 0:
			return respondLocked(w, k.info)
		case !own:
			if err := access.From(r.Context()).Check(actionForceUnlock, name); err != nil {
				return err
			}
		}
		result, err := s.service.Agent.Write(r.Context(), access.From(r.Context()).IdentityOrAddress(),
			[]api.Write{{Name: name, Token: k.token, Kind: api.WriteDelete}}, expires)
		if err != nil || result.Status != api.StatusBusy {
			return outcome([]api.LockSpec{backend.Exclusive(name)}, result, err)
		}
	}
}

// readUnlock returns the ID in an UNLOCK, or "" if the request may free any run's lock.
func (s *Server) readUnlock(r *http.Request, name string) (id string, err error) {
	p, err := parse(r, "force")
	if err != nil {
		return "", invalid(err.Error())
	}
	body, err := readBody(r)
	if err != nil {
		return "", err
	}
	if len(body) == 0 {
		err := access.From(r.Context()).Check(actionForceUnlock, name)
		if err == nil && !p.force {
			err = s.refuseUnlock(r, name, errUnlockWithoutID)
		}
		return "", err
	}
	var by stateLock
	if err := json.Unmarshal(body, &by); err != nil || by.ID == "" {
		return "", invalid("the body must be a JSON object with the ID of the lock")
	}
	return by.ID, nil
}

// refuseUnlock logs why and returns it. Terraform shows its user only the status.
func (s *Server) refuseUnlock(r *http.Request, name string, why error) error {
	s.logger.Warn("refused to unlock a Terraform state", "lock", name,
		"client", access.From(r.Context()).IdentityOrAddress(), "error", why)
	return why
}

// A stateKey is the current status of a state's lock.
type stateKey struct {
	held  bool
	token api.Token // 0 if the holder uses another protocol
	info  string    // the holder's lock info, as JSON
	by    stateLock
	// shownID is the ID in info. lockd supplies one if the holder has none.
	shownID string
	// identity is the holder's identity, or "" if it is unknown.
	identity string
	waiter   *api.WaiterView // the waiter that has taken the name, if the state is not held
}

// isOwn reports whether the lock can belong to this client and ID. The ID alone proves nothing,
// because every rejected client learns it.
func (k *stateKey) isOwn(r *http.Request, id string) bool {
	return k.token != 0 && k.by.ID == id && access.From(r.Context()).Owns(k.identity)
}

func (s *Server) stateKey(r *http.Request, name string) (k stateKey, err error) {
	view, err := s.service.Inspect(r.Context(), backend.Query{Name: name})
	if err != nil || len(view.Locks) == 0 {
		return k, err
	}
	a := view.Locks[0].AvailabilityFor(backend.Exclusive(name))
	h := a.Holder
	if h == nil {
		return stateKey{waiter: a.Waiter}, nil
	}
	k.held = true
	k.identity = h.Identity
	info := map[string]any{
		"Who": display.Holder(h), "Info": display.Detail(h), "Operation": "a lockd client", "Created": time.Time{},
	}
	if h.Manual && json.Unmarshal([]byte(h.Value), &k.by) == nil {
		k.token = h.Token
		if k.by.ID != "" {
			k.info, k.shownID = h.Value, k.by.ID
			return k, nil
		}
		if note, noted := admin.NoteOf(h); noted {
			info = map[string]any{"Who": note.Who, "Operation": note.Operation, "Info": note.Info, "Created": note.Created}
		}
	}
	k.shownID = fmt.Sprint("lockd-", uint64(h.Token))
	info["ID"] = k.shownID // without one, -lock-timeout does not wait
	said, err := json.Marshal(info)
	k.info = string(said)
	return k, err
}

// waiterInfo describes a waiter as the lock info of the state that it blocks.
func waiterInfo(name string, w *api.WaiterView) string {
	n := admin.Note{ID: "lockd-waiter", Operation: "an earlier request for " + name, Who: backend.WaiterName(w)}
	return n.String()
}

// showConflict responds to an error with status 409, and returns any other. Terraform 1.15 takes
// that status for "already locked", and shows only the lock info in its body. Without an ID, it
// does not retry.
func showConflict(w http.ResponseWriter, err error) error {
	conflict, ok := errors.AsType[*httpError](err)
	if !ok || conflict.status != http.StatusConflict {
		return err
	}
	w.Header().Set("Content-Type", typeJSON)
	w.WriteHeader(conflict.status)
	return json.NewEncoder(w).Encode(map[string]string{
		"error": conflict.text, "code": conflict.code, "Info": "refused by lockd: " + conflict.text,
	})
}

func respondLocked(w http.ResponseWriter, said string) error {
	w.Header().Set("Content-Type", typeJSON)
	w.WriteHeader(http.StatusLocked)
	_, err := w.Write([]byte(said))
	return err
}
