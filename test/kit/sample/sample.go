// Package sample stores a little of every kind of data that users keep in lockd, and checks that it
// is still there. It uses only the command line, HTTP, the Redis protocol and a client's driver, so
// it works with any build, and one build can check what another has stored.
//
//	var data sample.Data
//	err := data.Store(ctx, sample.Service{Program: old, Address: node}, sample.All...)
//	...
//	err = data.Compare(ctx, sample.Service{Program: new, Address: node})
//
// Nothing in a sample depends on the date or the host, so it can be committed.
package sample

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// A Kind is a kind of data. Early builds lack some.
type Kind string

// Kinds.
const (
	Value       Kind = "value"
	Hold        Kind = "hold"
	SavedKey    Kind = "saved-key" // of the hold
	Jobs        Kind = "jobs"
	Terraform   Kind = "terraform"
	HTTPLock    Kind = "http-lock" // without a session
	RedisString Kind = "redis-string"
	RedisTypes  Kind = "redis-types" // hashes, lists, sets, sorted sets and counters
	Etcd        Kind = "etcd"
	Tickets     Kind = "tickets" // a detached lock and a resumed one; needs Service.Driver
)

var (
	// ByCommand has the kinds that the lockd command stores.
	ByCommand = []Kind{Value, Hold, SavedKey, Jobs}
	// ByProtocol has the kinds that other programs store through a node's port.
	ByProtocol = []Kind{Terraform, HTTPLock, RedisString, RedisTypes, Etcd}
	// Local has the kinds that a local:// directory can store.
	Local = []Kind{Value, Jobs}
	// Rewritable has the kinds that can be stored over themselves.
	Rewritable = []Kind{Value, RedisString, RedisTypes, Etcd}
	// All has every kind.
	All = slices.Concat(ByCommand, ByProtocol, []Kind{Tickets})
)

// Data describes a stored sample, and is empty at first.
// Its JSON form is committed, so a field must keep its name.
type Data struct {
	Kinds []Kind `json:"kinds"`
	// SavedKeys has the files that `lockd hold` wrote for its user, by their paths.
	SavedKeys map[string]string `json:"saved_keys,omitempty"`
	HTTPGrant string            `json:"http_grant,omitempty"`
	// Tickets has the ticket of each detached lock, by name. WorkerToken is the resumed grant's.
	Tickets     map[string]string `json:"tickets,omitempty"`
	WorkerToken string            `json:"worker_token,omitempty"`
	// LastToken was issued after all tokens in Contents.
	LastToken uint64 `json:"last_token,string"`
	// Contents is what the build that stored the sample reported.
	Contents Contents `json:"contents"`
}

func (d *Data) has(k Kind) bool { return slices.Contains(d.Kinds, k) }

// EndSessions makes the sample expect that its sessions have ended, as after a restore, or in a
// local:// directory whose processes have exited.
func (d *Data) EndSessions() { delete(d.Contents, workerPart) }

// Compare returns an error that lists each part of the contents that the service reports
// differently. It changes nothing.
func (d *Data) Compare(ctx context.Context, s Service) error {
	var found Contents
	if err := asUser(ctx, s, func(u *user) { found = d.read(u) }); err != nil {
		return err
	}
	var differences []string
	for part, raw := range d.Contents {
		want, err := json.Marshal(raw) // removes a file's indentation
		if err != nil {
			return err
		}
		if got := string(found[part]); got != string(want) {
			differences = append(differences, fmt.Sprintf("%s:\n  stored %s\n  found  %s", part, want, got))
		}
	}
	if differences != nil {
		slices.Sort(differences)
		return fmt.Errorf("the data has changed:\n%s", strings.Join(differences, "\n"))
	}
	return nil
}
