package admin

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A Person holds locks manually, without a process.
type Person struct {
	// Who is the name that the person gives. It defaults to the identity in the cluster's policy
	// or, without one, to User.
	Who  string
	User string // USER@HOST
	// Key is the hold's credential: a unique string, such as rand.Text(). Changing or freeing the
	// hold, and acquiring under it, need the same key. Who and User only describe the holder.
	Key string
}

// A HoldRequest asks to take or update a manual lock.
type HoldRequest struct {
	Name string
	By   Person
	Why  string // "" keeps the previous reason, if any
	// Life is the lock's TTL from now; 0 means until it is freed. api.KeepTTL keeps the expiry if
	// the person already holds the lock, and otherwise means 0.
	Life api.Duration
	Wait time.Duration // how long to wait for holders and earlier waiters; 0 does not wait
	// Request is a random number that all attempts of one request share, so that they have one
	// outcome. With 0, each call is a new request.
	Request uint64
}

// A Free is a request to release a manual lock.
type Free struct {
	Name  string
	By    Person
	Force bool // even without the key; another identity's hold requires the release right
}
