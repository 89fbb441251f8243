package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// saveBackup is the equivalent of lockd snapshot save. It is a POST, so that neither a web page nor
// a client of ReadOnly can request it.
func (s *Server) saveBackup(w http.ResponseWriter, r *http.Request, _ string) error {
	if err := decode(r, new(struct{})); err != nil {
		return err
	}
	if !r.ProtoAtLeast(1, 1) {
		return invalid("a backup needs HTTP/1.1, because with HTTP/1.0 a truncated one would look complete " +
			"(nginx: proxy_http_version 1.1)")
	}
	operator, err := s.service.Operator()
	if err != nil {
		return err
	}
	ctx, cancel := s.untilShutdown(r.Context())
	defer cancel()
	to := &backupWriter{to: newStream(w, access.From(ctx).Usage()), ctx: ctx}
	err = operator.SaveSnapshot(ctx, to)
	switch {
	case err == nil:
		to.to.extend()
		return nil
	case to.began: // without the last chunk, every client reports an incomplete response
		to.to.abort()
		return reportedError{err}
	case errors.Is(err, backend.ErrRefused):
	case errors.Is(err, backend.ErrUnavailable), errors.Is(err, backend.ErrUnknown), ctx.Err() != nil:
		return newHTTPError(http.StatusServiceUnavailable, "cannot read the state: "+err.Error())
	}
	return &httpError{http.StatusConflict, codeRefused, err.Error()}
}

// A backupWriter writes a response in parts, each with its own deadline and its charge against the
// client's quota.
type backupWriter struct {
	to    *deadlineWriter
	ctx   context.Context
	began bool
}

func (w *backupWriter) Write(b []byte) (written int, err error) {
	for part := range slices.Chunk(b, backupPartMax) {
		if err := w.ctx.Err(); err != nil {
			return written, err
		}
		w.to.Header().Set("Content-Type", typeBackup)
		w.began = true
		n, err := w.to.Write(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// restore is the equivalent of lockd snapshot restore. The body is the backup, so the options are
// in the query.
func (s *Server) restore(w http.ResponseWriter, r *http.Request, _ string) error {
	o, err := parseRestore(r.URL.RawQuery)
	if err != nil {
		return invalid(err.Error())
	}
	if o.NoBackup && r.ContentLength != 0 {
		return invalid("no_backup cannot be used with a body")
	}
	operator, err := s.service.Operator()
	if err != nil {
		return err
	}
	ctx, cancel := s.untilShutdown(r.Context())
	defer cancel()
	upload := &backupReader{from: r.Body, conn: http.NewResponseController(w), ctx: ctx}
	done, err := operator.RestoreSnapshot(ctx, upload, o)
	if upload.inProgress { // a response in mid-upload would reset the connection, and be lost
		_, _ = io.Copy(io.Discard, upload)
	}
	if err != nil {
		return stepsError(err)
	}
	return respond(w, jsondoc.Restored{
		Floor: done.Floor, GraceMS: done.Quiet.Milliseconds(), Keys: done.Keys,
		Holds: done.Holds, WithoutExpiry: done.WithoutExpiry,
	})
}

// parseRestore is strict, because an ignored option could shorten the grace period.
func parseRestore(rawQuery string) (o admin.Restore, err error) {
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return o, err
	}
	for name, values := range query {
		var n uint64
		switch name {
		case "min_token":
			n, err = strconv.ParseUint(values[0], 10, 64)
			o.MinToken = api.Token(n)
		case "longest_ttl_ms":
			n, err = strconv.ParseUint(values[0], 10, 40) // so that it fits a Duration
			o.LongestTTL = time.Duration(n) * time.Millisecond
		case "clients_stopped":
			o.ClientsStopped, err = strconv.ParseBool(values[0])
		case "no_backup":
			o.NoBackup, err = strconv.ParseBool(values[0])
		case "force":
			o.Force, err = strconv.ParseBool(values[0])
		case "ephemeral":
			o.Ephemeral, err = strconv.ParseBool(values[0])
		default:
			return o, fmt.Errorf("unknown parameter %.64q: use min_token, longest_ttl_ms, clients_stopped, "+
				"no_backup, force or ephemeral", name)
		}
		if err != nil || len(values) > 1 {
			return o, fmt.Errorf("%s must occur once, with a valid value", name)
		}
	}
	return o, nil
}

// A backupReader lets an upload last as long as it makes progress.
type backupReader struct {
	from       io.Reader
	conn       *http.ResponseController
	ctx        context.Context
	inProgress bool // it has begun, and has neither ended nor failed
}

func (r *backupReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	_ = r.conn.SetReadDeadline(time.Now().Add(uploadTimeout))
	// After the body, the server reads only to notice a disconnect, and a timeout would count as
	// one.
	defer func() { _ = r.conn.SetReadDeadline(time.Time{}) }()
	n, err := r.from.Read(b)
	r.inProgress = err == nil
	return n, err
}
