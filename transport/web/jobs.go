package web

import (
	"bufio"
	"fmt"
	"net/http"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jobs"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

var errNoJob = &httpError{http.StatusNotFound, codeNoJob, "no such job: GET /v1/jobs lists them"}

// job serves one job, with its runs and their output.
func (s *Server) job(w http.ResponseWriter, r *http.Request, name string) error {
	p, err := parse(r, "stale")
	switch {
	case err != nil:
		return invalid(err.Error())
	case name == "":
		return newHTTPError(http.StatusNotFound, "the job name is missing")
	case !api.ValidName(name):
		return invalid(api.LimitName.String())
	}
	view, err := s.service.Inspect(r.Context(), backend.Query{Jobs: true, Name: name, Stale: p.stale})
	if err != nil {
		return err
	}
	if len(view.Jobs) == 0 {
		return errNoJob
	}
	jobs.Redact(access.From(r.Context()), view.Jobs)
	found := jobview.FromView(view.Jobs[0], api.Stamp{Wall: view.Clock, At: view.At}, true)
	setAsOfHeaders(w, &view)
	return respond(w, jsondoc.NewJobWithRuns(&found))
}

// jobs serves a page of the jobs that the client can read.
func (s *Server) jobs(w http.ResponseWriter, r *http.Request, _ string) error {
	p, err := parse(r, "prefix", "offset", "limit", "stale")
	if err != nil {
		return invalid(err.Error())
	}
	// The list comes from this node's state. A partitioned node must not claim that all is well, so
	// a linearizable read first brings it up to date.
	if !p.stale {
		if _, err := s.service.Inspect(r.Context(), backend.Query{Jobs: true, Limit: 1}); err != nil {
			return err
		}
	}
	page, err := s.service.Jobs.List(r.Context(), access.From(r.Context()), p.prefix, p.offset, p.limit)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", typeJSON)
	out, separator := bufio.NewWriter(w), ""
	_, _ = out.WriteString(`{"jobs":[`)
	for j := range page.Jobs { // one at a time, like writePage
		if _, err := fmt.Fprintf(out, "%s%s", separator, encode(jsondoc.NewJob(&j))); err != nil {
			return nil // the client has disconnected
		}
		separator = ","
	}
	fmt.Fprintf(out, `],"more":%t,"total":%d,"need_attention":%d}`+"\n", page.Total-p.offset > p.limit, page.Total,
		page.NeedAttention)
	_ = out.Flush()
	return nil
}
