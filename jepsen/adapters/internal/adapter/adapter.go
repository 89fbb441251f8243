// Package adapter implements docs/reference/jepsen-adapters.md for the adapters in Go, as
// adapter.py does for those in Python.
package adapter

import (
	"cmp"
	"context"
	"encoding/json"
	"log"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A Config is the content of a connect request.
type Config struct {
	Name  string // of the client
	Hosts []string
	TTL   time.Duration
}

// Addresses returns the hosts with a prefix and a suffix, such as a scheme and a port.
func (c Config) Addresses(prefix, suffix string) (all []string) {
	for _, host := range c.Hosts {
		all = append(all, prefix+host+suffix)
	}
	return all
}

// A Connect creates a client. If it fails, it is called again.
type Connect func(ctx context.Context, c Config) (Acquire, error)

// An Acquire tries to get the lock, and may wait for it. It returns nil and no error if another
// client holds it.
type Acquire func(ctx context.Context, name string, wait time.Duration) (*Grant, error)

// A Grant is a lock that was acquired.
type Grant struct {
	Token   uint64 // 0 if the service has none
	Check   func(ctx context.Context) (bool, error)
	Release func(ctx context.Context) error
}

// A Variant is a service with one choice of settings.
type Variant struct {
	clientdriver.Service
	Connect Connect
}

// WithScript returns the variant with count servers that a script controls. The script's first
// argument is the command; more lists its commands other than start and ready.
func (v Variant) WithScript(count int, script string, more ...string) Variant {
	v.Servers = count
	v.Start = "exec " + script + " start"
	v.Ready = "exec " + script + " ready"
	commands := map[string]*string{
		"leader": &v.Leader, "backup": &v.Backup, "restore": &v.Restore, "fill": &v.Fill, "free": &v.Free,
	}
	for _, name := range more {
		*commands[name] = "exec " + script + " " + name
	}
	return v
}

// Serve runs the variant that the program's argument names, until the end of stdin. The context of
// each request ends after one TTL.
func Serve(variants map[string]Variant) {
	v, known := variants[os.Args[len(os.Args)-1]]
	if !known {
		log.Fatalf("usage: %s %s", os.Args[0], strings.Join(slices.Sorted(maps.Keys(variants)), "|"))
	}
	s := session{Variant: v}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for r := (clientdriver.Request{}); in.Decode(&r) == nil; r = (clientdriver.Request{}) {
		response, err := s.execute(r)
		if err != nil {
			response = clientdriver.Response{Error: "unavailable", Message: err.Error()}
		}
		response.ID = r.ID
		_ = out.Encode(response) // fails only if the suite has exited
	}
}

type session struct {
	Variant
	ttl     time.Duration
	acquire Acquire
	grant   *Grant
}

func (s *session) execute(r clientdriver.Request) (response clientdriver.Response, err error) {
	s.ttl = cmp.Or(time.Duration(r.TTLMillis)*time.Millisecond, s.ttl)
	ctx, done := context.WithTimeout(context.Background(), s.ttl)
	defer done()
	response.OK = true
	switch r.Op {
	case "describe":
		response.Service = &s.Service
	case "connect":
		s.acquire, err = s.Connect(ctx, Config{Name: r.Name, Hosts: r.Endpoints, TTL: s.ttl})
	case "acquire":
		s.grant, err = s.acquire(ctx, r.Locks[0].Name, time.Duration(r.WaitMillis)*time.Millisecond)
		response.OK = s.grant != nil
		if response.OK && s.grant.Token != 0 {
			response.Tokens = []clientdriver.Token{clientdriver.Token(s.grant.Token)}
		}
	case "check":
		response.OK, err = s.grant.Check(ctx)
	case "release":
		err = s.grant.Release(ctx)
	}
	return response, err
}

// Library returns the name and version of a module that this program was built with.
func Library(module string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == module {
				return module + " " + m.Version
			}
		}
	}
	return module
}
