package script

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// A Script is the source of a script, which is not necessarily valid Lua.
type Script struct {
	Text string
	Sum  string // SHA-1 of Text, in hexadecimal
}

// A Library caches clients' scripts by SHA-1. When it is full, it evicts the oldest script of the
// identity that uses the most space. Clients resend an evicted script, but not all of them do so in
// time.
type Library struct {
	mu    sync.Mutex // guards the fields below
	bySum map[string]*cached
	order []*cached      // oldest first
	sizes map[string]int // bytes per identity
	size  int            // total bytes
}

// A cached script is charged to the identity that sent it, or to "" once several identities use it.
type cached struct {
	Script
	identity string
}

func (k *cached) size() int { return len(k.Text) + cacheOverhead }

// Find looks up a script by its SHA-1 on behalf of an identity.
func (l *Library) Find(identity, sum string) (*Script, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.bySum[strings.ToLower(sum)]; k != nil {
		return l.use(k, identity), true
	}
	return nil, false
}

// use records that an identity uses a script, and returns the script.
func (l *Library) use(k *cached, identity string) *Script {
	if k.identity != identity && k.identity != "" {
		l.count(k, -1)
		k.identity = ""
		l.count(k, 1)
	}
	return &k.Script
}

// Add caches and returns the script with the given text. It returns an error if the text is too
// long.
func (l *Library) Add(identity, text string) (*Script, error) {
	if len(text) > textMax {
		return nil, fmt.Errorf("script is %d bytes; the limit is %d", len(text), textMax)
	}
	hash := sha1.Sum([]byte(text))
	sum := hex.EncodeToString(hash[:])
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.bySum[sum]; k != nil {
		return l.use(k, identity), nil
	}
	if l.bySum == nil {
		l.bySum, l.sizes = make(map[string]*cached), make(map[string]int)
	}
	k := &cached{Script{Text: text, Sum: sum}, identity}
	l.bySum[sum], l.order = k, append(l.order, k)
	for l.count(k, 1); l.size > cacheSizeMax; {
		most := k.identity
		for identity, size := range l.sizes {
			if size > l.sizes[most] {
				most = identity
			}
		}
		l.forget(l.order[slices.IndexFunc(l.order, func(k *cached) bool { return k.identity == most })])
	}
	return &k.Script, nil
}

// count adds a script to the sizes, or subtracts it if times is -1.
func (l *Library) count(k *cached, times int) {
	l.size += times * k.size()
	l.sizes[k.identity] += times * k.size()
	if l.sizes[k.identity] == 0 {
		delete(l.sizes, k.identity)
	}
}

// Remove evicts a script that failed to compile.
func (l *Library) Remove(s *Script) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.bySum[s.Sum]; k != nil && &k.Script == s {
		l.forget(k)
	}
}

func (l *Library) forget(k *cached) {
	l.count(k, -1)
	delete(l.bySum, k.Sum)
	at := slices.Index(l.order, k)
	l.order = slices.Delete(l.order, at, at+1)
}

// Clear evicts the scripts that only this identity has used.
func (l *Library) Clear(identity string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range slices.Clone(l.order) {
		if k.identity == identity {
			l.forget(k)
		}
	}
}
