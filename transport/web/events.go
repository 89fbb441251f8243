package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// followEvents streams the events of the locks under a prefix, in log order, until the client
// disconnects or loses its rights.
func (s *Server) followEvents(w http.ResponseWriter, r *http.Request) error {
	if !s.sameOrigin(r) || !sameSite(r) {
		return errOrigin
	}
	p, err := parse(r, "prefix", "after")
	if err != nil {
		return invalid(err.Error())
	}
	after, err := strconv.ParseUint(cmp.Or(r.Header.Get("Last-Event-ID"), p.after, "0"), 10, 64)
	if err != nil {
		return invalid("after must be the index of an event")
	}
	to := newStream(w, access.From(r.Context()).Usage())
	defer to.extend()
	began, last := false, api.Index(0)
	q := backend.WatchQuery{Prefix: p.prefix, After: api.Index(after)}
	for events, err := range s.service.Watch(r.Context(), access.From(r.Context()), followEvents, q) {
		message := []byte(": still here\n\n")
		switch {
		case err != nil && !began:
			if compacted, is := errors.AsType[*backend.CompactedError](err); is {
				w.Header().Set("Lockd-Oldest-Index", strconv.FormatUint(uint64(compacted.Oldest), 10))
			}
			return err
		case err != nil:
			return nil // disconnect, slow client or shutdown: the client can resume
		case !began:
			w.Header().Set("Content-Type", typeEvents)
			w.Header().Set("Lockd-Cluster-Id", events.Cluster)
			message = fmt.Appendf(nil, ": events\nid: %d\n\n", events.Index)
		case events.Index > last:
			message = describe(&events)
		}
		if _, err := to.Write(message); err != nil || to.conn.Flush() != nil {
			return nil // the client has disconnected
		}
		began, last = true, events.Index
	}
	return nil
}

// describe encodes events as server-sent events. The last message carries only the index to resume
// from.
func describe(events *backend.Events) (messages []byte) {
	for i := range events.All {
		messages = fmt.Appendf(messages, "data: %s\n\n", encode(jsondoc.NewEvent(&events.All[i])))
	}
	return fmt.Appendf(messages, "id: %d\n\n", events.Index)
}
