package history

import (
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

// FromEDN reads and validates a history in Jepsen's format: maps with :process, :type (:invoke,
// then :ok, :fail or :info) and :f (:acquire or :release). It skips maps whose :process is not a
// number, such as :nemesis. Any other operation is an error, because a verdict on part of a history
// says nothing about the whole.
//
// The holder is the :client in the map or its :value, in which case every process must name its
// client. Otherwise the holder is the process. A release applies to a lock of the same holder. An
// :ok acquire can carry a fencing token in :fence or :token; 0 means none. The :error of a :fail
// becomes its code. The checkers verify :not-held, but not failed acquires, because Jepsen does not
// record waiters.
//
// As in Jepsen, the order of the maps is the order of events, and :time only provides durations. An
// operation's ID is the zero-based :index of its invocation.
func FromEDN(r io.Reader, lock Lock) (History, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	events, err := ednMaps(text)
	if err != nil {
		return nil, err
	}
	f := importer{lock: lock, open: make(map[int64]int), sessions: make(map[clientLock]uint64)}
	if err := f.findClients(events); err != nil {
		return nil, err
	}
	for i, event := range events {
		process, is := event.process()
		if !is {
			continue
		}
		f.now++
		if at, is := event.get("time").(int64); is && at < math.MaxInt64/2 {
			f.now = max(f.now, at)
		}
		if err := f.event(i, process, event); err != nil {
			return nil, fmt.Errorf("map %d, of process %d: %w", i, process, err)
		}
	}
	return f.h, f.h.Validate()
}

// An importer builds a history from EDN events.
type importer struct {
	lock     Lock
	now      int64
	h        History
	open     map[int64]int         // process -> index in h of its pending operation
	clients  map[int64]any         // process -> client; nil if each process is its own client
	sessions map[clientLock]uint64 // used unless process numbers serve as session IDs
}

// anyGrant is the ID of every grant, because Jepsen does not identify them: a release applies to
// any grant of its session. A crashed process's release can arrive late and end a grant that its
// client has acquired since.
const anyGrant = 1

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

// findClients determines each process's client. It scans the whole history, because a process might
// name its client only in a completion.
func (f *importer) findClients(events []ednMap) error {
	clients := make(map[int64]any)
	for _, event := range events {
		process, is := event.process()
		client := f.field(event, "client")
		if !is || !isName(client) {
			continue
		}
		if known := clients[process]; known != nil && known != client {
			return fmt.Errorf("process %d is client %v and client %v", process, known, client)
		}
		clients[process] = client
	}
	if len(clients) == 0 {
		return nil
	}
	f.clients = clients
	for _, event := range events {
		if process, is := event.process(); is && clients[process] == nil {
			return fmt.Errorf("process %d has no :client: add one to its maps, or remove it from all maps", process)
		}
	}
	return nil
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
	kind, _ := event.get("f").(keyword)
	if kind != "acquire" && kind != "release" {
		return fmt.Errorf(":f is %v, want :acquire or :release: remove other operations (for a history that lockd "+
			"recorded, use history.jsonl)", event.get("f"))
	}
	at, open := f.open[process]
	switch how, _ := event.get("type").(keyword); {
	case how == "invoke" && open:
		return fmt.Errorf("operation %d is still pending", f.h[at].ID)
	case how == "invoke":
		return f.invoke(i, process, Kind(kind), event)
	case how != "ok" && how != "fail" && how != "info":
		return fmt.Errorf(":type is %v, want :invoke, :ok, :fail or :info", event.get("type"))
	case !open || f.h[at].Kind != Kind(kind):
		return fmt.Errorf(":%s of a :%s without an :invoke", how, kind)
	default:
		delete(f.open, process)
		f.complete(&f.h[at], how, event)
		return nil
	}
}

func (f *importer) invoke(i int, process int64, kind Kind, event ednMap) error {
	name, err := f.name(event)
	if err != nil {
		return err
	}
	o := Op{ID: i, Client: int(process), Session: f.session(process, name), Kind: kind, Call: f.now, Status: Unknown}
	if kind == Release {
		o.Grant = anyGrant
	} else {
		o.Wait = -1
		o.Wants = []LockSpec{{Name: name, Mode: Exclusive}}
		if f.lock.Limit > 0 {
			o.Wants[0] = LockSpec{Name: name, Mode: Permits, Permits: 1, Limit: f.lock.Limit}
		}
		if !f.lock.Reentrant {
			o.Owner = fmt.Sprint(i) // a distinct owner per acquire
		}
	}
	f.open[process] = len(f.h)
	f.h = append(f.h, o)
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
	return fmt.Sprint(key), nil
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
func (f *importer) complete(o *Op, how keyword, event ednMap) {
	if how == "info" {
		return
	}
	o.Status, o.Return = OK, f.now
	switch {
	case how == "fail":
		o.Status, o.Code = Fail, code(event.get("error"))
	case o.Kind == Acquire:
		o.Grant = anyGrant
		for _, what := range []keyword{"token", "fence"} {
			if token, is := f.field(event, what).(int64); is && token > 0 {
				o.Tokens = []uint64{uint64(token)}
			}
		}
	}
}

// code converts an :error to a code. For a vector such as [:not-found "..."], it uses the first
// element.
func code(value any) string {
	if parts, is := value.([]any); is && len(parts) > 0 {
		value = parts[0]
	}
	if word, is := value.(keyword); is {
		return strings.ReplaceAll(string(word), "-", "_")
	}
	return "refused"
}
