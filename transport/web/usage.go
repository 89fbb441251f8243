package web

import (
	"io"
	"net/http"

	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// begin admits a request, and counts it and its body against the client's quota until the returned
// function is called.
func (s *Server) begin(w http.ResponseWriter, r *http.Request, by usage.Rank, meterBody bool) (func(), error) {
	who := access.From(r.Context())
	if err := s.checkCluster(r); err != nil {
		return nil, err
	}
	end, err := s.service.Begin(who, by)
	if err != nil {
		w.Header().Set("Connection", "close") // the connection itself may exceed the quota
		return nil, err
	}
	if !meterBody || r.ContentLength >= 0 && r.ContentLength <= usage.SmallRequest {
		return end, nil
	}
	meter := s.service.Meter(who, by)
	r.Body = &meteredBody{ReadCloser: r.Body, meter: meter}
	return func() {
		meter.Free()
		end()
	}, nil
}

// A meteredBody charges a body as it arrives, because a chunked one has no length.
type meteredBody struct {
	io.ReadCloser
	meter *usage.Meter
	size  int
}

// Read implements io.Reader. Beyond the quota, the error is a *usage.Excess.
func (b *meteredBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.size += n
	if b.size > usage.SmallRequest {
		if excess := b.meter.Reach(b.size); excess != nil {
			return 0, excess
		}
	}
	return n, err
}
