package history

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
)

// A Lock describes the lock in a Jepsen history, which the history itself does not record.
type Lock struct {
	Limit     uint32 // semaphore size (each acquire takes one permit); 0 for a mutex
	Reentrant bool   // the holder of the mutex may acquire it again
	// Keyed means that values are [name value] pairs, as in jepsen.independent, and that each name
	// is a separate lock. Otherwise the history covers a single lock.
	Keyed bool
}

// FromJepsen reads and validates a history of Jepsen or Knossos, in EDN or in elle-cli's JSON: maps
// with :process, :type (:invoke, then :ok, :fail or :info) and :f (:acquire or :release). It skips
// the faults of a :process such as :nemesis. Any other operation is an error, because a verdict on
// part of a history says nothing about the whole. Errors name the offending line.
//
// The holder is the :client in the map, its :value or its :debug, in which case every process that
// succeeds must name its client. Otherwise the holder is the process. A release applies to a lock
// of the same holder. An :ok acquire can carry a fencing token in :fence or :token; 0 means none,
// and is refused after a real token. The :value of a call can be a string that its :ok repeats as
// :uid. The :error of a :fail becomes its code. The checkers verify :not-held, but not failed
// acquires, because Jepsen does not record waiters.
//
// As in Jepsen, the order of the maps is the order of events, and :time only provides durations. An
// operation's ID is the zero-based :index of its invocation.
func FromJepsen(r io.Reader, lock Lock) (History, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	events, err := eventsOf(text)
	if err != nil {
		return nil, err
	}
	f := importer{
		lock: lock, open: make(map[int64]pending), keys: make(map[string]any),
		sessions: make(map[clientLock]uint64),
	}
	if err := f.findClients(events); err != nil {
		return nil, err
	}
	for i, event := range events {
		process, is := event.process()
		if !is {
			if kind := wordOf(event.get("f")); kind == "acquire" || kind == "release" {
				return nil, fmt.Errorf("line %d: :process is %#v, want a number from 0", event.line, event.get("process"))
			}
			continue
		}
		f.now++
		if at, is := event.get("time").(int64); is && at < math.MaxInt64/2 {
			f.now = max(f.now, at)
		}
		if err := f.event(i, process, event); err != nil {
			return nil, fmt.Errorf("line %d: %w", event.line, err)
		}
	}
	return f.h, f.h.validate(f.lines)
}

// An importer builds a history from Jepsen's events.
type importer struct {
	lock     Lock
	now      int64
	h        History
	lines    []int                 // of the invocations in h
	keys     map[string]any        // lock name -> its EDN value
	open     map[int64]pending     // by process
	clients  map[int64]any         // process -> client; nil if each process is its own client
	named    map[int64]any         // the same, without the processes that name none
	sessions map[clientLock]uint64 // used unless process numbers serve as session IDs
}

// A pending is a call without a completion so far.
type pending struct {
	at  int // in importer.h
	uid any // the call's ID, or nil
}

// A clientLock is one client of one lock. Each gets its own session, because a client's holds on
// different locks are independent.
type clientLock struct {
	client any
	name   string
}

// process returns the process number, or false if the map does not belong to a client.
func (m ednMap) process() (int64, bool) {
	n, is := m.get("process").(int64)
	return n, is && n >= 0
}

// value returns the operation's value and, in a keyed history, the lock name.
func (f *importer) value(event ednMap) (key, value any) {
	value = event.get("value")
	if pair, is := value.([]any); f.lock.Keyed && is && len(pair) == 2 {
		return pair[0], pair[1]
	}
	return nil, value
}

// field returns a field of the map, or of its :value.
func (f *importer) field(event ednMap, key keyword) any {
	if value := event.get(key); value != nil {
		return value
	}
	_, value := f.value(event)
	inner, _ := value.(ednMap)
	return inner.get(key)
}

// wordOf returns the text of a keyword, which is a string in JSON, or "" for any other value.
func wordOf(value any) string {
	switch value := value.(type) {
	case keyword:
		return string(value)
	case string:
		return value
	}
	return ""
}

// isName reports whether a value can be a name.
func isName(value any) bool {
	switch value.(type) {
	case string, int64, keyword, symbol:
		return true
	}
	return false
}

// event adds one map to the history.
func (f *importer) event(i int, process int64, event ednMap) error {
	kind := wordOf(event.get("f"))
	if kind != "acquire" && kind != "release" {
		return fmt.Errorf(":f is %v, want :acquire or :release: remove other operations (for a history that lockd "+
			"recorded, use history.jsonl)", event.get("f"))
	}
	call, open := f.open[process]
	switch how := wordOf(event.get("type")); {
	case how == "invoke" && open:
		return fmt.Errorf("operation %d is still pending", f.h[call.at].ID)
	case how == "invoke":
		return f.invoke(i, process, Kind(kind), event)
	case how != "ok" && how != "fail" && how != "info":
		return fmt.Errorf(":type is %v, want :invoke, :ok, :fail or :info", event.get("type"))
	case !open || f.h[call.at].Kind != Kind(kind):
		return fmt.Errorf(":%s of a :%s without an :invoke", how, kind)
	default:
		delete(f.open, process)
		return f.complete(call, how, event)
	}
}

func (f *importer) invoke(i int, process int64, kind Kind, event ednMap) error {
	name, err := f.name(event)
	if err != nil {
		return err
	}
	call := pending{at: len(f.h)}
	_, value := f.value(event)
	if uid, is := value.(string); is {
		call.uid, value = uid, nil
	}
	token, err := f.token(event)
	if err := cmp.Or(err, f.checkUnread(event, value)); err != nil {
		return err
	}
	if token > 0 && kind == Acquire {
		return errors.New("no check reads the token of an :invoke: put it in the :ok")
	}
	// Jepsen has no grant IDs, so a release applies to any grant of its session. A crashed
	// process's release can arrive late and end a grant that its client has acquired since.
	o := Op{ID: i, Client: int(process), Session: f.session(process, name), Kind: kind, Call: f.now, Status: Unknown}
	if kind == Acquire {
		o.Wait = -1
		o.Wants = []LockSpec{{Name: name, Mode: Exclusive}}
		if f.lock.Limit > 0 {
			o.Wants[0] = LockSpec{Name: name, Mode: Permits, Permits: 1, Limit: f.lock.Limit}
		}
		if !f.lock.Reentrant {
			o.Owner = fmt.Sprint(i) // a distinct owner per acquire
		}
	}
	f.open[process] = call
	f.h = append(f.h, o)
	f.lines = append(f.lines, event.line)
	return nil
}

func (f *importer) name(event ednMap) (string, error) {
	if !f.lock.Keyed {
		return "lock", nil
	}
	key, _ := f.value(event)
	if !isName(key) {
		return "", fmt.Errorf(":value is %v, want [name value]", event.get("value"))
	}
	name := fmt.Sprint(key)
	if known := f.keys[name]; known != nil && known != key {
		return "", fmt.Errorf("the name %s appears with two types, so it could be one lock or two", name)
	}
	f.keys[name] = key
	return name, nil
}

func (f *importer) session(process int64, name string) uint64 {
	if f.clients == nil && !f.lock.Keyed {
		return uint64(process)
	}
	one := clientLock{process, name}
	if f.clients != nil {
		one.client = f.clients[process]
	}
	if f.sessions[one] == 0 {
		f.sessions[one] = uint64(len(f.sessions) + 1)
	}
	return f.sessions[one]
}

// complete records an operation's response. :info means that there was none.
func (f *importer) complete(call pending, how string, event ednMap) error {
	o := &f.h[call.at]
	key, value := f.value(event)
	if key != nil && f.session(int64(o.Client), fmt.Sprint(key)) != o.Session {
		return fmt.Errorf("the lock %v is not the one in the :invoke", key)
	}
	if how == "info" {
		return nil
	}
	o.Status, o.Return = OK, f.now
	if how == "fail" {
		o.Status, o.Code = Fail, code(f.field(event, "error"))
		if o.Code == NotHeld && f.clients != nil && f.named[int64(o.Client)] == nil {
			o.Code = refused // its client is a guess, which must not lead to a violation
		}
		return nil
	}
	if call.uid != nil && call.uid != f.field(event, "uid") { // it could be the name of a lock
		return unreadValue(call.uid)
	}
	token, err := f.token(event)
	explicit := f.field(event, "fence") != nil || f.field(event, "token") != nil
	if explicit && o.Kind == Acquire {
		o.Tokens = []uint64{token}
	}
	return cmp.Or(err, f.checkUnread(event, value))
}

// token returns the map's fencing token, or 0 if it has none.
func (f *importer) token(event ednMap) (token uint64, err error) {
	_, value := f.value(event)
	inner, _ := value.(ednMap)
	for _, given := range []any{event.get("fence"), event.get("token"), inner.get("fence"), inner.get("token")} {
		switch n, is := given.(int64); {
		case given == nil:
		case !is || n < 0:
			return 0, fmt.Errorf("the token is %#v, want an integer from 0 to 2^63-1", given)
		case token != 0 && token != uint64(n):
			return 0, fmt.Errorf("two tokens, %d and %d", token, n)
		default:
			token = uint64(n)
		}
	}
	return token, nil
}

// checkUnread rejects what seems to describe the lock, its holder or its token in a way that the
// importer does not read. Other keys are allowed, because Jepsen's tests add many of their own.
func (f *importer) checkUnread(event ednMap, value any) error {
	if _, is := value.(ednMap); !is && value != nil {
		return unreadValue(value)
	}
	for _, key := range []keyword{"name", "key", "lock", "wants", "mode", "permits", "session", "owner", "tokens", "ttl"} {
		if f.field(event, key) != nil {
			return fmt.Errorf("no check reads :%s: remove it, or use the format of lockd's history.jsonl", key)
		}
	}
	return nil
}

func unreadValue(value any) error {
	return fmt.Errorf("no check reads the :value %v: want nil, a map with :client or :fence, or, with --keyed, "+
		"[name value]", value)
}

// refused is the code of a failure that implies nothing.
const refused = "refused"

// code converts an :error to a code. For a vector such as [:not-found "..."], it uses the first
// element.
func code(value any) string {
	if parts, is := value.([]any); is && len(parts) > 0 {
		value = parts[0]
	}
	code := strings.ReplaceAll(strings.ToLower(wordOf(value)), "-", "_")
	allowsEffect := code == NoSession || code == Abandoned // which :fail rules out
	if code == "" || strings.Contains(code, " ") || allowsEffect {
		return refused
	}
	return code
}
