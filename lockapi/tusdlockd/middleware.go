package tusdlockd

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/tus/tusd/v2/pkg/handler"
)

// Middleware wraps tusd's handler, so that a request's body fails with handler.ErrUploadInterrupted
// once its lock is lost or wanted. A Locker alone cannot ensure that:
//
//   - If tusd is asked to unlock before it starts to read the body, it reads the whole body, and
//     ignores all further requests to unlock.
//   - A server that resumes after a pause can append data before it is asked to unlock.
func Middleware(uploads http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body != nil {
			body := &lockedBody{ReadCloser: r.Body}
			r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, body))
			r.Body = body
		}
		uploads.ServeHTTP(w, r)
	})
}

// bodyKey finds the request's lockedBody in the context that tusd passes to Lock.
type bodyKey struct{}

type lockedBody struct {
	io.ReadCloser
	lock atomic.Pointer[lock]
}

func (b *lockedBody) Read(p []byte) (int, error) {
	l := b.lock.Load()
	if l == nil {
		return b.ReadCloser.Read(p)
	}
	select {
	case <-l.grant.Wanted():
		return 0, handler.ErrUploadInterrupted
	default:
	}
	n, err := b.ReadCloser.Read(p)
	if l.work.Err() != nil { // after the read, which can block for longer than the lease
		return 0, handler.ErrUploadInterrupted
	}
	return n, err
}
