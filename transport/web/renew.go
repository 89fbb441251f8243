package web

import (
	"context"
	"net/http"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

type renewRequest struct {
	Seen       uint64 `json:"seen,string"` // the last event that the client knows of
	Stamp      stamp  `json:"stamp"`       // from the last renewal
	WaitMillis int64  `json:"wait_ms"`     // how long to delay a response that has no events
}

type renewResponse struct {
	Session api.SessionID    `json:"session,string"`
	Seen    uint64           `json:"seen,string"` // to be sent with the next renewal
	Stamp   stamp            `json:"stamp"`       // likewise
	Lost    []lossResponse   `json:"lost"`
	Wanted  []wantedResponse `json:"wanted"`
}

// A lossResponse is a grant that ended without a release by its holder.
type lossResponse struct {
	Grant  api.GrantID `json:"grant,string"`
	Token  api.Token   `json:"token,string"`
	Reason string      `json:"reason"`
}

// A wantedResponse is a grant that was acquired with notify, and has been recalled.
type wantedResponse struct {
	Grant api.GrantID `json:"grant,string"`
	Token api.Token   `json:"token,string"`
}

// renewSession renews a session for a full TTL, and reports the losses and recalls that the client
// has not yet seen. If there are none, it waits for one for up to wait_ms.
func (s *Server) renewSession(w http.ResponseWriter, r *http.Request, id string) error {
	b, err := sessionWithSecret(r, id)
	if err != nil {
		return err
	}
	var q renewRequest
	if err := decode(r, &q); err != nil {
		return err
	}
	wait, err := parseWait(q.WaitMillis)
	if err != nil {
		return err
	}
	allowWait(w, wait)
	ctx, cancel := context.WithTimeout(r.Context(), wait+changeTimeout)
	defer cancel()
	waited := time.NewTimer(wait) // from the arrival: the client's lease counts from then
	defer waited.Stop()
	events, err := s.attach(ctx, b, q)
	if err != nil {
		return err
	}
	result, err := s.service.Do(ctx, api.Command{
		Op: api.OpRenew, Session: b.Session, Seq: randomSeq(), Seen: api.EventID(q.Seen),
		Identity: b.Identity,
	})
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	a := renewResponse{
		Session: b.Session, Seen: min(q.Seen, uint64(result.LastEvent())), Stamp: stamp(result.At),
		Lost: []lossResponse{}, Wanted: []wantedResponse{},
	}
	a.collect(events, result.LastEvent())
	// A client that has too many requests waiting still gets its renewal, but immediately.
	if wait > 0 && a.Seen == uint64(result.LastEvent()) &&
		s.service.Usage.Of(b.Identity).Check(usage.Requests, usage.Ordinary) == nil {
		service.Yield(ctx)
		if open := a.await(events, waited.C, s.stopping.Done()); !open {
			return errNoSession
		}
	}
	return respond(w, a)
}

// collect reads events until last, or until eventsMax or eventTimeout is reached.
func (a *renewResponse) collect(events <-chan api.Outcome, last api.EventID) {
	timeout := time.NewTimer(eventTimeout)
	defer timeout.Stop()
	for a.Seen < uint64(last) && a.size() < eventsMax {
		select {
		case o, open := <-events:
			if !open {
				return
			}
			a.add(&o)
		case <-timeout.C:
			return
		}
	}
}

// await reads events until the response has one, the time is up or the server stops. It reports
// false if the session has ended.
func (a *renewResponse) await(events <-chan api.Outcome, waited <-chan time.Time, stopping <-chan struct{}) bool {
	for a.size() == 0 {
		select {
		case o, open := <-events:
			if o.Kind == api.OutcomeEnded {
				return false
			}
			if !open || o.Event > api.EventID(a.Seen+1) { // the next renewal fills the gap
				return true
			}
			a.add(&o)
		case <-waited:
			return true
		case <-stopping:
			return true
		}
	}
	return true
}

// add adds the next event. It ignores a duplicate, and one after a gap, which the next renewal
// fills.
func (a *renewResponse) add(o *api.Outcome) {
	if o.Event != api.EventID(a.Seen+1) {
		return
	}
	a.Seen++
	switch o.Kind {
	case api.OutcomeLoss:
		a.Lost = append(a.Lost, lossResponse{o.Result.Grant, o.Result.Token, o.Result.Status.String()})
	case api.OutcomeRecall:
		a.Wanted = append(a.Wanted, wantedResponse{o.Result.Grant, o.Result.Token})
	case api.OutcomeEnded, api.OutcomeGranted, api.OutcomeResponse:
		// A renewal reports only losses and recalls.
	}
}

func (a *renewResponse) size() int { return len(a.Lost) + len(a.Wanted) }
