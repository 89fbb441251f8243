package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// okToStop is the equivalent of lockd members ok-to-stop. A "no" is not an error.
func (s *Server) okToStop(w http.ResponseWriter, r *http.Request, id string) error {
	if s.examine == nil {
		return noRoute(r.Method, r.URL.Path)
	}
	verdict, err := s.examine().OKToStop(id)
	if err != nil {
		return err
	}
	return respond(w, verdict)
}

// changeMembers is the equivalent of lockd members add, remove and the like. It checks its own
// rights, because the audit log names the nodes, which are in the body.
func (s *Server) changeMembers(w http.ResponseWriter, r *http.Request, _ string) (err error) {
	var body jsondoc.MemberChange
	malformed := decode(r, &body)
	subject := strings.Fields(fmt.Sprintf("%.32s %.256s %.256s %.256s", body.Action, body.ID, body.Address, body.Old))
	done, err := access.From(r.Context()).Begin(overview.ChangeMembers, strings.Join(subject, " "))
	if err != nil {
		return err
	}
	defer func() { done(dryRunEffect(body.DryRun), err) }()
	if err := cmp.Or(malformed, checkChange(&body)); err != nil {
		return err
	}
	operator, err := s.service.Operator()
	if err != nil {
		return err
	}
	ctx, cancel := s.untilShutdown(r.Context())
	defer cancel()
	if body.Action == admin.TransferLeadership && r.Header.Get(headerTimeoutMillis) == "" {
		ctx, cancel = context.WithTimeout(ctx, transferTimeout)
		defer cancel()
	}
	change := func(progress func(string)) error {
		return stepsError(operator.ChangeMembers(ctx, admin.MemberChange(body), progress))
	}
	if wantsEvents(r) {
		return s.streamProgress(w, r, change)
	}
	steps := []string{}
	if err := change(func(step string) { steps = append(steps, step) }); err != nil {
		return err
	}
	return respond(w, map[string][]string{"steps": steps})
}

// checkChange rejects the fields that an action would ignore.
func checkChange(c *jsondoc.MemberChange) error {
	adds := c.Action == admin.AddMember || c.Action == admin.ReplaceMember
	switch {
	case c.Address != "" && !adds:
		return invalid("address is only for add and replace")
	case c.Old != "" && c.Action != admin.ReplaceMember:
		return invalid("old is only for replace")
	case c.NonVoter && c.Action != admin.AddMember:
		return invalid("non_voter is only for add")
	}
	return nil
}

// streamProgress sends each step of a change as a server-sent event, and then its outcome. A change
// that fails before its first step gets an ordinary error response.
func (s *Server) streamProgress(w http.ResponseWriter, r *http.Request, change func(func(string)) error) error {
	to := newStream(w, access.From(r.Context()).Usage())
	defer to.extend()
	began := false
	send := func(p jsondoc.Progress) {
		w.Header().Set("Content-Type", typeEvents)
		began = true
		_, _ = fmt.Fprintf(flushingWriter{to}, "data: %s\n\n", encode(p)) // if it fails, the context ends
	}
	err := change(func(step string) { send(jsondoc.Progress{Step: step}) })
	switch {
	case err == nil:
		send(jsondoc.Progress{Done: true})
	case began:
		failure := s.toHTTPError(w.Header(), r.URL.Path, err)
		send(jsondoc.Progress{Error: failure.text, Code: failure.code})
		return reportedError{err}
	}
	return err
}
