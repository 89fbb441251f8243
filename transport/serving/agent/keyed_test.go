package agent

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A keyed acquire outlives its caller. An identity that abandons thousands of them must leave room
// for others.
func TestAbandonedKeysHaveAQuota(t *testing.T) {
	a := &Agent{keyed: make(map[requestKey]*keyedRequest), perIdentity: make(map[string]int)}
	for i := range uint64(keyedRequestsMax / 2) {
		a.keyed[requestKey{key: api.Nonce{Lo: i + 1}}] = nil
		a.perIdentity["mallory"]++
	}
	_, err := a.startKeyed(Request{For: Beneficiary{Identity: "mallory"}, Key: api.Nonce{Hi: 1}})
	if !errors.Is(err, backend.ErrOverloaded) || !strings.Contains(err.Error(), "mallory has reached its quota") {
		t.Errorf("got %v; want ErrOverloaded for mallory's quota", err)
	}
}

// Two requests with one key are the same if only their wait differs. A client that knows the key
// and the session ID, but not the secret, does not get the result.
func TestSameRequest(t *testing.T) {
	one := Request{
		For: Beneficiary{Session: 7, Secret: api.Secret{1}}, Specs: []api.LockSpec{backend.Exclusive("x")}, Owner: "o",
		MaxHold: time.Minute,
	}
	for what, change := range map[string]func(*Request){
		"session": func(r *Request) { r.For.Session++ },
		"secret":  func(r *Request) { r.For.Secret[0]++ },
		"lock":    func(r *Request) { r.Specs = []api.LockSpec{backend.Shared("x")} },
		"owner":   func(r *Request) { r.Owner = "" },
		"time":    func(r *Request) { r.MaxHold++ },
		"proof":   func(r *Request) { r.For.Proof++ },
		"minimum": func(r *Request) { r.MinHold++ },
		"grant":   func(r *Request) { r.Converts++ },
		"notify":  func(r *Request) { r.Notify = true },
	} {
		if other := one; func() bool { change(&other); return one.same(&other) }() {
			t.Errorf("a request with another %s is the same", what)
		}
	}
	if again := one; !one.same(&again) {
		t.Error("a repeat is another request")
	}
}
