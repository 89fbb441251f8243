package server

import (
	"cmp"
	"compress/gzip"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// writeMetrics responds as Prometheus's own handler does by default: in the format and with the
// compression that the client prefers, and only with the metrics in name[] if the query has that.
func writeMetrics(w http.ResponseWriter, r *http.Request, families []*dto.MetricFamily) {
	format := expfmt.NegotiateAccept(r.Header, expfmt.DefaultAcceptedFormats()...)
	w.Header().Set("Content-Type", string(format))
	w.Header().Add("Vary", "Accept")
	w.Header().Add("Vary", "Accept-Encoding")
	var body io.Writer = w
	if prefersGzip(r.Header) {
		w.Header().Set("Content-Encoding", "gzip")
		compressed := gzip.NewWriter(w)
		defer compressed.Close()
		body = compressed
	}
	encoder := expfmt.NewEncoder(body, format) // only OpenMetrics, which is not offered, needs a Close
	wanted := r.URL.Query()["name[]"]
	for _, family := range families {
		if len(wanted) > 0 && !slices.Contains(wanted, family.GetName()) {
			continue
		}
		if err := encoder.Encode(family); err != nil {
			return // the client has disconnected
		}
	}
}

// prefersGzip reports whether Accept-Encoding ranks gzip above no compression.
func prefersGzip(h http.Header) bool {
	var compressed, plain float64
	for item := range strings.SplitSeq(strings.Join(h.Values("Accept-Encoding"), ","), ",") {
		// An item that is malformed has no name or no weight, and so no effect.
		coding, parameters, _ := mime.ParseMediaType(item)
		weight, _ := strconv.ParseFloat(cmp.Or(parameters["q"], "1"), 64)
		switch coding {
		case "gzip":
			compressed = max(compressed, weight)
		case "identity", "*":
			plain = max(plain, weight)
		}
	}
	return compressed > plain
}
