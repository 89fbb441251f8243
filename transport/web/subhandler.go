package web

import (
	"bytes"
	"io"
	"net/http"
	"time"

	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// subHandler returns the handler that serves a path, or nil.
func (s *Server) subHandler(path string) host.SubHandler {
	for _, sub := range s.subs {
		if sub.Has(path) {
			return sub
		}
	}
	return nil
}

// serveSubHandler checks a request, buffers its body, and passes it to the SubHandler.
func (s *Server) serveSubHandler(w http.ResponseWriter, r *http.Request, sub host.SubHandler) error {
	if !s.sameOrigin(r) || !sameSite(r) {
		w.Header().Set("Connection", "close")
		return errOrigin
	}
	who, rank := access.From(r.Context()), usage.Urgent
	if sub.Waits(r.URL.Path) {
		rank = usage.Ordinary
	}
	end, err := s.begin(w, r, rank, true)
	if err != nil {
		return err
	}
	defer end()
	r.Body = http.MaxBytesReader(w, r.Body, subHandlerBodySizeMax)
	body, err := readBody(r)
	if err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	if rank == usage.Urgent {
		leave := s.run(&w, &r)
		defer leave()
	}
	writer := newStream(w, who.Usage())
	defer func() {
		if !writer.ended {
			writer.extend() // for the buffered remainder
		}
	}()
	sub.ServeHTTP(writer, r)
	return nil
}

// A deadlineWriter applies a deadline to each write, instead of to the whole response.
type deadlineWriter struct {
	http.ResponseWriter
	conn  *http.ResponseController
	usage *usage.Conn // if nil, writes do not count against a quota
	ended bool        // abort has been called
}

// newStream returns the writer for a response that can last indefinitely. It asks proxies to pass
// on each write immediately: nginx would otherwise wait for 4 KB.
func newStream(w http.ResponseWriter, unread *usage.Conn) *deadlineWriter {
	w.Header().Set("X-Accel-Buffering", "no")
	return &deadlineWriter{ResponseWriter: w, conn: http.NewResponseController(w), usage: unread}
}

func (w *deadlineWriter) extend() { _ = w.conn.SetWriteDeadline(time.Now().Add(writeTimeout)) }

// abort makes the server close the connection without completing the response.
func (w *deadlineWriter) abort() {
	w.ended = true
	_ = w.conn.SetWriteDeadline(time.Unix(1, 0))
}

// Write implements http.ResponseWriter. If b exceeds the client's quota, Write aborts the
// connection, because part of the response may already have been sent.
func (w *deadlineWriter) Write(b []byte) (int, error) {
	if w.ended {
		return 0, http.ErrAbortHandler
	}
	w.extend()
	if w.usage != nil {
		if err := service.TakeUnread(w.usage, len(b)); err != nil {
			w.abort()
			return 0, err
		}
		defer w.usage.Add(usage.UnreadBytes, -len(b))
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w *deadlineWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
