package web

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"text/tabwriter"

	"github.com/lockd-io/lockd/lockapi/admin"
)

func (s *Server) healthz(w http.ResponseWriter, _ *http.Request, _ string) error {
	return text(w, http.StatusOK, "ok\n")
}

func (s *Server) readyz(w http.ResponseWriter, _ *http.Request, _ string) error {
	if err := s.service.Ready(); err != nil {
		return text(w, http.StatusServiceUnavailable, fmt.Sprintf("not ready: %v\n", err))
	}
	return text(w, http.StatusOK, "ready\n")
}

func (s *Server) showMetrics(w http.ResponseWriter, r *http.Request, _ string) error {
	if s.metrics == nil {
		return noRoute(r.Method, r.URL.Path)
	}
	s.metrics.ServeHTTP(w, r)
	return nil
}

func (s *Server) status(w http.ResponseWriter, r *http.Request, _ string) error {
	status, err := s.service.Status(r.Context())
	if err != nil {
		return err
	}
	if status.Nodes == nil {
		status.Nodes = []admin.NodeStatus{} // an empty list in JSON, not null
	}
	return respond(w, status)
}

// root serves a short human-readable index.
func (s *Server) root(w http.ResponseWriter, r *http.Request, _ string) error {
	var page bytes.Buffer
	page.WriteString("lockd\n\n")
	if status, err := s.service.Status(r.Context()); err != nil {
		fmt.Fprintf(&page, "status   unknown: %v\n", err)
	} else {
		fmt.Fprintf(&page, "node     %s\n", status.Node)
		fmt.Fprintf(&page, "leader   %s\n", cmp.Or(status.Leader, "none"))
		fmt.Fprintf(&page, "cluster  %s\n", cmp.Or(status.ClusterID, "none yet"))
		fmt.Fprintf(&page, "applied  %d, term %d\n", status.AppliedIndex, status.Term)
	}
	table, reads := tabwriter.NewWriter(&page, 0, 0, 3, ' ', 0), false
	for _, to := range s.routes[1:] { // all but this page
		if method, path, _ := strings.Cut(to.action, " "); isMounted(r.Context()) && !isRead(method, path) {
			continue
		}
		if read := strings.HasPrefix(to.action, "GET "); read != reads {
			reads = read
			fmt.Fprintln(table)
		}
		fmt.Fprintln(table, strings.TrimSuffix(to.action+"\t"+to.help, "\t"))
	}
	_ = table.Flush()
	return text(w, http.StatusOK, page.String())
}

func text(w http.ResponseWriter, code int, body string) error {
	w.Header().Set("Content-Type", typeText)
	w.WriteHeader(code)
	_, _ = w.Write([]byte(body))
	return nil
}
