package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
)

// Terraform and OpenTofu lock a state by LOCK and UNLOCK at the address lock_address of their backend http. The lock is a key without an end, whose value is
// what the client has said of itself: others are shown that, and lockd ls has it. Clients repeat a request whose answer is lost, and it is known by its ID.

const (
	actionLockState = "LOCK /v1/terraform/{name}"
	// unlockAnother is for UNLOCK without an ID, as "tofu force-unlock" sends it, or with that of another identity.
	unlockAnother = "UNLOCK /v1/terraform/{name} of another"
)

// freePause is how long LOCK waits before it tries again to get a lock that nobody holds.
const freePause = 20 * time.Millisecond

// A stateLock is what lockd reads of a request.
type stateLock struct{ ID string }

// lockState answers 200 if the client has the lock, or 423 with what its holder has said.
func (s *Server) lockState(w http.ResponseWriter, r *http.Request, name string) error {
	body, err := bodyOf(r)
	if err != nil {
		return err
	}
	var by stateLock
	if err := json.Unmarshal(body, &by); err != nil || by.ID == "" {
		return invalid("the body must be a JSON object with the ID of the lock, as Terraform sends it")
	}
	write := fsm.Write{Name: name, Kind: fsm.WritePut, Value: string(body)}
	for expires := s.service.Expiry(r.Context()); ; {
		result, err := s.service.Agent.Write(r.Context(), access.From(r.Context()).IdentityOrAddress(), []fsm.Write{write}, expires)
		if err != nil || result.Status != fsm.StatusBusy {
			return outcome([]fsm.LockSpec{backend.Exclusive(write.Name)}, result, err)
		}
		k, err := s.stateKey(r, write.Name)
		switch {
		case err != nil:
			return err
		case k.isOwn(r, by.ID):
			return nil
		case k.held:
			return answerLocked(w, k.said)
		case !wait.For(r.Context(), nil, freePause): // it was released, or others wait for it
			return r.Context().Err()
		}
	}
}

// unlockState answers 200 if the lock is free by now, or 423 with what another holder has said.
func (s *Server) unlockState(w http.ResponseWriter, r *http.Request, name string) error {
	body, err := bodyOf(r)
	if err != nil {
		return err
	}
	var by stateLock
	if len(body) == 0 {
		if err := access.From(r.Context()).Check(unlockAnother, name); err != nil {
			return err
		}
	} else if err := json.Unmarshal(body, &by); err != nil || by.ID == "" { // the value of a Redis client can be JSON without an ID
		return invalid("the body must be a JSON object with the ID of the lock, or empty")
	}
	var first fsm.Token
	for expires := s.service.Expiry(r.Context()); ; {
		k, err := s.stateKey(r, name)
		if first == 0 {
			first = k.token
		}
		own := len(body) > 0 && k.isOwn(r, by.ID)
		if err == nil && !own {
			err = access.From(r.Context()).Check(actionLockState, name) // to know more of the lock
		}
		switch {
		case err != nil:
			return err
		case !k.held, len(body) == 0 && k.token != first: // whoever wants to free the lock of another does not mean the next one
			return nil
		case len(body) > 0 && k.by.ID != by.ID, k.token == 0:
			return answerLocked(w, k.said)
		case !own:
			if err := access.From(r.Context()).Check(unlockAnother, name); err != nil {
				return err
			}
		}
		result, err := s.service.Agent.Write(r.Context(), access.From(r.Context()).IdentityOrAddress(), []fsm.Write{{Name: name, Token: k.token, Kind: fsm.WriteDelete}}, expires)
		if err != nil || result.Status != fsm.StatusBusy {
			return outcome([]fsm.LockSpec{backend.Exclusive(name)}, result, err)
		}
	}
}

// A stateKey is the lock of a state as it is.
type stateKey struct {
	held  bool
	token fsm.Token // 0 if it is held by a client of another protocol
	said  string    // JSON
	by    stateLock
	// identity is whose it is; "" if that is not known.
	identity string
}

// isOwn reports whether the lock may be that of the client and its ID. Everybody who is refused is told the
// ID, which alone so proves nothing.
func (k *stateKey) isOwn(r *http.Request, id string) bool {
	return k.token != 0 && k.by.ID == id && access.From(r.Context()).Owns(k.identity)
}

func (s *Server) stateKey(r *http.Request, name string) (k stateKey, err error) {
	view, err := s.service.Inspect(r.Context(), backend.Query{Name: name})
	if err != nil || len(view.Locks) == 0 || len(view.Locks[0].Holders) == 0 {
		return k, err
	}
	h := &view.Locks[0].Holders[0]
	k.held, k.identity = true, h.Identity
	if h.ByValue && json.Unmarshal([]byte(h.Value), &k.by) == nil {
		k.said, k.token = h.Value, h.Token
		return k, nil
	}
	said, err := json.Marshal(map[string]any{"ID": fmt.Sprint("lockd-", uint64(h.Token)), "Who": h.Label + " " + h.Owner, "Operation": "a client of lockd", "Created": time.Time{}})
	k.said = string(said)
	return k, err
}

func answerLocked(w http.ResponseWriter, said string) error {
	w.Header().Set("Content-Type", typeJSON)
	w.WriteHeader(http.StatusLocked)
	_, err := w.Write([]byte(said))
	return err
}
