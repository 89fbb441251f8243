package admin

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// A Person holds locks without a process.
type Person struct {
	// As is the name that the person gives. If it is empty, it is the identity in the cluster's policy or, without one, User.
	As   string
	User string // USER@HOST
}

// A Hold is a lock that a person wants to have, or has and wants to change.
type Hold struct {
	Name string
	By   Person
	Why  string // "" is no reason, or the one of before
	// Life is for how long, from now on. 0 is until it is freed. fsm.KeepTTL leaves the end as it is, if the person has the lock, and else is 0.
	Life fsm.Duration
	Wait time.Duration // for others that hold the lock or have waited longer; 0 does not wait
}

// A Free is a lock that a person wants to give back.
type Free struct {
	Name  string
	By    Person
	Force bool // also if another person has it; that needs the right to release
}
