package history

import (
	"fmt"
	"maps"
	"slices"
)

// An anonymous is the client of a process that names none. It differs from every name.
type anonymous int64

// findClients determines each process's client. It scans the whole history, because a process might
// name its client only in a completion, or never: in the Hazelcast suite, only an :ok does.
func (f *importer) findClients(events []ednMap) error {
	clients := make(map[int64]any)
	for _, event := range events {
		process, is := event.process()
		client := f.field(event, "client")
		if debug, _ := event.get("debug").(ednMap); client == nil {
			client = debug.get("client")
		}
		if !is || client == nil {
			continue
		}
		if !isName(client) {
			return fmt.Errorf("line %d: :client must be a string, a keyword or a number", event.line)
		}
		if known := clients[process]; known != nil && known != client {
			return fmt.Errorf("line %d: process %d is client %v and client %v", event.line, process, known, client)
		}
		clients[process] = client
	}
	if len(clients) == 0 {
		return nil
	}
	f.named = clients
	f.clients = maps.Clone(clients)
	threads := threadsOf(events, clients)
	for _, event := range events {
		process, is := event.process()
		if !is || clients[process] != nil {
			continue
		}
		if how := wordOf(event.get("type")); how == "ok" || how == "info" && threads.shareClients {
			return fmt.Errorf("line %d: process %d has no :client: add one to its maps, or remove it from all maps",
				event.line, process)
		}
		f.clients[process] = threads.clientOf(process)
	}
	return nil
}

// threads describes Jepsen's workers. After an :info, a worker continues as the process whose
// number is higher by the number of workers, with the same client or a new one.
type threads struct {
	count        int64           // 0 if no process replaces another
	clients      map[int64][]any // by thread, the clients that its processes name
	shareClients bool            // two threads name the same client
}

func threadsOf(events []ednMap, clients map[int64]any) threads {
	t := threads{count: countThreads(events), clients: make(map[int64][]any)}
	users := make(map[any]int64)
	for process, client := range clients {
		thread := t.threadOf(process)
		user, known := users[client]
		if !known {
			users[client] = thread
			t.clients[thread] = append(t.clients[thread], client)
		}
		t.shareClients = t.shareClients || known && user != thread
	}
	return t
}

func (t threads) threadOf(process int64) int64 {
	if t.count == 0 {
		return process
	}
	return process % t.count
}

// clientOf returns the client of a process that names none. If it crashed in an acquire, its
// successor can release that lock, unless the thread is known to change its client.
func (t threads) clientOf(process int64) any {
	if named := t.clients[t.threadOf(process)]; len(named) == 1 && !t.shareClients {
		return named[0]
	}
	return anonymous(process)
}

// countThreads returns the lowest number of workers with which each later process begins after its
// predecessor has crashed, or 0 if there is none.
func countThreads(events []ednMap) int64 {
	began, crashed := make(map[int64]int), make(map[int64]int) // indexes of events
	for i, event := range slices.Backward(events) {
		if process, is := event.process(); is {
			began[process] = i
			if wordOf(event.get("type")) == "info" {
				crashed[process] = i
			}
		}
	}
	processes := slices.Sorted(maps.Keys(began))
	slices.Reverse(processes) // the highest rules out most counts
	for count := int64(1); count < int64(len(processes)); count++ {
		unexplained := func(process int64) bool {
			at, has := crashed[process-count]
			return process >= count && (!has || at > began[process])
		}
		if !slices.ContainsFunc(processes, unexplained) {
			return count
		}
	}
	return 0
}
